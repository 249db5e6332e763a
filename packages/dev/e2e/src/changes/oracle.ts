import { mkdir, mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { longLease, waitFor } from '@muster/lab/lab';
import type { Lab, Ran } from '@muster/lab/lab';
import { allowedLeftovers, isAllowed } from './allowed.ts';
import type { Difference } from './allowed.ts';
import { factsAfterBoot, observe, prepareMachine } from './machine.ts';
import type { Facts, Folder } from './machine.ts';

export interface Step {
  readonly description: string;
  /** A `bad version` is applied and has to be rolled back. An `undo` has to lead to `folder`. */
  readonly kind: 'apply' | 'bad version' | 'undo';
  readonly folder: Folder;
}

/** The changes of one project. Several histories share a machine, each with its own prefix. */
export interface History {
  readonly title: string;
  readonly project: string;
  readonly prefix: string;
  readonly steps: readonly Step[];
}

export interface OracleOptions {
  readonly lab: Lab;
  /** The directory with the build under test. */
  readonly dist: string;
  /** 0.7.0 prunes and rolls back only if it is asked to. */
  readonly needsOptions: boolean;
  /** Gets the result of each history as soon as it is known. */
  readonly onResult?: (history: History, failure: string | null) => void;
}

const historiesAtOnce = 8;
const rolloutTimeoutSeconds = 120;
const convergenceTimeoutMs = 20_000;

/** Boots once for each step, with the folders that all histories have at that step. */
async function bootReferences(
  lab: Lab,
  histories: readonly History[],
): Promise<Map<Folder, Facts>> {
  const completed = histories.map(({ prefix, steps }) =>
    steps.filter(({ kind }) => kind === 'apply').map(({ folder }) => [prefix, folder] as const),
  );
  const references = new Map<Folder, Facts>();
  await lab.up(1, { etcd: 0 });
  await prepareMachine(lab);
  for (let i = 0; completed.some((folders) => i < folders.length); i += 1) {
    const folders = new Map(completed.flatMap((each) => each.slice(i, i + 1)));
    for (const [folder, facts] of await factsAfterBoot(lab, folders)) references.set(folder, facts);
  }
  return references;
}

async function carryOut(step: Step, project: string, options: OracleOptions): Promise<Ran> {
  const { lab, dist, needsOptions } = options;
  const common = ['--yes', '--timeout', `${rolloutTimeoutSeconds}`];
  if (needsOptions) common.push('--prune');
  if (step.kind === 'undo') {
    return lab.musterctl(['rollout', 'undo', ...common, project], 1, { dist });
  }
  await using directory = await mkdtempDisposable(join(tmpdir(), 'muster-oracle-'));
  for (const [name, text] of Object.entries(step.folder.files)) {
    const path = join(directory.path, name);
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, text);
  }
  if (needsOptions) common.push('--atomic');
  return await lab.musterctl(['apply', ...common, directory.path], 1, { dist });
}

function differencesOf(expected: Facts, found: Facts): Difference[] {
  const lacking = (from: Facts, other: Facts, only: Difference['only']): Difference[] =>
    from.filter((fact) => !other.includes(fact)).map((fact) => ({ only, fact }));
  return [
    ...lacking(expected, found, 'after the boot'),
    ...lacking(found, expected, 'with muster'),
  ].filter((difference) => !isAllowed(difference));
}

/** Returns the differences that remain when muster has had time to remove them. */
async function lastingDifferences(
  lab: Lab,
  prefix: string,
  expected: Facts,
  leftoversOf: (differences: readonly Difference[]) => string[],
): Promise<string[]> {
  let lines = ['the machine could not be observed'];
  const probe = async () => {
    const differences = differencesOf(expected, await observe(lab, prefix));
    lines = differences.map(({ only, fact }) => `only ${only}: ${fact}`);
    const leftovers = leftoversOf(differences);
    if (leftovers.length > 0) await lab.sh(1, `systemctl stop ${leftovers.join(' ')}`);
    const done = lines.length === 0;
    return done ? { done, value: undefined } : { done, saw: '' };
  };
  // After a timeout, `lines` has the result.
  await waitFor('no difference', probe, convergenceTimeoutMs).catch(() => undefined);
  return lines;
}

/** Prints each changed file in full, with `-` and `+` before the lines that differ. */
function describeChange(before: Folder['files'], after: Folder['files']): string[] {
  const names = new Set([...Object.keys(before), ...Object.keys(after)]);
  return [...names]
    .filter((name) => before[name] !== after[name])
    .flatMap((name) => {
      const old = before[name]?.trimEnd().split('\n') ?? [];
      const now = after[name]?.trimEnd().split('\n') ?? [];
      return [
        `${name}:`,
        ...old.filter((line) => !now.includes(line)).map((line) => `  - ${line}`),
        ...now.map((line) => `  ${old.includes(line) ? ' ' : '+'} ${line}`),
      ];
    });
}

function section(title: string, lines: readonly string[]): string[] {
  return [`  ${title}`, ...lines.map((line) => `    ${line}`)];
}

/** Returns a report on the first step with a difference, or null if there is none. */
async function firstFailure(
  { title, project, prefix, steps }: History,
  references: ReadonlyMap<Folder, Facts>,
  options: OracleOptions,
): Promise<string | null> {
  let completed: Folder = { files: {}, enabled: [] };
  for (const [index, step] of steps.entries()) {
    const ran = await carryOut(step, project, options);
    const before = completed;
    const isBad = step.kind === 'bad version';
    if (!isBad) completed = step.folder;
    const expected = references.get(completed);
    if (expected === undefined) throw new Error(`${title} has no reference for step ${index}`);
    const wasPulledIn = (unit: string): boolean =>
      isBad || (references.get(before) ?? []).includes(`${unit} is active`);
    const differences = await lastingDifferences(options.lab, prefix, expected, (found) =>
      allowedLeftovers(found, [before, completed], wasPulledIn),
    );
    if (ran.status !== (isBad ? 1 : 0)) differences.unshift(`musterctl exited with ${ran.status}`);
    if (differences.length === 0) continue;
    return [
      `${title}, step ${index} (${step.kind}): ${step.description}`,
      ...section('differences', differences),
      ...section('change', describeChange(before.files, step.folder.files)),
      ...section('musterctl', `${ran.stdout}${ran.stderr}`.trimEnd().split('\n')),
    ].join('\n');
  }
  return null;
}

/**
 * Compares the machine after each step with a fresh boot of the last completed folder. The caller
 * takes the lab down. @returns a report for each history that has a difference
 */
export async function compareWithBoots(
  histories: readonly History[],
  options: OracleOptions,
): Promise<string[]> {
  const { lab, dist } = options;
  const references = await bootReferences(lab, histories);
  await lab.down();
  await Cluster.up(1, { ...longLease, dist }, lab);
  await prepareMachine(lab);
  const failures: string[] = [];
  const queue = histories.values();
  const work = async (): Promise<void> => {
    for (const history of queue) {
      const failure = await firstFailure(history, references, options);
      if (failure !== null) failures.push(failure);
      options.onResult?.(history, failure);
      // Each unit that stays would slow down the reloads of the later histories.
      const destroy = ['destroy', '--yes', '--no-block', '--project', history.project];
      await lab.musterctl(destroy, 1, { dist });
    }
  };
  await Promise.all(Array.from({ length: historiesAtOnce }, work));
  return failures;
}
