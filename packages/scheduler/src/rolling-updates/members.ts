import { hasCurrentCounters } from '@muster/core/model/restart-counters';
import { isSchedulable } from '../hosts/host.ts';
import type { Model } from '../model/model.ts';
import type { ChangeMember } from '../model/workload.ts';

/** Whether the assignment matches the unit's record, so that the copy's state is meaningful. */
export function isAssignmentCurrent({ unit, copy }: ChangeMember): boolean {
  return (
    copy.hash === unit.hash &&
    copy.desiredState === unit.desiredState &&
    copy.incarnation === unit.createRevision &&
    hasCurrentCounters(unit, copy)
  );
}

export function hasRunningAgent({ hosts }: Pick<Model, 'hosts'>, machine: string): boolean {
  return isSchedulable(hosts.get(machine));
}
