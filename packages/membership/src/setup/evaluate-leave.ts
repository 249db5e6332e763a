import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Digest } from '@muster/core/model/bundle';

/** A server whose etcd member has started. `leave` ignores all others. */
interface ObservedServer {
  readonly machine: string;
  readonly hostname: string;
  readonly isVoter: boolean;
  readonly answers: boolean;
  /** The leader has yet to remove this server, which was forgotten or has left. */
  readonly isRemoved?: boolean;
}

export type LeaveVerdict =
  /** `free` means that the machine may leave, and `last` that the cluster ends with it. */
  | { readonly type: 'free' | 'last' }
  | { readonly type: 'refused' | 'risky'; readonly reason: string };

/**
 * Decides whether a server may leave.
 * @param otherMachines - the names of the other machines that are present
 */
export function evaluateLeave(
  machine: string,
  servers: readonly ObservedServer[],
  otherMachines: readonly string[],
): LeaveVerdict {
  const own = servers.find((server) => server.machine === machine);
  if (own?.isVoter !== true) return { type: 'free' };
  const others = servers.filter((server) => server !== own);
  const silent = others.find(({ answers }) => !answers);
  const voters = others.filter(({ isVoter }) => isVoter);
  // A learner is promoted if the number of remaining voters would otherwise be even.
  const futureVoters =
    voters.length % 2 === 0 ? others.filter((each) => each.isVoter || each.answers) : voters;
  const needed = futureVoters.length === 0 ? silent : futureVoters.find(({ answers }) => !answers);
  if (needed !== undefined && own.answers) {
    const reason = needed.isRemoved
      ? `server ${needed.hostname} is being removed, and still has its vote; try again in a minute`
      : `server ${needed.hostname} does not answer, so this one is needed; bring it back, or run "musterctl machine forget ${needed.machine}"`;
    return { type: 'refused', reason };
  }
  if (futureVoters.length === 0) {
    if (otherMachines.length === 0) return { type: 'last' };
    const names = otherMachines.slice(0, 3).join(', ') + (otherMachines.length > 3 ? ', …' : '');
    const reason = `this is the last server, and other machines need it (${names}); let them leave, or join another server first`;
    return { type: 'refused', reason };
  }
  // If this server's etcd is down, its departure does not reduce the number of usable votes.
  if (futureVoters.length !== 2 || !own.answers) return { type: 'free' };
  const names = futureVoters.map(({ hostname }) => hostname).join(' and ');
  const reason = `Only ${names} will have a vote. Both will be needed for any change until a third server joins.`;
  return { type: 'risky', reason };
}

export type BundleRecords = Pick<ClusterSnapshot, 'bundles' | 'bundleCopies' | 'bundleReplicas'>;

/**
 * Returns those bundles of a machine that are in use and that no other replica has. Copies on other
 * machines do not count, because a worker could claim to have any bundle.
 */
export function bundlesWithoutOtherCopy(
  { bundles, bundleCopies, bundleReplicas }: BundleRecords,
  machine: string,
  own: Iterable<Digest>,
): Digest[] {
  const others = (bundleReplicas?.machines ?? []).filter((id) => id !== machine);
  return [...own].filter(
    (digest) => bundles.has(digest) && !others.some((id) => bundleCopies.get(id)?.has(digest)),
  );
}
