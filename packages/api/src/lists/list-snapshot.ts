import type { ControlContext } from '@muster/control/common/context';
import { viewCatchUpTimeoutMs } from '@muster/control/common/retry';
import { waitForView } from '@muster/control/common/wait-for-view';
import type { ClusterSnapshot, DisplayView } from '@muster/core/interfaces/cluster-view';
import type { Identity } from '@muster/core/model/access';
import { tryOrNull } from '@muster/core/runtime/errors';
import { longPollTimeoutMs } from '@muster/protocol/list-changes';
import type { HttpExchange } from '../http/exchange.ts';
import { readRevisionQuery } from '../v1/read-request.ts';

/**
 * Returns the snapshot for a list, after any wait for `afterRevision` or `newerThan`. It is only for
 * display, because it may come from a member of etcd that has no majority.
 */
export async function snapshotForRequest(
  { query, signal }: HttpExchange,
  { units, clock }: Pick<ControlContext, 'units' | 'clock'>,
): Promise<ClusterSnapshot> {
  const revision = readRevisionQuery(query, 'afterRevision');
  const known = readRevisionQuery(query, 'newerThan');
  const view = await units.clusterForDisplay();
  if (known > 0)
    await waitForView(view, () => revisionOf(view) > known, longPollTimeoutMs, { clock, signal });
  return revision > 0 ? view.atLeast(revision, viewCatchUpTimeoutMs) : view.snapshot();
}

/** Returns the field `silentSince`, in ms since the epoch, during an outage of etcd. Else `{}`. */
export async function etcdOutageField(
  context: Pick<ControlContext, 'units'>,
): Promise<{ readonly silentSince?: number }> {
  const silentSince = (await context.units.clusterForDisplay()).silentSince();
  return silentSince === null ? {} : { silentSince };
}

/** Returns the records of the certificates, only for display. Undefined if the cluster has no CA. */
export async function holdersForDisplay({
  units,
  access,
}: Pick<ControlContext, 'units' | 'access'>): Promise<readonly Identity[] | undefined> {
  if (access === undefined) return undefined;
  const { lastKnownHolders } = await units.clusterForDisplay();
  return lastKnownHolders ?? [...(await access.registry.follow()).holders().values()];
}

/** Returns Infinity if there is no snapshot, which ends the wait so that the error is reported. */
function revisionOf(view: DisplayView): number {
  return tryOrNull(() => view.snapshot().revision) ?? Infinity;
}
