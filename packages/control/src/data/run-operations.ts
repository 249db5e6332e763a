import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import { canUndoDataRestore, dataOperationHelperPrefix } from '@muster/core/model/data-operation';
import type { DataOperation } from '@muster/core/model/data-operation';
import { isRestorePending } from '@muster/core/recovery/restore';
import { nowForExpiry } from '@muster/core/runtime/clock';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { messageOf } from '@muster/core/runtime/errors';
import { warnOnce } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { abortable } from '@muster/core/runtime/signals';
import { clientHelperName } from '@muster/data/operations/helper-units';
import { DataMove } from '@muster/data/operations/move';
import { DataRestore } from '@muster/data/operations/restore';
import { inheritedState } from '@muster/data/operations/state';
import { destroyUnits } from '../units/destroy-units.ts';
import { ClaimedOperation } from './claimed-operation.ts';
import { destroyHelper } from './leader-cluster.ts';
import type { DataOperationContext, OperationTask } from './leader-cluster.ts';
import { isStoreError, leaderHelperNames, LeaderDataOperationHost } from './leader-host.ts';
import { clientOperationOf } from './request-operation.ts';

/** The result stays this long for a user whose musterctl has not seen it. */
const keepResultMs = 7 * 86_400_000;
const restartPauseMs = 1000;
const interruptedText = 'a move or restore of data is interrupted, will try again';

/**
 * Carries out the moves with data and the restores of data while this musterd leads, each in a task
 * of its own. It never rejects.
 */
export async function runDataOperations(
  context: DataOperationContext,
  leaderView: Pick<ClusterView, 'snapshot' | 'onChange'>,
  signal: AbortSignal,
): Promise<void> {
  const { units, clock, log, self } = context;
  const running = new Map<string, ClaimedOperation>();
  const onFailure = warnOnce(log, interruptedText);
  const start = async (view: ClusterView, record: DataOperation): Promise<void> => {
    const operation = new ClaimedOperation(units, view, record);
    running.set(record.unit, operation);
    try {
      await carryOut({ context, view, operation }, record.claim !== undefined);
    } catch (error) {
      if (!signal.aborted) log.warn({ err: error, unit: record.unit }, interruptedText);
      await clock.sleep(restartPauseMs, signal);
    }
    running.delete(record.unit);
    loop.kick();
    await view.close();
  };
  const pass = async (): Promise<void> => {
    for (const operation of running.values()) operation.refresh();
    const snapshot = leaderView.snapshot();
    // A former leader that has not noticed its loss yet must not take the records back.
    if (snapshot.leader?.machine !== self.machineId || isRestorePending(snapshot.restore)) return;
    const records = [...snapshot.dataOperations.values()];
    for (const record of records.filter(({ unit }) => !running.has(unit))) {
      if (record.result !== undefined) await expire(context, snapshot, record);
      else if (units.dataOperations.isFromBackup(record, snapshot)) await abandon(context, record);
      else void start(await units.cluster(), record);
    }
    if (records.length > 0) await destroyUnusedHelpers(context, leaderView.snapshot());
  };
  const restMs = (passMs: number): number => Math.min(1000, Math.max(100, 20 * passMs));
  const loop = new ReconcileLoop({ clock, pass, resyncMs: 60_000, restMs, onFailure });
  const unsubscribe = leaderView.onChange(() => loop.kick());
  await loop.run(signal);
  unsubscribe();
  for (const operation of running.values()) operation.end();
}

async function carryOut(task: OperationTask, isResumed: boolean): Promise<void> {
  const { context, operation } = task;
  const { kind, unit } = operation.record;
  const host = new LeaderDataOperationHost(task, isResumed);
  const procedure = kind === 'move' ? new DataMove(host) : new DataRestore(host);
  try {
    await operation.save({});
    if (operation.record.phase !== 'over') {
      const run = procedure.run(() => takeOverFromClient(task, procedure));
      await abortable(run, operation.ended).catch(async (error: unknown) => {
        if (isStoreError(error)) throw error;
        await operation.save({ error: messageOf(error) });
      });
    }
    const { error, isCanceled } = operation.record;
    const failure = isCanceled ? 'canceled' : 'failed';
    const result = error === undefined ? 'done' : failure;
    await host.end({ result, error: isCanceled ? `the ${kind} was canceled` : error });
    context.log.info({ kind, unit, result, error }, 'a move or restore of data has ended');
  } finally {
    procedure.unlock();
    operation.end();
  }
}

/** Continues what a musterctl has left unfinished. The locks prove that it no longer works on it. */
async function takeOverFromClient(
  task: OperationTask,
  procedure: DataMove | DataRestore,
): Promise<void> {
  const { view, operation } = task;
  const { kind, id, to } = operation.record;
  if (clientOperationOf(view.snapshot(), operation.record) === null) return;
  await procedure.lockAll();
  await operation.save({});
  const earlier = clientOperationOf(view.snapshot(), operation.record);
  if (earlier === null || (kind === 'move' && (earlier.id !== id || earlier.to !== to)))
    throw new CommandFailedError(`another musterctl has ended this ${kind}: see musterctl status`);
  await operation.save(inheritedState(operation.record, earlier));
  await destroyHelper(task, clientHelperName(earlier));
}

/** The operation may have ended after the backup was made. Continuing it would replace newer data. */
async function abandon(
  { units, clock }: DataOperationContext,
  record: DataOperation,
): Promise<void> {
  const abandoned: DataOperation = {
    ...record,
    phase: record.phase === 'copying' ? 'over' : record.phase,
    result: 'abandoned',
    error: `the cluster was restored or its leader has joined since the request, so this ${record.kind} is not continued`,
    waitsFor: undefined,
    endedAt: clock.now(),
  };
  await units.dataOperations.write(record.unit, abandoned, record.modRevision);
}

async function expire(
  { units, clock }: DataOperationContext,
  snapshot: ClusterSnapshot,
  record: DataOperation,
): Promise<void> {
  const { unit, phase, endedAt = 0, modRevision } = record;
  // Only the record knows the way back to the data that a restore has replaced.
  if (canUndoDataRestore(record) && snapshot.units.has(unit)) return;
  if (phase === 'over' && nowForExpiry(clock) - endedAt > keepResultMs)
    await units.dataOperations.write(unit, null, modRevision);
}

/** Destroys the helpers of operations that were replaced, abandoned or ended by force. */
async function destroyUnusedHelpers(
  { units, clock }: DataOperationContext,
  snapshot: ClusterSnapshot,
): Promise<void> {
  const used = [...snapshot.dataOperations.values()]
    .filter(({ result }) => result === undefined)
    .flatMap(leaderHelperNames);
  const unused = [...snapshot.units.values()]
    .filter(
      ({ name, project }) => name.startsWith(dataOperationHelperPrefix) && project === undefined,
    )
    .map(({ name }) => name)
    .filter((name) => !used.includes(name));
  if (unused.length > 0) await destroyUnits(units, unused, { by: 'musterd', at: clock.now() });
}
