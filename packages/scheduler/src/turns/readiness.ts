import type { Assignment } from '@muster/core/model/assignment';
import { processActivityOf } from '@muster/core/status/activity';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import {
  hasFailedOn,
  isFinishedOrSkipped,
  isRunning,
  upToDateState,
} from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { isDownOn, isUpOn } from '../model/is-up.ts';
import { isStartingOn } from './turn-context.ts';
import { isSchedulable } from '../hosts/host.ts';

/**
 * Whether a copy can be restarted for a new credential value:
 * - `away`: no agent runs on its machine.
 * - `changing`: its machine has not carried out the assignment, or may reboot.
 * - `idle`: it is not running, and gets the values at its next start.
 * - `working`: it is a running oneshot, which is not interrupted.
 * - `troubled`: it hangs while starting, is unhealthy or flaps, perhaps due to the old value.
 */
export type CredentialTurnReadiness = 'away' | 'changing' | 'idle' | 'working' | 'troubled' | 'up';

export function restartReadinessOf(
  model: Model,
  { unit, machine }: Assignment,
): CredentialTurnReadiness {
  if (!isSchedulable(model.hosts.get(machine))) return 'away';
  const state = upToDateState(model, unit, machine);
  if (state === null) return 'changing';
  if (isDownOn(model, unit, machine) || isFinishedOrSkipped(model, unit, machine)) return 'idle';
  // A copy can serve despite a problem, as after a failed pull. It then counts as up.
  if (isRunning(model, unit, machine) && state.flapping === undefined)
    return isUpOn(model, unit, machine) ? 'up' : 'changing';
  if (isStartingOn(model, unit, machine) || hasFailedOn(model, unit, machine)) return 'troubled';
  return processActivityOf(state) === 'starting' ? 'working' : 'changing';
}

export function allowsDowntime(unit: UnitSpec | undefined): boolean {
  return unit?.requirements.availability.maxUnavailable.amount !== 0;
}
