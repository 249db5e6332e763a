import type { ApiClient } from '@muster/client/client';
import { xFilesSectionName } from '@muster/core/files/bundle-section';
import { groupBy } from '@muster/core/runtime/group-by';
import type { PlannedUnitChangeBody as Change } from '@muster/protocol/bodies';
import { bundleChangeLines } from '@muster/artifacts/file-changes/change-lines';
import { bundlePairKey } from '@muster/artifacts/file-changes/compare-bundles';
import { readBundleChanges } from '@muster/artifacts/file-changes/read-changes';
import { groupInOrder, shortNameList } from '@muster/cli-base/output/fold-names';
import { unknownLocation } from '@muster/deploy/projects/located-plan';
import { optionChangeLines } from '@muster/deploy/projects/option-lines';
import { changedBundlePairs } from '@muster/deploy/projects/plan-files';

/*
 * The API does not return the files of a revision. It does plan an undo, which compares a revision
 * with the files in use, so two such plans show how two revisions differ from each other.
 */

type Options = Change['options'];
type Changes = ReadonlyMap<string, Change>;

const bundlesTimeoutMs = 5000;

/** Describes what changes from one revision of a project to another. Nothing is written. */
export async function compareRevisions(
  client: ApiClient,
  project: string,
  from: number,
  to: number,
): Promise<string[]> {
  const { number: base, units } = await client.rollout(project);
  const unfinished = units.filter(({ state }) => state !== 'done').map(({ unit }) => unit);
  const plan = async (request: Parameters<ApiClient['planProject']>[1]): Promise<Changes> => {
    const { changes } = await client.planProject(project, { ...request, base, reset: true });
    return new Map(changes.map((change) => [change.unit, change]));
  };
  const [older, newer] = [await plan({ undo: from }), await plan({ undo: to })];
  // A plan omits a unit whose stored file is the wanted one, even if the unit was rolled back and
  // runs another. A plan to unload the unit reveals that difference.
  const unloaded = await unloadRequests(client, unfinished);
  const stored = unloaded.length === 0 ? null : await plan({ units: unloaded });
  const differences = [...new Set([...older.keys(), ...newer.keys()])].sort().map((unit) => {
    const [a, b] = [older.get(unit), newer.get(unit)];
    return { unit, ...differenceOf(a, b, stored?.get(unit)?.options ?? []) };
  });
  const pairs = differences.flatMap(({ options }) => changedBundlePairs(options));
  const signal = AbortSignal.timeout(bundlesTimeoutMs);
  const sources = { local: new Map(), cluster: client, signal };
  const bundles = groupBy(await readBundleChanges(pairs, sources), bundlePairKey);
  const linesOf = ({ notes, options }: (typeof differences)[number]): string[] => [
    ...notes,
    ...options
      .filter(({ section }) => section !== xFilesSectionName)
      .map((option) => ({ ...option, ...unknownLocation }))
      .flatMap((option) => optionChangeLines(option, { isFull: true, isRestarted: false })),
    ...changedBundlePairs(options)
      .flatMap((pair) => bundles.get(bundlePairKey(pair)) ?? [])
      .flatMap((bundle) => bundleChangeLines(bundle, false)),
  ];
  const changed = differences.filter(({ notes, options }) => notes.length + options.length > 0);
  return groupInOrder(changed, (each) => linesOf(each).join('\n')).flatMap((group) => {
    const names = group.map(({ unit }) => unit);
    return [shortNameList(names, Infinity), ...linesOf(group[0]).map((line) => `    ${line}`)];
  });
}

/** Returns the units with their stored files, as a request that would unload them. */
async function unloadRequests(client: ApiClient, names: readonly string[]) {
  const wanted = new Set(names);
  const units = wanted.size === 0 ? [] : await client.units();
  const chosen = units.filter(({ name }) => wanted.has(name));
  const requests = [];
  for (const same of groupBy(chosen, ({ hash }) => hash).values()) {
    const file = (await client.unit(same[0].name))?.file;
    if (file == null) continue;
    requests.push(...same.map(({ name }) => ({ name, file, desiredState: 'inactive' as const })));
  }
  return requests;
}

/**
 * Compares what two plans would do to one unit. A plan that leaves it alone has no change.
 * @param stored - how the unit's stored file differs from the one in use
 */
function differenceOf(a: Change | undefined, b: Change | undefined, stored: Options) {
  const stateIn = (change: Change | undefined): Change['to'] => {
    if (change === undefined) return (a ?? b)?.from ?? null;
    return change.action === 'leave' ? null : change.to;
  };
  const [before, after] = [stateIn(a), stateIn(b)];
  if (before === null) return { notes: after === null ? [] : ['+ added'], options: [] };
  if (after === null) return { notes: ['- removed'], options: [] };
  const notes = before === after ? [] : [`${before} -> ${after}`];
  if (a?.action === 'create') notes.push('cannot be compared, because it does not exist now');
  return { notes, options: optionsBetween(a?.options ?? stored, b?.options ?? stored) };
}

/** Turns two lists of changes to the same file into the changes from one result to the other. */
function optionsBetween(older: Options, newer: Options): Options {
  const all = groupInOrder([...older, ...newer], ({ section, name }) => `[${section}]${name}`);
  return all.flatMap(([first, second]) => {
    if (second !== undefined) {
      const isSame = JSON.stringify(first.after) === JSON.stringify(second.after);
      return isSame ? [] : { ...first, before: first.after, after: second.after };
    }
    return older.includes(first) ? { ...first, before: first.after, after: first.before } : first;
  });
}
