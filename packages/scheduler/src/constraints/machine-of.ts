import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { PlacementRefusal } from '@muster/core/interfaces/explainer';
import { compileGlob } from '@muster/core/text/glob';
import { isOlder } from '../hosts/unit-spec.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Constraint, ConstraintContext } from './constraint.ts';
import type { Host } from '../hosts/host.ts';

function missingPeerReason(
  unit: UnitSpec,
  host: Host,
  { affinity }: ConstraintContext,
  together: ReadonlySet<string>,
): PlacementRefusal | null {
  // Fast path: most units have no `MachineOf=`.
  if (unit.requirements.machineOf.length === 0) return null;
  for (const peer of affinity.peersOf(unit)) {
    const isPlaced = host.placed.has(peer);
    if (together.has(peer) || (isPlaced && !host.incoming.has(peer))) continue;
    const reason = `${affinityPhrase(unit, peer)} is not on it${isPlaced ? ' yet' : ''}`;
    // A peer that only matches a pattern is a blocker: destroying it would let the unit be placed.
    return unit.requirements.machineOf.includes(peer) ? { reason } : { reason, blockedBy: peer };
  }
  const unmatched = affinity.unmatched(unit);
  if (unmatched === null) return null;
  return { reason: `MachineOf=${unmatched} matches no unit that is to run` };
}

/** Returns an eviction reason if a `MachineOf=` peer of the unit is on another machine. */
function separatedPeerReason(
  unit: UnitSpec,
  host: Host,
  context: ConstraintContext,
): string | null {
  const separated = context.affinity
    .of(unit.name)
    .find((peer) => isElsewhere(context, peer, host) && movesToPeer(context, unit, { peer, host }));
  if (separated === undefined) return null;
  return `${affinityPhrase(unit, separated)} is on another machine`;
}

/**
 * Whether a unit moves to a peer on another machine. If they follow each other, the younger one
 * moves. A peer that only matches a pattern moves the unit if no other match is here and the peer
 * is older. Otherwise a newly created unit could stop running ones.
 */
function movesToPeer(
  { affinity, specs, snapshot }: ConstraintContext,
  unit: UnitSpec,
  { peer, host }: { readonly peer: string; readonly host: Host },
): boolean {
  const other = specs.get(peer);
  if (other !== undefined && affinity.of(peer).includes(unit.name)) return isOlder(other, unit);
  const { name, requirements } = unit;
  const { machineOf } = requirements;
  if (machineOf.includes(peer)) return true;
  if (snapshot.assignments.get(name)?.get(host.id)?.hash !== unit.hash) return true;
  const globs = machineOf.map(compileGlob).filter((glob) => glob.matches(peer));
  const hasAnother = affinity
    .of(name)
    .some((each) => host.placed.has(each) && globs.some((glob) => glob.matches(each)));
  return !hasAnother && (other === undefined || isOlder(other, unit));
}

/** Whether a unit is assigned to other machines, present or absent, but not to this one. */
function isElsewhere(context: ConstraintContext, name: string, host: Host): boolean {
  const { index, hosts, snapshot } = context;
  const holders = index.hostsOf(name);
  if (holders.has(host)) return false;
  if (holders.size > 0) return true;
  return holderAssignmentsOf(snapshot, name).some(({ machine }) => !hosts.has(machine));
}

/** Names a peer for messages, together with the `MachineOf=` pattern that matches it. */
function affinityPhrase({ requirements }: UnitSpec, peer: string): string {
  const { machineOf } = requirements;
  if (machineOf.includes(peer)) return `MachineOf=${peer}`;
  const pattern = machineOf.find((word) => compileGlob(word).matches(peer)) ?? peer;
  return `${peer} of MachineOf=${pattern}`;
}

/** `MachineOf=`: the unit has to be on the same machine as others. */
export const machineOfConstraint: Constraint = {
  reject: missingPeerReason,
  evict: separatedPeerReason,
};
