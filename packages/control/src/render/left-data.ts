import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { shortList } from '@muster/core/text/first-few';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import type { LeftDataBody } from '@muster/protocol/bodies';

/** Returns the directories and volumes that a unit would leave on a machine, unless it may lose them. */
export function dataOnMachine(
  snapshot: ClusterSnapshot,
  unit: string,
  machine: string,
): readonly string[] {
  const copy = snapshot.assignments.get(unit)?.get(machine);
  if (copy === undefined || copy.role === 'successor') return [];
  const facts = unitFactsIn(snapshot, unit, copy.hash);
  return facts.isGlobal ? [] : facts.dataToKeep;
}

/**
 * Warns of what it means for a unit's data that it has to leave its machine.
 * @param to - the machine that would take it, if any
 */
export function evictionWarning(
  snapshot: ClusterSnapshot,
  unit: string,
  to: string | undefined,
): string | null {
  const [copy] = holderAssignmentsOf(snapshot, unit);
  if (copy === undefined || copy.machine === to) return null;
  const nameOf = (id: string): string => snapshot.machines.get(id)?.hostname ?? id;
  const from = nameOf(copy.machine);
  if (to === undefined && unitFactsIn(snapshot, unit, copy.hash).isSticky)
    return `it stops, because it has to stay with its data on ${from}`;
  const paths = dataOnMachine(snapshot, unit, copy.machine);
  if (paths.length === 0) return null;
  const fate = to === undefined ? 'stops, and may start elsewhere' : `starts on ${nameOf(to)}`;
  return `it ${fate} without its data, which stay on ${from} in ${shortList(paths)}`;
}

/** Lists the data that placed units have left on other machines. */
export function renderLeftData(snapshot: ClusterSnapshot, now: number): LeftDataBody {
  const entries = [...snapshot.placements.values()].flatMap(({ unit, machines, left = [] }) => {
    const holder = machines.find(({ role }) => role === 'holder')?.machine;
    if (holder === undefined || snapshot.states.get(unit)?.get(holder)?.awaitsData) return [];
    return left.flatMap(({ machine, at = now, data }) => {
      if (data === undefined) return [];
      return { unit, machine, at, hostname: data.hostname ?? null, paths: data.paths };
    });
  });
  return { revision: snapshot.revision, entries };
}
