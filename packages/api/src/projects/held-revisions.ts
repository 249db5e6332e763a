import type { Origin, UnitRegistry } from '@muster/core';
import {
  isRestorePending,
  previewRestoreAcceptance,
  RestoreHeldError,
  startsAfterAcceptance,
} from '@muster/core/recovery';
import type { ProjectRequest } from '@muster/protocol';
import { destroyUnits } from '../units/destroy-units.ts';
import type { RevisionDraft } from './draft.ts';

/** Whether a request is allowed during the hold after a restore: only a manual undo or destroy. */
export function isAllowedDuringHold({ undo, destroy, sync }: ProjectRequest): boolean {
  return sync === undefined && (undo !== undefined || destroy === true);
}

/**
 * Destroys a revision's dropped units directly, because a rollout destroys last, and the end of the
 * hold would start them first. If this is interrupted, the preview shows that they start.
 */
export async function destroyDuringHold(
  { units, origin }: { readonly units: UnitRegistry; readonly origin: Origin },
  { snapshot, request, destroyed, predecessors }: RevisionDraft,
): Promise<void> {
  if (!isRestorePending(snapshot.restore) || destroyed.length === 0) return;
  const { copies } = previewRestoreAcceptance(snapshot);
  // Leave running units to the rollout, and those whose record a renamed unit still needs.
  const waiting = new Set(
    copies.filter((copy) => !startsAfterAcceptance(copy)).map(({ unit }) => unit),
  );
  const starting = new Set(copies.filter(startsAfterAcceptance).map(({ unit }) => unit));
  const names = destroyed.filter(
    (name) =>
      request.destroy === true ||
      (starting.has(name) && !waiting.has(name) && !predecessors.has(name)),
  );
  await destroyUnits(units, names, origin).catch((error: unknown) => {
    // The restore was accepted meanwhile. The revision is stored, so the leader destroys the units.
    if (!(error instanceof RestoreHeldError)) throw error;
  });
}
