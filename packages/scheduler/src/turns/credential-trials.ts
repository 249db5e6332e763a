import type { Assignment } from '@muster/core/model/assignment';
import type { Credential } from '@muster/core/model/credential';
import { processActivityOf } from '@muster/core/status/activity';
import { hasFailedOn, isRunning, upToDateState } from '../hosts/unit-status.ts';
import { credentialsOf, newerCredentials } from '../model/credential-index.ts';
import type { Model } from '../model/model.ts';
import { failedMoveBlocker } from './turn-context.ts';
import { requirementsOf } from '../rolling-updates/faults.ts';

/** The decision whether a credential's new value is kept or rolled back. */
export interface CredentialVerdict {
  readonly credential: Credential;
  /** Why the previous value is restored. Absent if the new one is kept. */
  readonly rollback?: string;
}

/** A failure after this time, as after a restore or a long absence, is not blamed on the value. */
const trialMs = 3_600_000;

/**
 * Decides whether new credential values are kept. The first copy that passes its health check with
 * a value confirms it. If a copy fails before that, the previous value is restored.
 * @param now - in ms since the epoch
 */
export function decideCredentialTrials(model: Model, now: number): CredentialVerdict[] {
  return [...model.snapshot.credentials.values()].flatMap((credential) => {
    if (credential.isOnTrial !== true) return [];
    const checked = checkedCopies(model, credential.name);
    const hasTried = (copy: Assignment): boolean =>
      !newerCredentials(model, copy).includes(credential.name);
    const hasPassed = checked
      .filter(hasTried)
      .some(
        ({ unit, machine }) =>
          upToDateState(model, unit, machine) && isRunning(model, unit, machine),
      );
    const isOver = Math.abs(now - (credential.origin.at ?? 0)) > trialMs;
    if (hasPassed || isOver || checked.length === 0) return { credential };
    // A failed successor is withdrawn, so only the record of its move shows the failure.
    const failed = checked
      .filter((copy) => !requirementsOf(model, copy).replacement.refusesRollback)
      .find(
        (copy) =>
          (hasTried(copy) && hasFailed(model, copy)) || failedMoveBlocker(model, [copy.unit]),
      );
    return failed ? { credential, rollback: `${failed.unit} has failed with the new value` } : [];
  });
}

function checkedCopies(model: Model, credential: string): Assignment[] {
  return [...model.credentials.usersOf(credential)]
    .sort()
    .flatMap((unit) => [...(model.snapshot.assignments.get(unit)?.values() ?? [])])
    .filter((copy) => copy.desiredState === 'launched' && copy.role !== 'released')
    .filter((copy) => credentialsOf(model, copy).includes(credential))
    .filter((copy) => requirementsOf(model, copy).check !== null);
}

/** Counts even a single crash as a failure, as `musterctl credential set` does. */
function hasFailed(model: Model, { unit, machine }: Assignment): boolean {
  const state = upToDateState(model, unit, machine);
  return (
    state !== null &&
    (processActivityOf(state) === 'restarting' || hasFailedOn(model, unit, machine))
  );
}
