import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isUpgraded } from '@muster/core/model/releases';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { mayHaveWritten } from '../constraints/sticky.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';

/**
 * Why a unit has to stay on its machine: for its own data, or for those of a unit that follows it
 * by `MachineOf=`, and that could not follow it anywhere else.
 */
export type PinReason = 'data' | 'followers' | null;

/**
 * Whether a unit has data to stay with. A pin outlasts the line that caused it, because a program
 * may write where its file does not say. A target runs no program, and so keeps no such pin.
 */
export function isStateful(snapshot: ClusterSnapshot, { name, requirements }: UnitSpec): boolean {
  const { isSticky, isGlobal, stickyOption } = requirements;
  if (isGlobal || stickyOption === false) return false;
  if (isSticky && (stickyOption === true || isUpgraded(snapshot))) return true;
  const pin = snapshot.pins.get(name);
  return pin !== undefined && pin.isForFollowers !== true && !name.endsWith('.target');
}

/**
 * A new file pins a unit before its turn, unless it has no data yet. Otherwise a failover or a drain
 * could start it without them on another machine, which would then become its pinned machine.
 */
export function isStatefulDuringUpdate(
  snapshot: ClusterSnapshot,
  present: UnitSpec,
  next: UnitSpec | undefined,
): boolean {
  if (isStateful(snapshot, present)) return true;
  return (
    next !== undefined && isStateful(snapshot, next) && mayHaveWritten(snapshot, next, present.hash)
  );
}

/** Returns the spec with `isSticky` as the cluster has it, which the file alone cannot tell. */
export function withPinReason(spec: UnitSpec, reason: PinReason): UnitSpec {
  const { name, requirements } = spec;
  const isSticky = reason !== null && !requirements.isGlobal && !parseUnitName(name).isTemplate;
  const isPinnedForFollowers = isSticky && reason === 'followers';
  if (isSticky === requirements.isSticky && !isPinnedForFollowers) return spec;
  return {
    ...spec,
    requirements: { ...requirements, isSticky, ...(isSticky && { reschedule: null }) },
    ...(isPinnedForFollowers && { isPinnedForFollowers }),
  };
}

/** Returns all units that these follow, directly or through others. */
export function unitsFollowedBy(
  followers: Iterable<string>,
  peersOf: (name: string) => readonly string[],
): Set<string> {
  const followed = new Set([...followers].flatMap(peersOf));
  // The loop also visits the units that it adds.
  for (const name of followed) for (const peer of peersOf(name)) followed.add(peer);
  return followed;
}
