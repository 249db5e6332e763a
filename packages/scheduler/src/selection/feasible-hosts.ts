import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import type { Model } from '../model/model.ts';

/**
 * Returns the candidate hosts for a group of units, by load. The caller has to check each host, and
 * has to undo every placement that it tries while it iterates.
 */
export function hostsFor(
  { model }: { readonly model: Model },
  group: readonly UnitSpec[],
): Iterable<Host> {
  const [unit] = group;
  if (unit === undefined) return [];
  const together = new Set(group.map(({ name }) => name));
  const follows = model.affinity.peersOf(unit).filter((peer) => !together.has(peer));
  return model.index.mayTake(unit, { follows, usedHosts: hostsWith(model, unit.name) });
}

/** Hosts on which the unit belongs, or that have an assignment or a state of it. */
export function hostsWith({ hosts, index, snapshot }: Model, name: string): Set<Host> {
  const found = new Set(index.hostsOf(name));
  for (const records of [snapshot.assignments, snapshot.states]) {
    for (const machine of records.get(name)?.keys() ?? []) {
      const host = hosts.get(machine);
      if (host !== undefined) found.add(host);
    }
  }
  return found;
}
