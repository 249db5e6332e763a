import { serviceUrl } from '@muster/host/config/membership';
import type { RaftMember } from '@muster/registry/members/raft-members';
import type { Roster, Server } from '@muster/registry/members/roster';

export const maxVoters = 5;

export interface ObservedMember extends RaftMember {
  readonly answers: boolean;
  /** The member's machine is shutting down, or has permission to reboot or to maintain etcd. */
  readonly goesDown?: boolean;
  /** The member was added long ago and has never started. */
  readonly isOverdue: boolean;
}

type MemberStep =
  | { readonly type: 'publish'; readonly servers: readonly Server[] }
  | { readonly type: 'add'; readonly peerUrl: string }
  | { readonly type: 'promote' | 'remove'; readonly id: string; readonly peerUrl: string }
  /** `rest` means that all is done, and `wait` that a member has to start or respond first. */
  | { readonly type: 'wait' | 'rest' };

export function findEtcdMember<Member extends RaftMember>(
  { address }: Pick<Server, 'address'>,
  members: readonly Member[],
): Member | undefined {
  return members.find(({ peerUrl }) => peerUrl === serviceUrl(address, 'peers'));
}

type DesiredMembers = Pick<Roster, 'servers' | 'departures'>;

/**
 * Decides the next change on the way to 1, 3 or 5 voters and at most one learner. The list of
 * servers is written first, so that machines turn away from a member before it is removed.
 */
export function planMemberChange(
  roster: DesiredMembers,
  members: readonly ObservedMember[],
): MemberStep {
  const servers = currentServers(roster, members);
  if (JSON.stringify(servers) !== JSON.stringify(roster.servers))
    return { type: 'publish', servers };
  const change = (type: 'promote' | 'remove', member: RaftMember): MemberStep => {
    return { type, id: member.id, peerUrl: member.peerUrl };
  };
  const voters = members.filter(({ isLearner }) => !isLearner);
  const learner = members.find(({ isLearner }) => isLearner);
  const unwanted = members.filter((member) => isUnwanted(member, roster));
  // Removing a learner or an unresponsive voter never makes the quorum harder to reach.
  const harmless = unwanted.find((each) => each.isLearner || (!each.answers && voters.length > 1));
  if (harmless !== undefined) return change('remove', harmless);

  const [leaver] = unwanted;
  const waiting = servers.find(
    (each) => each.isReady && findEtcdMember(each, members) === undefined,
  );
  const staying = voters.length - unwanted.length;
  const needsVoter = staying % 2 === 0 || (waiting !== undefined && staying < maxVoters);
  let step: MemberStep = { type: leaver === undefined ? 'rest' : 'wait' };
  if (needsVoter && learner !== undefined && isReliable(learner)) step = change('promote', learner);
  else if (leaver !== undefined && staying > 0) step = change('remove', leaver);
  else if (learner === undefined && waiting !== undefined) {
    step = { type: 'add', peerUrl: serviceUrl(waiting.address, 'peers') };
  } else if (learner !== undefined && needsVoter) step = { type: 'wait' };
  return step.type === 'rest' || voters.every(isReliable) ? step : { type: 'wait' };
}

/**
 * Clears `isReady` of servers without an etcd member, so that they have to confirm it again. A new
 * leader does this first, because data that was restored by hand may list servers that are off or
 * distrust it. A learner for such a server would never start, and would block the others.
 * @returns the same array if nothing changes
 */
export function resetStaleServerReadiness(
  servers: readonly Server[],
  members: readonly RaftMember[],
): readonly Server[] {
  const waits = (server: Server): boolean =>
    server.isReady && findEtcdMember(server, members) === undefined;
  if (!servers.some(waits)) return servers;
  return servers.map((server) =>
    waits(server) ? { ...server, isReady: false, wasReady: true } : server,
  );
}

function isReliable({ answers, goesDown = false }: ObservedMember): boolean {
  return answers && !goesDown;
}

/** Whether the member has to be removed. A voter is removed only on request. */
function isUnwanted(member: ObservedMember, { servers, departures }: DesiredMembers): boolean {
  const server = servers.find((each) => findEtcdMember(each, [member]) !== undefined);
  if (server === undefined) return member.isLearner;
  const isAsked = departures.get(server.machine) === 'remove' || server.lostMember === member.id;
  return isAsked || (member.isLearner && member.isOverdue);
}

/** Returns the list of servers, updated to match etcd's current members. */
function currentServers(roster: DesiredMembers, members: readonly ObservedMember[]): Server[] {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const staying = voters.filter((member) => !isUnwanted(member, roster));
  const endpoints = staying.length > 0 ? staying : voters;
  return roster.servers.flatMap((server) => {
    const member = findEtcdMember(server, members);
    if (member === undefined && roster.departures.get(server.machine) === 'remove') return [];
    return {
      ...server,
      isReady: server.isReady && member?.isOverdue !== true,
      isEndpoint: member !== undefined && endpoints.includes(member),
      lostMember: server.lostMember === member?.id ? server.lostMember : null,
    };
  });
}

/** Returns the addresses of the servers that machines connect to. */
export function etcdEndpointAddresses(servers: readonly Server[]): string[] {
  return servers.filter(({ isEndpoint }) => isEndpoint).map(({ address }) => address);
}
