import type { ClusterSnapshot } from '@muster/core';
import type { Digest } from '@muster/core/files';

/** A server as `leave` sees it. Only those count whose etcd has started. */
export interface SeenServer {
  readonly machine: string;
  readonly hostname: string;
  readonly isVoter: boolean;
  readonly answers: boolean;
}

export type LeaveVerdict =
  /** `last`: the cluster ends with this machine. */
  | { readonly type: 'free' | 'last' }
  | { readonly type: 'refused' | 'risky'; readonly reason: string };

/**
 * Decides whether a server may leave.
 * @param otherMachines - the names of the other machines that are present
 */
export function judgeLeave(
  machine: string,
  servers: readonly SeenServer[],
  otherMachines: readonly string[],
): LeaveVerdict {
  const own = servers.find((server) => server.machine === machine);
  if (own?.isVoter !== true) return { type: 'free' };
  const others = servers.filter((server) => server !== own);
  const silent = others.find(({ answers }) => !answers);
  const voters = others.filter(({ isVoter }) => isVoter);
  // A learner gets the vote if the number would be even without it.
  const heirs =
    voters.length % 2 === 0 ? others.filter((each) => each.isVoter || each.answers) : voters;
  const needed = heirs.length === 0 ? silent : heirs.find(({ answers }) => !answers);
  if (needed !== undefined && own.answers) {
    const reason = `server ${needed.hostname} does not answer, so this one is needed; bring it back, or run "musterctl machine forget ${needed.machine}"`;
    return { type: 'refused', reason };
  }
  if (heirs.length === 0) {
    if (otherMachines.length === 0) return { type: 'last' };
    const names = otherMachines.slice(0, 3).join(', ') + (otherMachines.length > 3 ? ', …' : '');
    const reason = `this is the last server, and other machines need it (${names}); let them leave, or join another server first`;
    return { type: 'refused', reason };
  }
  // A server whose etcd is down takes no vote away that could be used.
  if (heirs.length !== 2 || !own.answers) return { type: 'free' };
  const names = heirs.map(({ hostname }) => hostname).join(' and ');
  const reason = `Only ${names} will have a vote. Both will be needed for any change until a third server joins.`;
  return { type: 'risky', reason };
}

/**
 * Returns those of a machine's trees that have a record, and that no other keeper has. The copies of
 * other machines do not count, because a worker can claim any.
 */
export function onlyCopies(
  { trees, treeCopies, keepers }: Pick<ClusterSnapshot, 'trees' | 'treeCopies' | 'keepers'>,
  machine: string,
  own: Iterable<Digest>,
): Digest[] {
  const others = (keepers?.machines ?? []).filter((id) => id !== machine);
  return [...own].filter(
    (digest) => trees.has(digest) && !others.some((id) => treeCopies.get(id)?.has(digest)),
  );
}
