import { isHolder } from '@muster/core/model/assignment';
import { restartCountersFor } from '@muster/core/model/restart-counters';
import { waitsForTurn } from '@muster/core/model/rolling-update';
import { isActive, isDown, processActivityOf } from '@muster/core/status/activity';
import {
  hasJobFinished,
  isFinishedOrSkipped,
  isRunning,
  upToDateState,
} from '../hosts/unit-status.ts';
import { isAddressUnpublished } from './copy-address.ts';
import type { Model } from './model.ts';

/**
 * Whether the machine reports the unit as down under its current assignment. A unit that is
 * starting does not count, because it may be a running oneshot.
 */
export function isDownOn(model: Model, name: string, machine: string): boolean {
  const state = upToDateState(model, name, machine);
  if (state === null || hasJobFinished(model, name, machine)) return false;
  // After a failed pull there is a problem, but the old container runs on.
  if (state.problem !== null) return !isActive(state);
  return isDown(state) || processActivityOf(state) === 'restarting';
}

/** Whether any copy of the unit counts as up for `MaxUnavailable=`. */
export function isUp(model: Model, name: string): boolean {
  const machines = [...(model.snapshot.states.get(name)?.keys() ?? [])];
  return machines.some(
    (id) =>
      isUpOn(model, name, id) && !hasToRestart(model, name, id) && !awaitsClients(model, name, id),
  );
}

/** Whether the unit drains its clients, and this copy's address is not published yet. */
function awaitsClients(model: Model, name: string, machine: string): boolean {
  const drains = model.specs.get(name)?.requirements.replacement.drainMs != null;
  return drains && isAddressUnpublished(model, name, machine);
}

/** Whether a user has changed the unit, so that this copy is about to be restarted. */
function hasToRestart({ snapshot }: Model, name: string, machine: string): boolean {
  const unit = snapshot.units.get(name);
  const stored = snapshot.assignments.get(name)?.get(machine);
  if (unit === undefined || stored === undefined || !isHolder(stored)) return false;
  if (stored.incarnation !== unit.createRevision) return true;
  if (waitsForTurn(unit, stored)) return false;
  return stored.hash !== unit.hash || stored.restarts < restartCountersFor(unit, machine).restarts;
}

/** Whether the copy runs or is down for a good reason, and its machine is not about to reboot. */
export function isUpOn(model: Model, name: string, machine: string): boolean {
  if (model.snapshot.maintenance.get(machine)?.task?.state === 'rebooting') return false;
  return isRunning(model, name, machine) || isFinishedOrSkipped(model, name, machine);
}
