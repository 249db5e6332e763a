import type { Revision } from '@muster/core/model/unit';
import type { RestoreIdentity } from '@muster/core/recovery/notice';
import { staleServerDataMessage } from '@muster/servers/members/machine-hooks';

/** The facts that decide whether a machine may switch to another store of its cluster. */
export interface RejoinDecisionInput {
  /** The server that the operator has named, and the state of its store. */
  readonly server: string;
  readonly restore: RestoreIdentity | null;
  readonly revision: Revision;
  readonly own: {
    /** The restore that created the store which this machine currently trusts. */
    readonly restore: RestoreIdentity | null;
    /** The highest revision that this machine has acted on. */
    readonly revision: Revision;
    readonly isStoreWorking: boolean;
  };
}

type RejoinVerdict =
  { readonly type: 'free' } | { readonly type: 'ask' | 'refused'; readonly reason: string };

/** Decides whether the machine may switch to the other store, or has to ask the operator first. */
export function evaluateRejoin(rejoin: RejoinDecisionInput): RejoinVerdict {
  const { server, restore, own } = rejoin;
  // Whether muster has restored the server's store later than the store of this machine.
  const isRestored = restore !== null && restore.firstRevision > (own.restore?.firstRevision ?? 0);
  if (own.revision > (isRestored ? restore.firstRevision : rejoin.revision))
    return { type: 'refused', reason: staleServerDataMessage(server) };
  if (own.isStoreWorking) return { type: 'ask', reason: splitClusterWarning(server) };
  if (isRestored) return { type: 'free' };
  const reason = `${server} has other data than this machine knows: it was restored by hand, or is left over from before a restore.`;
  return { type: 'ask', reason };
}

export function splitClusterWarning(server: string): string {
  return `The cluster exists twice, and this machine works in the one without ${server}. Changes that were made only there are given up.`;
}
