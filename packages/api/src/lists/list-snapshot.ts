import type { ControlContext } from '@muster/control/common/context';
import { viewCatchUpTimeoutMs } from '@muster/control/common/retry';
import { waitForView } from '@muster/control/common/wait-for-view';
import { tryOrNull } from '@muster/core';
import type { ClusterSnapshot, ClusterView } from '@muster/core';
import { longPollTimeoutMs } from '@muster/protocol';
import type { HttpExchange } from '../http/exchange.ts';
import { readRevisionQuery } from '../v1/read-request.ts';

/** Returns the snapshot for a list, after any wait for `afterRevision` or `newerThan`. */
export async function snapshotForRequest(
  { query, signal }: HttpExchange,
  { units, clock }: Pick<ControlContext, 'units' | 'clock'>,
): Promise<ClusterSnapshot> {
  const revision = readRevisionQuery(query, 'afterRevision');
  const known = readRevisionQuery(query, 'newerThan');
  const view = await units.cluster();
  if (known > 0)
    await waitForView(view, () => revisionOf(view) > known, longPollTimeoutMs, { clock, signal });
  return revision > 0 ? view.atLeast(revision, viewCatchUpTimeoutMs) : view.snapshot();
}

/** Returns the field `silentSince`, in ms since the epoch, during an outage of etcd. Else `{}`. */
export async function etcdOutageField(
  context: Pick<ControlContext, 'units'>,
): Promise<{ readonly silentSince?: number }> {
  const silentSince = (await context.units.cluster()).silentSince();
  return silentSince === null ? {} : { silentSince };
}

/** Returns Infinity if there is no snapshot, which ends the wait so that the error is reported. */
function revisionOf(view: ClusterView): number {
  return tryOrNull(() => view.snapshot().revision) ?? Infinity;
}
