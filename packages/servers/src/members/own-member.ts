import { isOwnAddress } from '@muster/host/config/own-address';
import type { Roster } from '@muster/registry/members/roster';
import { LocalEtcd } from './local-etcd.ts';
import type { MemberContext } from './member-context.ts';
import { findEtcdMember } from './plan-members.ts';

/**
 * Takes the next step by which this server becomes a member of etcd: it tells the leader that it is
 * ready, and starts etcd when the leader has added it.
 * @returns false if it has to be called again soon
 */
export async function reconcileOwnEtcdMember(
  { admin, membership: { machine }, state, log }: MemberContext,
  roster: Roster,
): Promise<boolean> {
  const etcd = new LocalEtcd(state);
  const own = roster.servers.find((server) => server.machine === machine);
  if (own === undefined) return true;
  // Do nothing on a cloned machine, which would report its missing data as the original's loss.
  if (!(await isOwnAddress(own.address))) return false;
  const members = await admin.members.list();
  const member = findEtcdMember(own, members);
  const token = await etcd.token();
  if (member?.clientUrl === null) {
    if (token !== member.id) {
      const peers = members.filter((other) => other !== member).map(({ peerUrl }) => peerUrl);
      await etcd.setAside();
      const config = { name: machine, address: own.address, peers, token: member.id };
      await etcd.configure({ ...config, ...quotaOf(roster), isLarge: roster.isLarge });
      log.info({ peers }, 'this server is a new member of etcd, and copies the data');
    }
    await etcd.start();
    return false;
  }
  // A member that has run before must not start again without its data, or it could vote twice.
  const lostMember = member !== undefined && (token === null || !etcd.hasData()) ? member.id : null;
  if (!own.isReady || own.lostMember !== lostMember) {
    // Report this server as ready. It goes last, so it blocks no other if its etcd cannot start.
    const others = roster.servers.filter((server) => server !== own);
    await admin.roster.writeServers(roster, [...others, { ...own, isReady: true, lostMember }]);
    return false;
  }
  return member !== undefined && lostMember === null;
}

/** A new member gets the largest quota, because one full member stops all writes to etcd. */
function quotaOf({ health }: Roster): { quotaBytes?: number } {
  const quotas = [...health.values()].flatMap(({ member }) => member?.quotaBytes ?? []);
  return quotas.length === 0 ? {} : { quotaBytes: Math.max(...quotas) };
}
