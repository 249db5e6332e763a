import type { Clock, ClusterSnapshot, ClusterView, UnitRegistry } from '@muster/core';
import { changeHoldMs } from '@muster/protocol';
import type { Exchange } from '../http/exchange.ts';
import { catchUpMs } from '../http/retry.ts';
import { readRevisionQuery } from '../v1/read-request.ts';

/** Returns the snapshot that the query of a list asks for. */
export async function snapshotFor(
  { query, signal }: Exchange,
  { units, clock }: { readonly units: UnitRegistry; readonly clock: Clock },
): Promise<ClusterSnapshot> {
  const revision = readRevisionQuery(query, 'afterRevision');
  const known = readRevisionQuery(query, 'newerThan');
  const view = await units.cluster();
  if (known > 0) await untilNewer(view, known, { clock, signal });
  return revision > 0 ? view.atLeast(revision, catchUpMs) : view.snapshot();
}

/** Returns the field `silentSince`, in ms since the epoch, or nothing while the store answers. */
export async function silenceOf({
  units,
}: {
  readonly units: UnitRegistry;
}): Promise<{ readonly silentSince?: number }> {
  const silentSince = (await units.cluster()).silentSince();
  return silentSince === null ? {} : { silentSince };
}

/** Resolves after a change, after `changeHoldMs`, or when the client disconnects. */
async function untilNewer(
  view: ClusterView,
  known: number,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<void> {
  const over = new AbortController();
  const stop = (): void => over.abort();
  const look = (): void => {
    if (revisionOf(view) > known) stop();
  };
  const unsubscribe = view.onChange(look);
  signal.addEventListener('abort', stop, { once: true });
  if (signal.aborted) stop();
  look();
  await clock.sleep(changeHoldMs, over.signal);
  unsubscribe();
  signal.removeEventListener('abort', stop);
}

/** Infinity ends the wait if there is no snapshot. The answer then says why. */
function revisionOf(view: ClusterView): number {
  try {
    return view.snapshot().revision;
  } catch {
    return Infinity;
  }
}
