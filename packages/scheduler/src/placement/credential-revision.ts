import type { Assignment, Revision } from '@muster/core';
import { latestCredentialRevision } from '../model/credential-index.ts';
import type { Model } from '../model/model.ts';
import { textNeedsRestart } from '../model/rolling-units.ts';

type Next = Omit<Assignment, 'modRevision'>;

/**
 * Returns the `credentialRevision` of a new assignment. A copy keeps its old one until its turn,
 * unless it is started anyway: then it gets the latest, which saves a second restart.
 */
export function credentialRevisionFor(
  model: Model,
  next: Next,
  { stored, hasTurn }: { readonly stored: Assignment | undefined; readonly hasTurn: boolean },
): Revision {
  const kept = stored?.credentialRevision ?? 0;
  const latest = latestCredentialRevision(model, next);
  if (latest <= kept || next.role === 'released') return kept;
  return hasTurn || stored === undefined || startsAnew(model, stored, next) ? latest : kept;
}

function startsAnew({ snapshot: { files } }: Model, stored: Assignment, next: Next): boolean {
  if (stored.incarnation !== next.incarnation) return true;
  if (next.desiredState !== 'launched') return false;
  if (stored.desiredState !== 'launched' || stored.restarts < next.restarts) return true;
  if (stored.hash === next.hash) return false;
  const [before, after] = [files.get(stored.hash), files.get(next.hash)];
  return before !== undefined && after !== undefined && textNeedsRestart(before, after);
}
