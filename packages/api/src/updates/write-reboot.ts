import { rebootFacts } from '@muster/core';
import type { MachineTask, RebootTask } from '@muster/core';
import type { DrainRequest, RebootBegunBody } from '@muster/protocol';
import { HttpError } from '../http/http-error.ts';
import { writeMaintenance } from '../machines/write-maintenance.ts';
import type { Writer } from '../http/context.ts';
import { assertHeeded } from '../http/assert-heeded.ts';

/**
 * Asks the leader to reboot a machine. A second request before the reboot joins the first one.
 * @throws {HttpError} 409 when the machine cannot be rebooted, or as `writeMaintenance` does
 */
export async function writeReboot(
  writer: Writer,
  id: string,
  { force = false }: DrainRequest,
): Promise<RebootBegunBody> {
  let answer: Pick<RebootBegunBody, 'bootId' | 'result'> = { bootId: '', result: 'begun' };
  const { revision } = await writeMaintenance(writer, id, (stored, snapshot) => {
    assertHeeded(snapshot, 'reboots');
    const machine = snapshot.machines.get(id);
    if (machine?.system === undefined) {
      const why =
        machine === undefined
          ? 'it is absent'
          : "its musterd does not manage the system's own systemd";
      throw new HttpError(409, 'not-now', `machine ${id} cannot be rebooted: ${why}`);
    }
    const before = stored?.task;
    const { origin, clock } = writer;
    const fresh = {
      type: 'reboot',
      origin,
      state: 'waiting',
      since: clock.now(),
      units: 0,
      ...rebootFacts(snapshot, machine),
    } as const;
    const task = { ...nextTask(before, fresh), ...(force ? { isForced: true as const } : {}) };
    const hasJoined = before?.type === 'reboot' && before.state !== 'checking';
    answer = { bootId: task.bootId, result: hasJoined ? 'joined' : 'begun' };
    // A user who has drained the machine does not want it to get units.
    const cordon = stored?.cordon ?? (before?.type === 'drain' ? { origin: before.origin } : null);
    return cordon === null ? { task } : { cordon, task };
  });
  return { revision, machine: id, ...answer };
}

function nextTask(before: MachineTask | undefined, fresh: RebootTask): RebootTask {
  if (before?.type !== 'reboot') return fresh;
  // A user's reboot minds no window. Units that did not run elsewhere are tried again.
  const {
    isUpdate: _isUpdate,
    window: _window,
    failed: _failed,
    problem: _problem,
    ailment: _ailment,
    ...kept
  } = before;
  const { origin, since, bootId } = fresh;
  // A machine that has not rebooted tries again when its permission has a new time.
  if (before.state !== 'checking')
    return { ...kept, origin, since: before.problem === undefined ? before.since : since };
  // The machine keeps its slot, and is still compared with how it was before the update.
  return { ...kept, origin, since, bootId, state: 'draining', units: 0, isRepeated: true };
}
