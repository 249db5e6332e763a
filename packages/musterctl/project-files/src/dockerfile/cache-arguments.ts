import { hash } from 'node:crypto';
import { argumentsOf } from './parse-dockerfile.ts';
import { contextPathOf, findNeededStages, mountsOf } from './stages.ts';
import type { StageInstruction } from './stages.ts';

interface CacheInputs {
  /** Describes the files at a path of the context, which itself is `.`. */
  readonly filesAt: (path: string) => unknown;
  /** The name of an argument that has another value in each build. */
  readonly uniqueArgument: string;
}

/**
 * Puts an ARG before each step that podman would take from its cache although its input has changed.
 * The digest of that input is in the name, because podman compares only the names of arguments.
 */
export function withCacheArguments(
  text: string,
  target: string | null,
  inputs: CacheInputs,
): string {
  const { names, possible } = findNeededStages(text, target);
  const firstStage = possible.findIndex(({ keyword }) => keyword === 'FROM');
  const globals = possible.slice(0, firstStage).flatMap(({ rest }) => argumentsOf(rest));
  const lines = text.split('\n');

  for (const step of possible.slice(firstStage).reverse()) {
    const added = [
      ...(step.keyword === 'ARG' ? beforeArg(step, globals, inputs) : []),
      ...(step.keyword === 'RUN' ? beforeRun(step, names, inputs) : []),
    ];
    lines.splice(step.line - 1, 0, ...added.map((each) => `ARG ${each}`));
  }
  return lines.join('\n');
}

/** Otherwise `ENV A=$A` keeps an old value. images.sh adds the digest of the one that it passes. */
function beforeArg(
  { rest }: StageInstruction,
  globals: readonly string[],
  { uniqueArgument }: CacheInputs,
): string[] {
  return argumentsOf(rest).map((word) => {
    const name = word.replace(/=.*/, '');
    const defaults = globals.filter((each) => each.startsWith(`${name}=`));
    if (defaults.some((each) => each.includes('$'))) return uniqueArgument;
    return `MUSTER_ARG_${name}__${digestOf([word, ...defaults])}=1`;
  });
}

/** podman overlooks a heredoc after an ARG, a mount without `type=`, and a cached stage in a mount. */
function beforeRun(
  step: StageInstruction,
  stages: readonly string[],
  { filesAt, uniqueArgument }: CacheInputs,
): string[] {
  const binds = mountsOf(step).filter(({ type }) => type === 'bind');
  const isStage = (from = ''): boolean =>
    stages.includes(from.toLowerCase()) || /^\d+$|\$/.test(from);
  if (binds.some(({ from }) => isStage(from))) return [uniqueArgument];

  const files = binds
    .filter(({ from }) => from === undefined)
    .map(({ source = '.' }) => filesAt(source.includes('$') ? '.' : contextPathOf(source)));
  const inputs = [...step.heredocLines, ...files];
  return inputs.length === 0 ? [] : [`MUSTER_RUN_${digestOf(inputs)}=1`];
}

function digestOf(inputs: readonly unknown[]): string {
  return hash('sha256', JSON.stringify(inputs)).slice(0, 12);
}
