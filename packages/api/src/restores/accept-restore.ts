import { shortList } from '@muster/core';
import { startsAfterAcceptance } from '@muster/core/recovery';
import type { AcceptRestoreRequest, RestoreAcceptedBody, RestoreBody } from '@muster/protocol';
import type { WriteContext } from '../http/context.ts';
import { HttpError } from '../http/http-error.ts';
import { retryWithSnapshot } from '../http/retry.ts';
import { renderRestore } from './render-restore.ts';

/**
 * Records that the operator accepts the restore, so that the leader ends the hold. Idempotent.
 * @throws {HttpError} 409 when it is refused, or when more would happen than the operator has seen
 */
export async function acceptRestore(
  writer: WriteContext,
  seen: AcceptRestoreRequest,
  refusal: string | null,
): Promise<RestoreAcceptedBody> {
  const { units, origin } = writer;
  const message = 'the restore is being changed by others, try again';
  return retryWithSnapshot(writer, message, async (snapshot) => {
    const { restore, revision } = snapshot;
    if (restore?.id !== seen.restore) throw stale('the cluster has another restore, or none');
    if (restore.hold !== 'held') return { revision };
    if (refusal !== null) throw new HttpError(409, 'not-now', refusal);
    assertNoWorse(renderRestore(snapshot, null), seen);
    const written = await units.writeRestore({ ...restore, hold: 'accepted', acceptedBy: origin });
    return written.type === 'written' ? { revision: written.revision } : null;
  });
}

/** Refuses if more machines are missing, or more units would start, than the operator has seen. */
function assertNoWorse(
  { missing, copies, hostnames }: RestoreBody,
  seen: AcceptRestoreRequest,
): void {
  const [lost, starting] = [new Set(seen.missing), new Set(seen.starting)];
  const gone = missing.filter((id) => !lost.has(id)).map((id) => hostnames[id] ?? id);
  if (gone.length > 0) throw stale(`more machines are missing by now: ${shortList(gone)}`);
  const more = copies.filter((copy) => startsAfterAcceptance(copy) && !starting.has(copy.unit));
  if (more.length > 0)
    throw stale(`more units would start by now: ${shortList(more.map(({ unit }) => unit))}`);
}

function stale(why: string): HttpError {
  return new HttpError(409, 'stale-plan', `the restore is not accepted, because ${why}`);
}
