import type { StoredRecord } from './store-access.ts';

type Fields = Readonly<Record<string, unknown>>;

/**
 * Returns one sentence for each change that muster has not finished, according to its own records.
 * The machines may look settled although a change has not reached them yet.
 */
export function underWay(records: readonly StoredRecord[]): readonly string[] {
  const byKey = new Map(records.map((stored) => [stored.key, stored]));
  const problems = byKey.has('leader') ? [] : ['there is no leader'];
  const assigned = new Set<string>();
  for (const stored of records) {
    const [kind, machine = '', unit = ''] = stored.key.split('/');
    if (kind !== 'assignment') continue;
    assigned.add(unit);
    const why = differenceReason(stored, byKey.get(`unit/${unit}`)?.record ?? null);
    if (why !== null) problems.push(`${unit}: ${why}`);
    const answers = Number(byKey.get(`state/${machine}/${unit}`)?.record?.['answers'] ?? 0);
    if (answers < stored.revision)
      problems.push(`${unit}: a machine has not carried out its assignment`);
  }
  for (const { key, record } of records) {
    const [kind, unit = ''] = key.split('/');
    if (kind !== 'unit' || record?.['desiredState'] === 'inactive' || assigned.has(unit)) continue;
    problems.push(`${unit}: it has no machine`);
  }
  return problems;
}

/** Returns why the assignment differs from the unit's record; null: it does not. */
function differenceReason({ record }: StoredRecord, unit: Fields | null): string | null {
  if (unit === null || unit['desiredState'] === 'inactive') return 'it is still assigned';
  if (record?.['role'] !== 'holder' || record['isLeaving'] === true) return 'it is moving';
  // Clients here always restart a unit on all its machines, so the counters have to be equal.
  const isSame = ['hash', 'desiredState', 'restarts'].every((name) => record[name] === unit[name]);
  return isSame ? null : 'its assignment is outdated';
}
