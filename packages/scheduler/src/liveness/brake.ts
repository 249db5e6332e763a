import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { LeaseAge } from '@muster/core/interfaces/machine-leases';
import { isHolder } from '@muster/core/model/assignment';
import type { Brake } from '@muster/core/model/cluster';
import type { MachineLoss } from '@muster/core/model/machine';
import { isLoadedOrLaunched } from '../hosts/unit-status.ts';
import type { FailedMachineTimes } from '../placement/plan.ts';
import type { Model } from '../model/model.ts';

/** The brake never engages if fewer machines than this are lost. */
const minLost = 3;

/** What `decideBrake` needs to know about the cluster. */
export interface BrakeInput {
  /** Failed machines with movable units, except those whose loss an operator has accepted. */
  readonly lost: ReadonlySet<string>;
  /** Absent machines that the brake held earlier, and that are no longer in `lost`. */
  readonly accepted: ReadonlySet<string>;
  /** The number of machines that are present. */
  readonly present: number;
  /** Present machines with units that would be moved if the machine failed as well; sorted. */
  readonly others: readonly string[];
}

/**
 * What happens to the units of failed machines:
 * - `off`: they fail over.
 * - `on`: they stay where they are, because too many machines are absent.
 * - `waits`: they stay until machines with overdue leases have renewed them or are absent as well.
 */
export type BrakeDecision = 'off' | 'on' | 'waits';

/**
 * The brake stops failover when many machines vanish at once: at least three, and more than are
 * left. Then a broken network is more likely than so many failures. If all of them did fail, the
 * remaining machines could not carry their units.
 * @param suspects - other machines whose lease is overdue or expired; null if unknown
 */
export function decideBrake(
  { lost, accepted, present }: BrakeInput,
  suspects: ReadonlySet<string> | null,
): BrakeDecision {
  if (lost.size === 0) return 'off';
  // Accepted losses still count when deciding whether too many machines are gone.
  const gone = lost.size + accepted.size;
  if (isTooMany(gone, present)) return 'on';
  if (suspects === null) return 'waits';
  const vanishing = suspects.difference(lost).size;
  return isTooMany(gone + vanishing, present - vanishing) ? 'waits' : 'off';
}

function isTooMany(lost: number, present: number): boolean {
  return lost >= minLost && lost > present;
}

/**
 * Whether the other machines' leases have to be checked before a failover, because the brake would
 * engage if those machines vanished too.
 * @param cleared - failed machines for which the brake has already allowed the failover
 */
export function needsLeaseCheck(input: BrakeInput, cleared: ReadonlySet<string>): boolean {
  const { lost, accepted, present, others } = input;
  if (lost.isSubsetOf(cleared)) return false;
  const gone = lost.size + accepted.size;
  if (isTooMany(gone, present)) return false;
  return isTooMany(gone + others.length, present - others.length);
}

/** Since when the brake could be released, in boot-clock ms, and the machines lost since then. */
export interface BrakeReleaseDelay {
  readonly lost: ReadonlySet<string>;
  readonly since: number;
}

/**
 * Delays the release of the brake by `graceMs` after each machine returns. Machines that vanished
 * together come back one by one, and the last few would otherwise look like a new, smaller loss
 * whose units should fail over.
 * @param graceMs - the longest expected time between two returns
 */
export function delayBrakeRelease(
  before: BrakeReleaseDelay | null,
  { lost, now, graceMs }: { lost: ReadonlySet<string>; now: number; graceMs: number },
): BrakeReleaseDelay & { readonly isOver: boolean } {
  const isSame = before?.lost.size === lost.size && lost.isSubsetOf(before.lost);
  const since = isSame ? before.since : now;
  return { lost, since, isOver: lost.size === 0 || now - since >= graceMs };
}

export function readBrakeInput(model: Model, absentSince: FailedMachineTimes): BrakeInput {
  const { machines, losses, brake } = model.snapshot;
  const present = machines.size + model.unreadableMachines.size;
  if (absentSince.size === 0) {
    return { lost: new Set(), accepted: new Set(), present, others: [] };
  }
  const lost = new Set(
    [...absentSince.keys()].filter((id) => holdsMovables(model, id) && !losses.has(id)),
  );
  const isThere = (id: string): boolean => machines.has(id) || model.unreadableMachines.has(id);
  const heldBack = brake?.isOn === true ? brake.machines : [];
  const accepted = new Set(heldBack.filter((id) => !isThere(id) && !lost.has(id)));
  const others = [...machines.values()]
    // Where musterd was stopped, the lease is not renewed.
    .filter(({ id, awaySince }) => awaySince === null && holdsMovables(model, id))
    .map(({ id }) => id);
  return { lost, accepted, present, others: others.sort() };
}

/**
 * Whether a machine has units that would be moved if it failed. Global units and those with
 * `MachineID=` or a pin stay.
 */
function holdsMovables(model: Model, machine: string): boolean {
  for (const name of model.assigned.get(machine) ?? []) {
    if (isMovableFrom(model, name, machine)) return true;
  }
  return false;
}

function isMovableFrom(model: Model, name: string, machine: string): boolean {
  const { snapshot, specs, unreadableUnits } = model;
  const requirements = specs.get(name)?.requirements;
  const isWanted = isLoadedOrLaunched(model, name);
  if (requirements === undefined || unreadableUnits.has(name) || !isWanted) return false;
  if (requirements.isGlobal || requirements.machineId !== null) return false;
  if (requirements.isSticky && snapshot.pins.get(name)?.machine === machine) return false;
  const assignment = snapshot.assignments.get(name)?.get(machine);
  return assignment !== undefined && isHolder(assignment);
}

/**
 * Whether a machine is late with renewing its lease. Machines renew it at least every third of its
 * ttl. A machine that lost contact together with one whose lease has ended has used up at least two
 * thirds. A healthy machine has used up one third and the delay of an answer.
 */
export function isLeaseOverdue({ leftSeconds, grantedSeconds }: LeaseAge): boolean {
  return leftSeconds < grantedSeconds / 2;
}

/** Returns the new content of the `brake` record, or null if it is unchanged. */
export function nextBrakeRecord(
  snapshot: Pick<ClusterSnapshot, 'brake' | 'losses' | 'machines'>,
  decision: BrakeDecision,
  { lost, accepted, present }: BrakeInput,
): Pick<Brake, 'isOn' | 'machines' | 'reason'> | null {
  const { brake } = snapshot;
  if (decision === 'on') {
    const machines = [...lost, ...accepted].sort();
    if (brake?.isOn === true && brake.machines.join() === machines.join()) return null;
    const { length } = machines;
    const reason = `${length} of ${length + present} machines are down`;
    return { isOn: true, machines, reason };
  }
  if (decision === 'waits' || brake?.isOn !== true) return null;
  const { machines } = brake;
  return { isOn: false, machines, reason: releaseReason(machines, snapshot) };
}

function releaseReason(
  held: readonly string[],
  { losses, machines }: Pick<ClusterSnapshot, 'losses' | 'machines'>,
): string {
  const back = held.filter((id) => machines.has(id)).length;
  const accepted = held.flatMap((id) => losses.get(id) ?? []);
  const by = [...new Set(accepted.map(({ origin }) => origin.by))].sort().join(', ');
  const parts = [
    ...(back === 0 ? [] : [`${back} of them ${back === 1 ? 'is' : 'are'} back`]),
    ...(accepted.length === 0 ? [] : [`${by} accepts the loss of ${accepted.length}`]),
  ];
  return parts.length === 0 ? 'nothing is to be held back' : parts.join(', ');
}

/** Returns the obsolete loss records: their machine is back, or has no assignments any more. */
export function obsoleteLossRecords(model: Model): MachineLoss[] {
  const { snapshot, unreadableMachines, assigned } = model;
  const { losses, machines } = snapshot;
  return [...losses.values()].filter(
    ({ machine: id }) => machines.has(id) || (!unreadableMachines.has(id) && !assigned.has(id)),
  );
}

/** Returns the absent machines that an operator has forgotten, whose assignments are removed. */
export function forgottenMachines({ snapshot, absent }: Model): Set<string> {
  const forgotten = [...snapshot.losses.values()].filter((loss) => loss.isForgotten);
  return new Set(forgotten.map(({ machine }) => machine).filter((id) => absent.has(id)));
}
