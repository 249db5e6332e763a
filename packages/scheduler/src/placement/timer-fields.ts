import type { Assignment } from '@muster/core/model/assignment';
import { isUpgraded } from '@muster/core/model/releases';
import type { Unit } from '@muster/core/model/unit';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { canFailOver } from '../model/failover-timers.ts';
import type { Model } from '../model/model.ts';

type TimerFields = Pick<Assignment, 'catchUp' | 'needsLease'>;

/** Returns the fields that only the assignment of a launched timer has. */
export function timerFieldsFor(
  model: Model,
  unit: Unit,
  { role, hash, desiredState }: Pick<Assignment, 'role' | 'hash' | 'desiredState'>,
  stored: Assignment | undefined,
): TimerFields {
  const { snapshot } = model;
  if (!unit.name.endsWith('.timer') || !isUpgraded(snapshot)) return {};
  if (role === 'released') return fieldsOf(stored?.catchUp, stored?.needsLease === true);
  const { isGlobal, timerDefaults } = unitFactsIn(snapshot, unit.name, hash);
  if (desiredState !== 'launched' || isGlobal) return {};
  const { catchUp, mayNeedLease } = timerDefaults;
  // A machine that is away without units leaves no record, and may return at any time.
  const hasOtherMachine = hasSeveralMachines(model) || stored?.needsLease === true;
  return fieldsOf(
    catchUp === null ? undefined : { since: Math.floor(wantedSince(snapshot, unit)), ...catchUp },
    mayNeedLease && hasOtherMachine && canFailOver(model, unit.name),
  );
}

/** A move with data stops and starts the timer as a user would, but its runs are still wanted. */
function wantedSince({ dataOperations }: Model['snapshot'], { name, origin }: Unit): number {
  const { at = 0 } = origin;
  const move = dataOperations
    .values()
    .find(
      ({ kind, launched, endedAt = Infinity }) =>
        kind === 'move' && endedAt >= at && launched.includes(name),
    );
  return Math.min(at, move?.origin.at ?? at);
}

function fieldsOf(catchUp: Assignment['catchUp'], needsLease: boolean): TimerFields {
  return { ...(catchUp && { catchUp }), ...(needsLease && { needsLease }) };
}

export function hasSeveralMachines({ hosts, absent }: Pick<Model, 'hosts' | 'absent'>): boolean {
  return hosts.size + absent.size > 1;
}
