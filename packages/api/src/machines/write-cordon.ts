import { rebootMachineInfo } from '@muster/core';
import type { ClusterSnapshot, Maintenance } from '@muster/core';
import type { CordonBody, CordonRequest } from '@muster/protocol';
import { assertFeatureSupported } from '../http/assert-supported.ts';
import { rebootHistory, writeMaintenance } from './write-maintenance.ts';
import type { WriteContext } from '../http/context.ts';

/**
 * Cordons or uncordons a machine. A second cordon replaces the first one.
 * @param request - null uncordons the machine, and ends its drain
 * @throws {HttpError} 409 when a musterd would ignore the cordon, or when other clients keep
 *   changing it; nothing was written then
 */
export async function writeCordon(
  writer: WriteContext,
  machine: string,
  request: CordonRequest | null,
): Promise<CordonBody> {
  const cordon = request === null ? null : { origin: writer.origin, ...request };
  let ended: Pick<CordonBody, 'isDrainEnded' | 'isRebootEnded'> = {};
  const { snapshot } = await writeMaintenance(writer, machine, (stored, now) => {
    if (cordon !== null) assertFeatureSupported(now);
    const task = stored?.task;
    const mark = task?.type === 'reboot' ? 'isRebootEnded' : 'isDrainEnded';
    ended = cordon === null && task !== undefined ? { [mark]: true } : {};
    if (cordon !== null) return { ...stored, cordon };
    const accepted = acceptedNeed(now, machine) ?? stored?.accepted;
    // Uncordoning acknowledges a reboot loop, so the count of futile reboots is reset.
    const isLooping = task?.type === 'reboot' && task.isLooping === true;
    const kept = { ...(accepted && { accepted }), ...(isLooping ? {} : rebootHistory(stored)) };
    return Object.keys(kept).length === 0 ? null : kept;
  });
  return {
    machine,
    isPresent: snapshot.machines.has(machine),
    cordon,
    ...ended,
  };
}

/** Records that the operator accepts a rebooted machine although it still asks for a reboot. */
function acceptedNeed(snapshot: ClusterSnapshot, id: string): Maintenance['accepted'] {
  const machine = snapshot.machines.get(id);
  const isChecked = snapshot.maintenance.get(id)?.task?.state === 'checking';
  if (!isChecked || machine?.system?.rebootNeed !== 'yes') return undefined;
  const { bootId, nextVersion } = rebootMachineInfo(snapshot, machine);
  return nextVersion === undefined ? { bootId } : { bootId, nextVersion };
}
