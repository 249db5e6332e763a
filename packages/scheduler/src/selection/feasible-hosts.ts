import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import type { Model } from '../model/model.ts';

/**
 * Hosts that may be able to take all of these units, in the order of their load. The caller has to
 * check each. While it iterates, it has to undo every placement that it tries.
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
