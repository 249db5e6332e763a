import { packetSizeHint } from '../text/packet-size.ts';
import type { ServerHealth } from './server-health.ts';

/** The servers, their health reports and etcd's members, as one musterd has just observed them. */
export interface ServerSurvey {
  /** The servers, sorted by name. */
  readonly servers: readonly SurveyedServer[];
}

/** A server, or a member of an etcd that the operator runs. */
export interface SurveyedServer {
  /** The machine id. Null for an etcd member whose server is unknown, or that has no server. */
  readonly machine: string | null;
  /** The host name of the server, or else the name or the address of the member. */
  readonly name: string;
  readonly address: string;
  /** Null if the server has no etcd member, because enough others have one or it is still new. */
  readonly member: SurveyedEtcdMember | null;
  /** Null if the server's musterd does not run, or cannot write to etcd. */
  readonly health: ServerHealth | null;
  /** A planned reason why the server may be unresponsive. Reboots are recorded elsewhere. */
  readonly busy?: (typeof serverBusyReasons)[number];
  /** The server has answered that the certificate of the asking server is revoked. */
  readonly refusesThisServer?: true;
}

export const serverBusyReasons = ['joining', 'leaving', 'maintenance'] as const;

export interface SurveyedEtcdMember {
  /** The member id in hex, as in etcdctl. Null if no member has listed it since musterd started. */
  readonly id: string | null;
  readonly isLearner: boolean;
  /** The member responded to the latest probe, whether or not it has an etcd leader. */
  readonly answers: boolean;
  readonly hasLeader: boolean;
  /** The version and the size are null if the member does not respond, or withholds them. */
  readonly version: string | null;
  readonly databaseBytes: number | null;
}

/** The counts that show how close etcd is to losing its quorum. */
export interface QuorumStatus {
  readonly voters: number;
  /** The number of voting members that are not down. */
  readonly answering: number;
  readonly hasLeader: boolean;
}

export const lostAddressRemedy = 'Give it that address again, or run there: musterctl set-address';

export const noMajorityEffects =
  'On the machines that are up, units and proxies keep running, except units with OnPartition=stop.';

export const noMajoritySteps = [
  'Bring back most of the servers, or the network to them. That loses nothing, and the cluster goes on by itself.',
  packetSizeHint,
  'Only if they are lost for good, make sure that they are off. Recovering removes them, and loses changes that only they had. Run on one that is left: musterctl recover',
];

export const noMajorityRemedy = noMajoritySteps.join('\n');

/** Explains the outage that a forgotten server sees. Returns null on any other server. */
export function forgottenServerProblem({ servers }: ServerSurvey) {
  const other = servers.find(({ refusesThisServer }) => refusesThisServer)?.name;
  if (other === undefined) return null;
  return {
    title: 'This server is no longer part of the cluster',
    why: `${other} answers that it was removed, or that its certificate was revoked.`,
    remedy: `Run on ${other} to see the cluster: musterctl status\nTo add this machine again, run on ${other}: musterctl token create server`,
  };
}

export const stoppedMemberRemedy = 'Read its log there: journalctl -u muster-etcd';

/** Whether the server runs and has its address, but not even its own musterd reaches its etcd. */
export function isLocalEtcdStopped({ member, health }: SurveyedServer): boolean {
  return member?.answers === false && health?.member === null && health.lacksAddress !== true;
}

/** Whether an etcd member is unresponsive, or is cut off from the leader that others have. */
export function isMemberDownOrCutOff(
  member: SurveyedEtcdMember,
  servers: readonly SurveyedServer[],
): boolean {
  return !member.answers || (!member.hasLeader && hasLeader(servers));
}

function hasLeader(servers: readonly SurveyedServer[]): boolean {
  return servers.some(({ member }) => member?.hasLeader === true);
}

export function quorumStatusOf({ servers }: ServerSurvey): QuorumStatus {
  const voters = servers.flatMap(({ member }) => (member?.isLearner === false ? member : []));
  const answering = voters.filter((member) => !isMemberDownOrCutOff(member, servers)).length;
  return { voters: voters.length, answering, hasLeader: hasLeader(servers) };
}

/** Returns how many more voting members may fail. It is negative if the quorum is lost. */
export function tolerableVoterFailures({ voters, answering }: QuorumStatus): number {
  return answering - (Math.floor(voters / 2) + 1);
}

export function lacksMajority(votes: QuorumStatus): boolean {
  return !votes.hasLeader && tolerableVoterFailures(votes) < 0;
}

/** Returns for example `3 servers vote, 2 answer, no more may fail`. */
export function describeQuorum(votes: QuorumStatus): string {
  const { voters, answering } = votes;
  const vote = voters === 1 ? '1 server votes' : `${voters} servers vote`;
  const answer = answering > 1 ? `${answering} answer` : `${answering || 'none'} answers`;
  return `${vote}, ${answer}, ${verdict(votes)}`;
}

function verdict(votes: QuorumStatus): string {
  const spare = tolerableVoterFailures(votes);
  if (votes.answering === 0) return 'etcd is down or out of reach';
  if (lacksMajority(votes)) return 'etcd has no majority';
  if (spare < 0) return 'the others may only be out of reach';
  if (!votes.hasLeader) return 'but etcd has no leader';
  const more = votes.answering < votes.voters;
  if (spare === 0) return more ? 'no more may fail' : 'none may fail';
  return `${spare}${more ? ' more' : ''} may fail`;
}

export const compactionRemedy =
  "Give musterd's user of etcd the role root. Or start etcd with --auto-compaction-retention=1h, and set etcd.compact to off.";
