import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitAddressesWrite, PlacementChange } from '@muster/core/interfaces/leadership';
import type { MachineLoss } from '@muster/core/model/machine';
import type { ChangeWrite } from '@muster/core/model/rolling-update';
import type { Revision } from '@muster/core/model/unit';
import { StoreFullError } from '@muster/core/runtime/errors';
import { rollingUpdateOf } from '@muster/core/status/failed-change';
import type { Plan } from '../placement/plan.ts';
import { waitForRevision, waitUntilVisible } from './read-your-writes.ts';
import type { MoveRecordWrites } from '../moves/mover.ts';
import type { RebalanceStep } from '../moves/rebalancer.ts';
import type { nextBrakeRecord } from '../liveness/brake.ts';
import type { TermContext } from './scheduler-options.ts';
import { decideCredentialTrials } from '../turns/credential-trials.ts';
import type { CredentialVerdict } from '../turns/credential-trials.ts';
import type { Model } from '../model/model.ts';

/**
 * Writes the records of rolling updates, and waits until the snapshot contains them.
 * @returns false after a conflict, or if another daemon leads
 */
export async function writeRollingUpdates(
  context: TermContext,
  { changeWrites: writes, changes }: Pick<Plan, 'changeWrites' | 'changes'>,
): Promise<boolean> {
  const { view, leadership, log } = context;
  if (writes.length === 0) return true;
  const known = new Set(writes.flatMap(({ name }) => view.snapshot().changes.get(name)?.failures));
  const result = await leadership.writeChanges(writes).catch(async (error: unknown) => {
    // A full etcd still deletes keys, and destroyed units must stop even without these records.
    if (error instanceof StoreFullError)
      await leadership.commit(changes.filter(({ unitRevision }) => unitRevision === 0));
    throw error;
  });
  const isSeen = ({ name, expect }: ChangeWrite): boolean =>
    (view.snapshot().changes.get(name)?.modRevision ?? 0) !== expect;
  await waitUntilVisible(context, () => writes.every(isSeen));
  if (result !== 'committed') return false;
  for (const failure of writes.flatMap(({ record }) => record?.failures ?? [])) {
    const { unit, machine, reason, rolledBack } = failure;
    if (!known.has(failure)) log.warn({ unit, machine, reason, rolledBack }, 'a change has failed');
  }
  return true;
}

/**
 * Makes each change conditional on the record of its rolling update being unchanged.
 * @param snapshot - has to contain the records that this pass has written
 */
export function guardByRollingUpdates(
  snapshot: ClusterSnapshot,
  changes: readonly PlacementChange[],
): readonly PlacementChange[] {
  if (snapshot.changes.size === 0) return changes;
  return changes.map((change) => {
    const record = change.assign.length === 0 ? null : rollingUpdateOf(snapshot, change.unit);
    if (record === null) return change;
    return { ...change, whileChange: { name: record.name, modRevision: record.modRevision } };
  });
}

/** Like `writeRollingUpdates`, but for the tasks of machines and the `moves` record. */
export async function writeMoves(
  context: TermContext,
  { moves, maintenance }: MoveRecordWrites,
  movesRevision: Revision,
): Promise<boolean> {
  const { view, leadership, log } = context;
  // Tasks come first, so that a failure is recorded before its move is removed.
  for (const record of maintenance) {
    const { machine, task, modRevision } = record;
    const result = await leadership.writeMaintenance(record);
    const revision = (): Revision | undefined =>
      view.snapshot().maintenance.get(machine)?.modRevision;
    await waitUntilVisible(context, () => revision() !== modRevision);
    if (result !== 'committed') return false;
    log.info({ machine, state: task?.state, failed: task?.failed }, 'draining a machine');
  }
  if (moves === null) return true;
  const result = await leadership.writeMoves(moves, movesRevision);
  const revision = (): Revision => view.snapshot().moves?.modRevision ?? 0;
  await waitUntilVisible(context, () => revision() !== movesRevision);
  if (result !== 'committed') return false;
  log.debug({ moves }, 'moving units');
  return true;
}

/** Like `writeRollingUpdates`, but for the `rebalance` record at the revision `expect`. */
export async function writeRebalanceRecord(
  context: TermContext,
  step: RebalanceStep,
  expect: Revision,
): Promise<boolean> {
  const { view, leadership, log } = context;
  if (step === null) return true;
  const record = step.type === 'write' ? step.record : null;
  const result = await leadership.writeRebalance(record, expect);
  const revision = (): Revision => view.snapshot().rebalance?.modRevision ?? 0;
  await waitUntilVisible(context, () => revision() !== expect);
  if (result !== 'committed') return false;
  if (record === null) log.info({}, 'the rebalance is over');
  else if (record.end?.type === 'failed') log.warn({ ...record }, 'the rebalance has failed');
  else log.info({ ...record }, 'rebalancing');
  return true;
}

/** Writes the `brake` record if it has changed, and removes obsolete loss records. */
export async function writeBrakeAndLosses(
  { leadership, clock, log }: TermContext,
  record: ReturnType<typeof nextBrakeRecord>,
  endedLosses: readonly MachineLoss[],
  recordRevision: Revision,
): Promise<void> {
  if (record !== null) {
    const result = await leadership.writeBrake({ ...record, at: clock.now() }, recordRevision);
    const message = record.isOn
      ? 'failover is paused: units of machines that are down stay where they are'
      : 'failover is not paused';
    if (result === 'committed') log.warn({ ...record }, message);
  }
  if (endedLosses.length > 0) await leadership.endLosses(endedLosses);
}

/** Writes addresses, and waits until the snapshot has them, or the next pass would repeat them. */
export async function writeAddresses(
  context: TermContext,
  changes: readonly UnitAddressesWrite[],
): Promise<void> {
  if (changes.length === 0) return;
  const revision = await context.leadership.writeAddresses(changes);
  if (revision !== null) await waitForRevision(context, revision);
}

/** Keeps or rolls back new credential values. The next pass retries a write that fails. */
export async function endCredentialTrials(
  context: TermContext,
  readModel: () => Model,
): Promise<void> {
  const { view, clock, log } = context;
  if (![...view.snapshot().credentials.values()].some(({ isOnTrial }) => isOnTrial)) return;
  for (const verdict of decideCredentialTrials(readModel(), clock.now())) {
    // A damaged value or a full etcd must not keep the leader from its other work.
    await writeVerdict(context, verdict).catch((err: unknown) =>
      log.warn({ err }, 'cannot end the test of a secret now'),
    );
  }
}

async function writeVerdict(
  { leadership: { credentials }, clock, log }: TermContext,
  { credential, rollback }: CredentialVerdict,
): Promise<void> {
  const { name, origin, modRevision } = credential;
  const stored = await credentials.read(name);
  if (stored?.credential.modRevision !== modRevision) return;
  const former = rollback === undefined ? null : await credentials.readFormer(credential);
  const common = { name, previous: credential };
  if (rollback === undefined || former === null) {
    const { value } = stored;
    await credentials.set({ ...common, value, former: 'same', origin, restartsUnits: false });
    return;
  }
  const written = await credentials.set({
    ...common,
    value: former,
    former: stored.value,
    origin: { by: 'muster', at: clock.now() },
    restartsUnits: true,
    rollback,
  });
  if (written !== null) log.warn({ credential: name, reason: rollback }, 'rolled a secret back');
}
