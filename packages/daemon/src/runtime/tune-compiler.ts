import { setFlagsFromString } from 'node:v8';

/**
 * The bytes of bytecode that a function executes before V8 considers optimising it. The default is
 * 67,584.
 */
const budget = 1_000_000;

/**
 * Makes V8 optimise fewer functions. musterd is idle most of the time, and most code runs only in
 * short bursts. This reduces the CPU time of a launch right after the start by a third
 * (measured in docs/internals/benchmarks.md).
 * The option is set here, not on the command line: Node 22 and 24 do not know it and would not
 * start.
 */
export function tuneCompiler(): void {
  if (process.versions.v8.startsWith('11.')) setFlagsFromString(`--interrupt-budget=${budget}`);
}
