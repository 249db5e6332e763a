import type { Leader } from './cluster.ts';
import type { Machine } from './machine.ts';

/** The first `recordVersion` with each feature. `moves`: cordons, drains and rolling changes. */
const firstVersions = {
  moves: 1,
  projects: 2,
  reboots: 3,
  successors: 4,
  names: 5,
  credentials: 5,
  sticky: 5,
  heirs: 6,
} as const;

export type Feature = keyof typeof firstVersions;

/**
 * Returns the ids of machines whose musterd does not know the records of a feature, and would
 * ignore them as the leader. The leader has no presence record if its agent is disabled.
 */
export function olderMachines(
  {
    machines,
    leader,
  }: { readonly machines: ReadonlyMap<string, Machine>; readonly leader: Leader | null },
  feature: Feature,
): readonly string[] {
  const isOld = (each: { readonly recordVersion?: number }): boolean =>
    (each.recordVersion ?? 0) < firstVersions[feature];
  const old = [...machines.values()].filter(isOld).map(({ id }) => id);
  if (leader !== null && isOld(leader)) old.push(leader.machine);
  return [...new Set(old)].sort();
}
