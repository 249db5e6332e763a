import { rebootMachineInfo } from '@muster/core';
import type {
  ClusterSnapshot,
  Machine,
  MaintenanceTask,
  Maintenance,
  RebootTask,
} from '@muster/core';
import type { DrainRequest, RebootBegunBody } from '@muster/protocol';
import { HttpError } from '../http/http-error.ts';
import { rebootHistory, writeMaintenance } from '../machines/write-maintenance.ts';
import type { WriteContext } from '../http/context.ts';
import { olderVersionProblem } from '../http/assert-supported.ts';

/**
 * Asks the leader to reboot a machine. A second request before the reboot joins the first one.
 * @throws {HttpError} 409 when the machine cannot be rebooted, or as `writeMaintenance` does
 */
export async function writeReboot(
  writer: WriteContext,
  id: string,
  { force = false }: DrainRequest,
): Promise<RebootBegunBody> {
  let answer: Pick<RebootBegunBody, 'bootId' | 'result'> = { bootId: '', result: 'begun' };
  const { revision } = await writeMaintenance(writer, id, (stored, snapshot) => {
    const machine = machineToRebootOrError(snapshot, id);
    if (machine instanceof HttpError) throw machine;
    const record = rebootRecord(writer, snapshot, machine, force);
    const hasJoined = stored?.task?.type === 'reboot' && stored.task.state !== 'checking';
    answer = { bootId: record.task.bootId, result: hasJoined ? 'joined' : 'begun' };
    return record;
  });
  return { revision, machine: id, ...answer };
}

/** Returns the machine, or the error with which a request to reboot it is refused. */
export function machineToRebootOrError(snapshot: ClusterSnapshot, id: string): Machine | HttpError {
  const older = olderVersionProblem(snapshot, 'reboots');
  if (older !== null) return new HttpError(409, 'older-version', older);
  const machine = snapshot.machines.get(id);
  if (machine?.system !== undefined) return machine;
  const why =
    machine === undefined ? 'it is absent' : "its musterd does not manage the system's own systemd";
  return new HttpError(409, 'not-now', `machine ${id} cannot be rebooted: ${why}`);
}

/** The record of a machine after a request to reboot it. */
export function rebootRecord(
  { origin, clock }: Pick<WriteContext, 'origin' | 'clock'>,
  snapshot: ClusterSnapshot,
  machine: Machine,
  isForced: boolean,
): Pick<Maintenance, 'cordon' | 'futileReboots'> & { readonly task: RebootTask } {
  const stored = snapshot.maintenance.get(machine.id);
  const before = stored?.task;
  const fresh = {
    type: 'reboot',
    origin,
    state: 'waiting',
    since: clock.now(),
    units: 0,
    ...rebootMachineInfo(snapshot, machine),
  } as const;
  const task = { ...nextTask(before, fresh), ...(isForced ? { isForced: true as const } : {}) };
  // A user who has drained the machine does not want it to get units.
  const cordon = stored?.cordon ?? (before?.type === 'drain' ? { origin: before.origin } : null);
  return { ...(cordon === null ? {} : { cordon }), ...rebootHistory(stored), task };
}

function nextTask(before: MaintenanceTask | undefined, fresh: RebootTask): RebootTask {
  if (before?.type !== 'reboot') return fresh;
  // A user's reboot ignores the maintenance window, and retries units that failed to move.
  const {
    isUpdate: _isUpdate,
    window: _window,
    failed: _failed,
    problem: _problem,
    ailment: _ailment,
    isLooping: _isLooping,
    ...kept
  } = before;
  const { origin, since, bootId } = fresh;
  // A new `since` makes a machine that failed to reboot try again.
  if (before.state !== 'checking')
    return { ...kept, origin, since: before.problem === undefined ? before.since : since };
  // The machine keeps its reboot slot, and the health baseline from before the update.
  return { ...kept, origin, since, bootId, state: 'draining', units: 0, isRepeated: true };
}
