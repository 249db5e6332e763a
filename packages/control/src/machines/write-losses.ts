import { unitsTiedTo } from '@muster/core/data/directories';
import { unitsBoundToData } from '@muster/core/data/kept-data';
import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import type { Revision } from '@muster/core/model/unit';
import { tryOrNull } from '@muster/core/runtime/errors';
import type { MachineForgottenBody, MachinesDeclaredLostBody } from '@muster/protocol/bodies';
import type { WriteContext } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';
import { retryWithSnapshot, viewCatchUpTimeoutMs } from '../common/retry.ts';
import { waitForView } from '../common/wait-for-view.ts';
import { isMachineAbsent, unitsAssignedTo } from '../render/absent-machines.ts';
import { stickyPinsOnMachine } from './pins.ts';

/** How long the response waits for the leader to forget a machine. */
const forgetMs = 10_000;

/**
 * Declares absent machines as lost: the brake no longer stops failover of their units. The result
 * of a machine that is present is `present`, and nothing is written for it.
 */
export async function declareMachinesLost(
  writer: WriteContext,
  machines: readonly string[],
): Promise<MachinesDeclaredLostBody> {
  const results: MachinesDeclaredLostBody['machines'][number][] = [];
  let revision = 0;
  for (const machine of machines) {
    const { result, ...written } = await acceptLoss(writer, machine, false);
    revision = Math.max(revision, written.revision);
    results.push({ machine, result });
  }
  return { revision, machines: results };
}

/**
 * Asks the leader to remove everything that is stored about an absent machine, and waits for it. A
 * repeated request changes nothing.
 * @param options - `dropsPins` lets those of its pinned units start elsewhere that need no data,
 *   such as replicas. Only an admin may decide this; otherwise they wait for the machine.
 * @throws {RequestError} when the machine is present, or returns before it is forgotten
 */
export async function forgetMachine(
  writer: WriteContext,
  machine: string,
  { dropsPins = false } = {},
): Promise<MachineForgottenBody> {
  const view = await writer.units.cluster();
  const before = view.snapshot();
  const units = unitsAssignedTo(before, machine);
  const { result, revision } = await acceptLoss(writer, machine, true);
  if (result === 'unknown') return { machine, result, units: [] };
  if (result === 'present') throw presentError(machine, view.snapshot());
  await view.atLeast(revision, viewCatchUpTimeoutMs);
  if (dropsPins) await removePins(writer, machine, before);
  await waitForView(view, () => isLossRemoved(view, machine), forgetMs, writer);
  const snapshot = view.snapshot();
  if (snapshot.losses.has(machine)) return { machine, result: 'pending', units };
  if (!isMachineAbsent(snapshot, machine)) throw presentError(machine, snapshot);
  return { machine, result: 'forgotten', units };
}

/**
 * Unpins the machine's units, except those that wait for a restore of their data. If musterd dies
 * first, the request must be repeated.
 * @param before - still has the machine's records, which the leader may have removed by now
 */
async function removePins(
  writer: WriteContext,
  machine: string,
  before: ClusterSnapshot,
): Promise<void> {
  const waiting = unitsBoundToData(before, machine).flatMap((unit) => unitsTiedTo(before, unit));
  await retryWithSnapshot(writer, busyMessage(machine), async (snapshot) => {
    const writes = stickyPinsOnMachine(snapshot, machine)
      .filter(({ unit }) => before.pins.has(unit) && !waiting.includes(unit))
      .map(({ unit, modRevision }) => ({ unit, pin: null, expect: modRevision }));
    if (writes.length === 0) return true;
    if (!isMachineAbsent(snapshot, machine)) throw presentError(machine, snapshot);
    return (await writer.units.writePins(writes)).type === 'written' ? true : null;
  });
}

interface AcceptedLoss {
  readonly result: MachinesDeclaredLostBody['machines'][number]['result'];
  /** The revision of etcd at which the result applied. */
  readonly revision: Revision;
}

function acceptLoss(
  writer: WriteContext,
  machine: string,
  isForgotten: boolean,
): Promise<AcceptedLoss> {
  const { units, origin } = writer;
  return retryWithSnapshot<AcceptedLoss>(writer, busyMessage(machine), async (snapshot) => {
    const { revision } = snapshot;
    if (!isMachineAbsent(snapshot, machine)) return { result: 'present', revision };
    if (!isKnown(snapshot, machine) && !(isForgotten && isMissed(snapshot, machine)))
      return { result: 'unknown', revision };
    const before = snapshot.losses.get(machine);
    // "Forgotten" includes "lost", so a record that says forgotten needs no change.
    const isRecorded = before !== undefined && (before.isForgotten || !isForgotten);
    if (isRecorded) return { result: 'accepted', revision };
    // Keeps the mark of a machine that reported its own shutdown.
    const { hasShutDown } = before ?? {};
    const loss = { machine, isForgotten, ...(hasShutDown && { hasShutDown }), origin };
    const [written] = await units.writeLosses([{ loss, expect: before?.modRevision ?? 0 }]);
    return written?.type === 'written' ? { result: 'accepted', revision: written.revision } : null;
  });
}

function busyMessage(machine: string): string {
  return `the records of machine ${machine} are being changed by others, try again`;
}

function isKnown(snapshot: ClusterSnapshot, machine: string): boolean {
  const { settings, losses, maintenance } = snapshot;
  if ([settings, losses, maintenance].some((records) => records.has(machine))) return true;
  if (snapshot.bundleReplicas?.machines.includes(machine) === true) return true;
  if (stickyPinsOnMachine(snapshot, machine).length > 0) return true;
  return snapshot.assignments.values().some((byMachine) => byMachine.has(machine));
}

/** Whether alerts still report the machine as missing, which they do even without its records. */
function isMissed({ notify, notified, gone }: ClusterSnapshot, machine: string): boolean {
  if (notify !== null && gone?.get(machine) === 'missed') return true;
  return notified?.open.some(({ key }) => key === `machine/${machine}`) === true;
}

/** Whether the record of the loss is gone. False while there is no snapshot. */
function isLossRemoved(view: ClusterView, machine: string): boolean {
  return tryOrNull(() => view.snapshot().losses.has(machine)) === false;
}

function presentError(machine: string, { machines }: ClusterSnapshot): RequestError {
  const isAway = machines.get(machine)?.awaySince != null;
  const why = isAway
    ? 'its musterd was stopped, and its units may run on until the machine counts as down'
    : 'it is present';
  const message = `machine ${machine} is not removed: ${why}; wait until it is down, or run "musterctl leave" on it`;
  return new RequestError('machine-present', message);
}
