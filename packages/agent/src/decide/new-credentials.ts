import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { LoadedUnit } from '@muster/core/interfaces/systemd';
import type { Assignment } from '@muster/core/model/assignment';

type CredentialRevisions = Pick<UnitCheckpoint, 'credentialRevision' | 'providedRevision'>;

/**
 * Returns whether a unit has to be restarted for new credentials. A job that has finished, or that
 * its timer has started, gets them at its next run.
 */
export function needsNewCredentials(
  { credentialRevision: wanted = 0, desiredState }: Assignment,
  { credentialRevision = 0, providedRevision }: CredentialRevisions,
  loaded: LoadedUnit | null,
): boolean {
  if (wanted <= credentialRevision || wanted === providedRevision) return false;
  const state = loaded?.activeState ?? 'inactive';
  if (desiredState === 'launched') return state !== 'inactive';
  return (state === 'active' || state === 'reloading') && loaded?.job !== 'stop';
}

/** Returns the two credential revisions as checkpoint fields, omitting those that are 0. */
export function credentialCheckpointFields(
  credentialRevision = 0,
  providedRevision = 0,
): CredentialRevisions {
  return {
    ...(credentialRevision === 0 ? {} : { credentialRevision }),
    ...(providedRevision === 0 ? {} : { providedRevision }),
  };
}
