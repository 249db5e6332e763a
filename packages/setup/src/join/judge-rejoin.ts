import type { Revision } from '@muster/core';
import type { RestoreMark } from '@muster/core/recovery';
import { newerDataProblem } from '@muster/servers';

/** What is known when a machine is to follow a store of its cluster that it does not trust. */
export interface Rejoin {
  /** The server that the operator has named, and the state of its store. */
  readonly server: string;
  readonly restore: RestoreMark | null;
  readonly revision: Revision;
  readonly own: {
    /** The restore that has made the store which this machine trusts. */
    readonly restore: RestoreMark | null;
    /** The highest revision that this machine has acted on. */
    readonly revision: Revision;
    readonly isStoreWorking: boolean;
  };
}

type RejoinVerdict =
  { readonly type: 'free' } | { readonly type: 'ask' | 'refused'; readonly reason: string };

/** Decides whether the machine gives up its own store. Pure. */
export function judgeRejoin(rejoin: Rejoin): RejoinVerdict {
  const { server, restore, own } = rejoin;
  // Whether muster has restored the server's store later than the store of this machine.
  const isRestored = restore !== null && restore.firstRevision > (own.restore?.firstRevision ?? 0);
  if (own.revision > (isRestored ? restore.firstRevision : rejoin.revision))
    return { type: 'refused', reason: newerDataProblem(server) };
  if (own.isStoreWorking) return { type: 'ask', reason: twoClusters(server) };
  if (isRestored) return { type: 'free' };
  const reason = `${server} has other data than this machine knows: it was restored by hand, or is left over from before a restore.`;
  return { type: 'ask', reason };
}

export function twoClusters(server: string): string {
  return `The cluster exists twice, and this machine works in the one without ${server}. Changes that were made only there are given up.`;
}
