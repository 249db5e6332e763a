import { changeOf, StoreFullError } from '@muster/core';
import type {
  ChangeWrite,
  Clock,
  ClusterSnapshot,
  ClusterView,
  Leadership,
  Log,
  PlacementChange,
} from '@muster/core';
import type { Plan } from '../placement/plan.ts';
import { untilSeen } from './until-seen.ts';

/**
 * Writes the records of rolling changes, and waits a short time until the snapshot contains them.
 * @returns false: a record has been changed, or another daemon leads
 */
export async function writeChanges(
  { clock, log }: { readonly clock: Clock; readonly log: Log },
  {
    view,
    leadership,
    signal,
  }: {
    readonly view: Pick<ClusterView, 'snapshot'>;
    readonly leadership: Pick<Leadership, 'writeChanges' | 'commit'>;
    readonly signal: AbortSignal;
  },
  { changeWrites: writes, changes }: Pick<Plan, 'changeWrites' | 'changes'>,
): Promise<boolean> {
  if (writes.length === 0) return true;
  const known = new Set(writes.flatMap(({ name }) => view.snapshot().changes.get(name)?.failures));
  const result = await leadership.writeChanges(writes).catch(async (error: unknown) => {
    // A full etcd still removes keys, and destroyed units have to end whatever the records say.
    if (error instanceof StoreFullError)
      await leadership.commit(changes.filter(({ unitRevision }) => unitRevision === 0));
    throw error;
  });
  const isSeen = ({ name, expect }: ChangeWrite): boolean =>
    (view.snapshot().changes.get(name)?.modRevision ?? 0) !== expect;
  await untilSeen(clock, signal, () => writes.every(isSeen));
  if (result !== 'committed') return false;
  for (const failure of writes.flatMap(({ record }) => record?.failures ?? [])) {
    const { unit, machine, reason, rolledBack } = failure;
    if (!known.has(failure)) log.warn({ unit, machine, reason, rolledBack }, 'a change has failed');
  }
  return true;
}

/**
 * Makes each change conditional on the record of its rolling change being unchanged.
 * @param snapshot - has to contain the records that this pass has written
 */
export function whileChangesStand(
  snapshot: ClusterSnapshot,
  changes: readonly PlacementChange[],
): readonly PlacementChange[] {
  if (snapshot.changes.size === 0) return changes;
  return changes.map((change) => {
    const record = change.assign.length === 0 ? null : changeOf(snapshot, change.unit);
    if (record === null) return change;
    return { ...change, whileChange: { name: record.name, modRevision: record.modRevision } };
  });
}
