import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { parseRequirements } from '@muster/core/options/requirements';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import { allocate, deallocate } from './host-resources.ts';
import type { HostResources, ResourceConsumer } from './host-resources.ts';

/**
 * Reads the resources that a unit uses with this version of its file. Null if they are unknown.
 * @param text - undefined if that version is no longer stored
 */
export function readResourceConsumer(
  name: string,
  text: string | undefined,
): ResourceConsumer | null {
  if (text === undefined) return null;
  // Fast path: most units reserve nothing, and their files need not be parsed.
  if (!/^(?:Memory|CPU|Disk|Tasks|Allowed|Ports|Listen)\w*=/m.test(text))
    return { name, requirements: { resources: null } };
  const file = tryParseUnitFile(text);
  return file && { name, requirements: parseRequirements(file, name).requirements };
}

/**
 * Records what a unit uses with older versions of its unit file. After a change of the file, the
 * machine keeps the old version until its agent has applied the new one. For a destroyed unit,
 * nothing else is recorded.
 */
export function allocateForOldUnitFiles(
  hostResources: HostResources,
  { units, files, assignments, states }: ClusterSnapshot,
  { unit, machine }: { readonly unit: string; readonly machine: string },
): void {
  const current = units.get(unit)?.hash;
  const update = (reason: 'assigned' | 'running', hash?: string, excerpt?: string): void => {
    const isOther = hash !== undefined && hash !== current;
    const user = isOther ? readResourceConsumer(unit, files.get(hash) ?? excerpt) : null;
    if (user === null) deallocate(hostResources, reason, unit);
    else allocate(hostResources, reason, user);
  };
  update('assigned', assignments.get(unit)?.get(machine)?.hash);
  const state = states.get(unit)?.get(machine);
  update('running', state?.hash, state?.kept?.excerpt);
}
