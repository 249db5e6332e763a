import type { ClusterView } from '@muster/core/interfaces/cluster-view';
import { movesUnderWay } from '@muster/core/model/move';
import type { DesiredState } from '@muster/core/model/unit';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { ConflictError, tryOrNull } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import { linkSignals } from '@muster/core/runtime/signals';
import { MachineAbsentError } from '@muster/data/operations/host';
import type { DataCluster } from '@muster/data/operations/host';
import type { WaitProgressLine } from '@muster/protocol/bodies';
import type { ControlContext } from '../common/context.ts';
import { viewCatchUpTimeoutMs } from '../common/retry.ts';
import { requestUnitMove } from '../machines/move-unit.ts';
import { planDataMove } from '../machines/plan-data-move.ts';
import { chooseCopyForRun } from '../runs/choose-place.ts';
import { destroyUnits } from '../units/destroy-units.ts';
import type { LiveStateOptions } from '../units/live-states.ts';
import { waitForUnits } from '../units/wait.ts';
import { writeUnits } from '../units/write-units.ts';
import type { ClaimedOperation } from './claimed-operation.ts';
import type { DataMachines } from './machines.ts';
import { planDataRestore, planWayBack } from './plan-data-restore.ts';
import { forWayBack, storedUnitFile, withoutOperationOf } from './request-operation.ts';

export interface DataOperationContext
  extends LiveStateOptions, Pick<ControlContext, 'explainer' | 'clock'> {
  readonly log: Log;
  readonly machines: DataMachines;
}

export interface OperationTask {
  readonly context: DataOperationContext;
  readonly view: ClusterView;
  readonly operation: ClaimedOperation;
}

const pollMs = 50;
/** A shorter wait is not worth a mention. */
const notableWaitMs = 5000;

/** Makes the calls of a procedure as the API would make them for the user who has asked for it. */
export function leaderCluster(task: OperationTask): DataCluster {
  const { context, view, operation } = task;
  const { explainer, clock, machines } = context;
  const signal = operation.ended;
  const withoutOwnRecord = () => withoutOperationOf(view.snapshot(), operation.record.unit);
  return {
    unit: async (name) => storedUnitFile(view.snapshot(), name),
    pins: async () => [...view.snapshot().pins].map(([unit, { machine }]) => ({ unit, machine })),
    dataMovePlan: async (name, machine) =>
      planDataMove(withoutOwnRecord(), explainer, { name, machine }),
    dataRestorePlan: async (name, machine) => {
      const { original } = operation.record;
      return machine === original?.machine
        ? planWayBack(forWayBack(view.snapshot(), operation.record), explainer, name, original)
        : planDataRestore(withoutOwnRecord(), explainer, name, machine);
    },
    writeUnits: async (requests) => {
      const results = await operation.write((units) =>
        writeUnits({ ...context, units, isDataOperation: true }, requests, originOf(task)),
      );
      return awaitWritten(task, results);
    },
    moveUnit: (name, machine, consent) =>
      operation.write((units) => {
        const writer = { units, explainer, clock, signal, origin: originOf(task) };
        return requestUnitMove(writer, name, machine, consent);
      }),
    stopRuns: (name, machine) => machines.stopRuns(name, machine, signal),
    runPlace: async (name, machine) => chooseCopyForRun(view.snapshot(), name, machine),
    awaitUnits: (units, until, afterRevision) => awaitUnits(task, { units, until, afterRevision }),
    awaitMove: (name, afterRevision) => awaitMove(task, name, afterRevision),
  };
}

export function originOf({ context, operation }: OperationTask) {
  return { by: operation.record.origin.by, at: context.clock.now() };
}

export async function destroyHelper(task: OperationTask, name: string): Promise<void> {
  const results = await task.operation.write((units) =>
    destroyUnits(units, [name], originOf(task)),
  );
  await awaitWritten(task, results);
}

/** Waits until the view has the writes of units. @returns their revision */
async function awaitWritten(
  { view }: OperationTask,
  results: readonly { name: string; result: string; revision: number }[],
): Promise<number> {
  const busy = results.find(({ result }) => result === 'conflict');
  if (busy !== undefined) throw new ConflictError(`others are changing ${busy.name}`);
  const revision = Math.max(0, ...results.map((each) => each.revision));
  await view.atLeast(revision, viewCatchUpTimeoutMs);
  return revision;
}

/** Waits until `obstacle` returns null. After a few seconds, the record shows what it returns. */
export async function awaitCondition(
  { context: { clock }, operation }: OperationTask,
  obstacle: (waitedMs: number) => string | null,
): Promise<void> {
  const begunAt = clock.monotonic();
  let isShown = false;
  for (;;) {
    operation.ended.throwIfAborted();
    const waitedMs = clock.monotonic() - begunAt;
    const waitsFor = obstacle(waitedMs);
    if (waitsFor === null) break;
    isShown = waitedMs >= notableWaitMs;
    if (isShown && waitsFor !== operation.record.waitsFor) await operation.save({ waitsFor });
    await clock.sleep(isShown ? 10 * pollMs : pollMs, operation.ended);
  }
  if (isShown) await operation.save({ waitsFor: undefined });
}

async function awaitMove(task: OperationTask, name: string, afterRevision: number) {
  await task.view.atLeast(afterRevision, viewCatchUpTimeoutMs);
  let failure: string | undefined;
  await awaitCondition(task, () => {
    const { moves, machines, hostnames } = task.view.snapshot();
    const { phase, to } = task.operation.record;
    const move = movesUnderWay(moves).find(({ units }) => units.includes(name));
    // The scheduler would wait for that machine without a limit.
    if (move !== undefined && phase === 'switching' && !machines.has(to))
      throw new MachineAbsentError(to, hostnames?.get(to) ?? to);
    failure ??= move?.failure;
    return move === undefined ? null : `${name} has not reached its new machine yet`;
  });
  return failure;
}

async function awaitUnits(
  { context, operation }: OperationTask,
  wait: { units: readonly string[]; until: DesiredState; afterRevision: number },
): Promise<void> {
  const failures: string[] = [];
  const take = (line: WaitProgressLine): void => {
    if (line.type === 'failed')
      failures.push(`${line.unit} did not become ${wait.until}: ${line.reason}`);
    if (line.type === 'end')
      failures.push(
        ...line.pending.map(
          ({ unit, why }) => `${unit} did not become ${wait.until} in time: ${why}`,
        ),
      );
    if (line.type !== 'waiting') return;
    const [waitsFor] = line.examples.map(({ unit, why }) => `${unit} is not ${wait.until}: ${why}`);
    // A failed write ends the task, and with it this wait.
    if (waitsFor !== operation.record.waitsFor) operation.save({ waitsFor }).catch(() => {});
  };
  const view = await context.units.cluster();
  const lost = new AbortController();
  const checkMachine = (): void => {
    const { pins, machines, hostnames } = view.snapshot();
    const id = pins.get(operation.record.unit)?.machine;
    // Only their own machine can load the units, so the wait would have no end.
    if (wait.until === 'loaded' && id !== undefined && !machines.has(id))
      lost.abort(new MachineAbsentError(id, hostnames?.get(id) ?? id));
  };
  const unsubscribe = view.onChange(() => tryOrNull(checkMachine));
  tryOrNull(checkMachine);
  const { signal, unlink } = linkSignals([operation.ended, operation.canceled, lost.signal]);
  const timeoutMs = operation.record.timeoutMs ?? null;
  const request = { ...wait, machines: null, timeoutMs, rolling: null };
  await waitForUnits({ ...context, view, request, signal, send: (lines) => lines.forEach(take) });
  unlink();
  unsubscribe();
  signal.throwIfAborted();
  if (failures.length > 0) throw new CommandFailedError(failures.join('\n'));
  await operation.save({ waitsFor: undefined });
}
