import { isHolder } from '@muster/core';
import type { ClusterSnapshot, DrainTask } from '@muster/core';
import type { DrainBegunBody, DrainRequest } from '@muster/protocol';
import { unitsRolledBackByMove } from '../changes/failed-file.ts';
import { HttpError } from '../http/http-error.ts';
import { olderVersionProblem } from '../http/assert-supported.ts';
import { rebootHistory, writeMaintenance } from './write-maintenance.ts';
import type { WriteContext } from '../http/context.ts';

/**
 * Asks the leader to drain a machine. If a drain exists, its remaining units are retried.
 * @throws {HttpError} 409 from `writeMaintenance` or `drainRefusal`
 */
export async function writeDrain(
  writer: WriteContext,
  machine: string,
  { force = false }: DrainRequest,
): Promise<DrainBegunBody> {
  let hasJoined = false;
  const { snapshot, revision } = await writeMaintenance(writer, machine, (stored, now) => {
    const refusal = drainRefusal(now, machine);
    if (refusal !== null) throw refusal;
    const before = stored?.task;
    hasJoined = before !== undefined;
    const task: DrainTask = {
      type: 'drain',
      origin: before?.origin ?? writer.origin,
      ...(force || before?.isForced === true ? { isForced: true } : {}),
      state: 'draining',
      since: before?.state === 'draining' ? before.since : writer.clock.now(),
      units: before?.units ?? unitsOn(now, machine).length,
    };
    return {
      ...(stored?.cordon === undefined ? {} : { cordon: stored.cordon }),
      ...rebootHistory(stored),
      task,
    };
  });
  const isPresent = snapshot.machines.has(machine);
  const result = hasJoined ? 'joined' : 'begun';
  return {
    revision,
    machine,
    isPresent,
    result,
    ...unitsRolledBackByMove(snapshot, unitsOn(snapshot, machine)),
  };
}

/** Returns the error that refuses a drain of the machine, or null if it may be drained. */
export function drainRefusal(snapshot: ClusterSnapshot, machine: string): HttpError | null {
  const older = olderVersionProblem(snapshot, 'moves');
  if (older !== null) return new HttpError(409, 'older-version', older);
  if (snapshot.maintenance.get(machine)?.task?.type !== 'reboot') return null;
  const message = `machine ${machine} is being rebooted: cordon it to keep it empty afterwards, or uncordon it to end that`;
  return new HttpError(409, 'not-now', message);
}

function unitsOn({ assignments }: ClusterSnapshot, machine: string): string[] {
  return [...assignments.values()].flatMap((byMachine) => {
    const stored = byMachine.get(machine);
    return stored !== undefined && isHolder(stored) ? stored.unit : [];
  });
}
