import { isHolder } from '@muster/core';
import type { ClusterSnapshot } from '@muster/core';
import { markTerminated, markTerminating, addUnit, removeUnit } from './host.ts';
import type { UnitSpec } from './unit-spec.ts';
import type { Host } from './host.ts';
import { allocatePreviousContent } from './previous-content.ts';

/**
 * Updates a host from the snapshot for one unit: whether the unit is placed there, whether it is
 * still terminating there, and which resources it uses.
 * @param unit - undefined if the unit does not exist or its file cannot be read
 */
export function updateHostContents(
  host: Host,
  snapshot: ClusterSnapshot,
  { name, unit }: { readonly name: string; readonly unit: UnitSpec | undefined },
): void {
  const assignment = snapshot.assignments.get(name)?.get(host.id);
  const isKnown = assignment !== undefined || snapshot.states.get(name)?.has(host.id) === true;
  const holds = assignment !== undefined && isHolder(assignment) && unit !== undefined;
  if (holds) addUnit(host, unit);
  else removeUnit(host, name);
  if (isKnown && !holds) markTerminating(host, name, unit ?? null);
  else markTerminated(host, name);
  allocatePreviousContent(host.hostResources, snapshot, { unit: name, machine: host.id });
  host.index.resourcesChanged(host);
}

/** Whether the machine was assigned, or runs, an outdated version of the unit file. */
export function hasOtherContent(
  { units, assignments, states }: ClusterSnapshot,
  name: string,
  machine: string,
): boolean {
  const current = units.get(name)?.hash;
  return [assignments, states].some((records) => {
    const hash = records.get(name)?.get(machine)?.hash;
    return hash !== undefined && hash !== current;
  });
}
