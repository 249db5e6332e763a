import { formatBytes } from '@muster/core/text/quantities';
import { buildElsewhereAdvice } from './choose-machine.ts';
import { findOlderMachine, findOtherDistribution } from './older-machine.ts';
import { settingsPlaceOf } from './run-builder.ts';
import type { BuilderSpec } from './run-builder.ts';

type Machine = BuilderSpec['machine'];

/** What the output of a build may mention. This only decides which hint a failure gets. */
const cluePatterns = {
  compiler: /gyp|\b(?:gcc|C compiler)\b|\b(?:cc|make)[:'`]|\b[gc]\+\+/,
  heap: /JavaScript heap out of memory|JS heap out of memory/,
  database: /\bDATABASE_URL\b/,
};

/** Collects what the output of a build says about the cause of a failure. */
export class BuildClues {
  readonly #found = new Set<string>();

  read(line: string): void {
    for (const [clue, pattern] of Object.entries(cluePatterns))
      if (pattern.test(line)) this.#found.add(clue);
  }

  has(clue: keyof typeof cluePatterns): boolean {
    return this.#found.has(clue);
  }
}

const maxWithheldNames = 8;
/** Frameworks read such variables while they build, so a shortened list has to show them. */
const looksMeantForBuild = /PUBLIC|^(?:VITE|REACT_APP|VUE_APP|GATSBY|NODE|NPM)_/;

/** Names the project's variables that a build does not get. Null if there are none. */
export function withheldVariablesNote(
  withheld: readonly string[],
  spec: Pick<BuilderSpec, 'image'> = {},
): string | null {
  if (withheld.length === 0) return null;
  const rank = (name: string): number => (looksMeantForBuild.test(name) ? 0 : 1);
  const shown = withheld.toSorted((a, b) => rank(a) - rank(b)).slice(0, maxWithheldNames);
  const more = withheld.length > shown.length ? ` and ${withheld.length - shown.length} more` : '';
  return `note: the build does not get ${shown.join(', ')}${more}. If it needs one, add it to "variables:" ${settingsPlaceOf(spec)}.`;
}

/** Warns of a machine on which the output of a build may not run. Null if there is none. */
export function otherSystemWarning(builtOn: Machine, machines: readonly Machine[]): string | null {
  const older = findOlderMachine(builtOn, machines);
  if (older !== undefined)
    return `warning: the output may not run on ${older.hostname}, which has the older release ${older.release}, but is cordoned or away`;
  const other = findOtherDistribution(builtOn, machines);
  if (other === undefined) return null;
  return `warning: the output may not run on ${other.hostname}, which has another distribution (release ${other.release}) than ${builtOn.hostname} (${builtOn.release}). If it uses the system's libraries or Python, keep its units on one distribution with MachineMetadata=`;
}

/**
 * @param reply - the words with which builder.sh has answered `build`
 * @param passed - the variables that the build has got
 */
export function buildFailureText(
  spec: Pick<BuilderSpec, 'machine' | 'memoryBytes' | 'limits' | 'image'>,
  [code, status, ...missing]: readonly string[],
  clues: BuildClues,
  passed: readonly string[],
): string {
  const { machine, memoryBytes, limits } = spec;
  const { hostname } = machine;
  const elsewhere = buildElsewhereAdvice(spec);
  if (code === 'no-disk')
    return `${hostname} has too little disk space for the build: free some, or ${elsewhere}`;
  if (code === 'out-of-memory' && memoryBytes === limits?.memoryBytes)
    return `the build needs more than the project's quota of ${formatBytes(memoryBytes)} of memory: have an admin raise it with "musterctl limits set", or ${elsewhere}`;
  if (code === 'out-of-memory')
    return `the build needs more than ${formatBytes(memoryBytes)} of memory: raise "memory:" ${settingsPlaceOf(spec)}, or ${elsewhere}`;

  const failure = `the build has failed with status ${status}`;
  // The hints below name the command and the machine's programs, which an image does not use.
  if (spec.image) return failure;
  if (clues.has('heap')) {
    // The rest is for the memory that Node.js needs outside of its heap.
    const heapMebibytes = Math.floor((memoryBytes * 0.75) / 1024 ** 2);
    return `${failure}. The JavaScript heap was full: begin its command in muster.yaml with "export NODE_OPTIONS=--max-old-space-size=${heapMebibytes};". If that is not enough, raise both that number and "memory:", which was ${formatBytes(memoryBytes)}`;
  }
  if (clues.has('compiler') && missing.length > 0)
    return `${failure}. It seems to need a compiler, and ${hostname} lacks ${missing.join(', ')}: run "musterctl setup ${hostname} --install ${missing.join(',')}"`;
  if (clues.has('database') && !passed.includes('DATABASE_URL'))
    return `${failure}. It mentions DATABASE_URL, and does not get the real one. If that only has to be set, begin its command in muster.yaml with "export DATABASE_URL=postgres://build@database.invalid/build;"`;
  return failure;
}
