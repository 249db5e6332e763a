import type { LocalEtcdReport } from '@muster/core/recovery/notice';
import { serverInMaintenance } from '@muster/core/recovery/server-health';
import type { ServerHealth } from '@muster/core/recovery/server-health';
import type {
  SurveyedEtcdMember,
  SurveyedServer,
  ServerSurvey,
} from '@muster/core/recovery/servers';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { PolledEtcdMember } from '@muster/registry/members/member-survey';
import type { Roster } from '@muster/registry/members/roster';

type DirectReport = Pick<LocalEtcdReport, 'health' | 'isCallerRevoked'>;

/** Requests that go directly to other servers when etcd cannot be used. They never reject. */
export interface DirectServerRequests {
  /** Fetches the report of the musterd at each address. It is null if that does not respond. */
  reports(addresses: readonly string[]): Promise<ReadonlyMap<string, DirectReport | null>>;
  /** Returns the version of a running etcd, even one without a quorum. Null if none is running. */
  fetchEtcdVersion(address: string): Promise<string | null>;
}

interface SurveyAdmin {
  readonly survey: Pick<EtcdAdmin['survey'], 'ask'>;
  readonly roster: Pick<EtcdAdmin['roster'], 'read' | 'lastRead'>;
}

export interface ServerSurveySources {
  readonly admin: SurveyAdmin;
  /** The addresses of the voters, as this machine has stored them. */
  readonly knownVoters: () => readonly string[];
  readonly own: () => ServerHealth | null;
  /** Null on a worker, whose certificate does not permit direct requests to servers. */
  readonly direct: DirectServerRequests | null;
}

type Member = Omit<PolledEtcdMember, 'id'> & Pick<SurveyedEtcdMember, 'id'>;

/** Lists the members of an etcd that the operator runs. @throws {StoreUnavailableError} */
export async function surveyExternalEtcd(admin: SurveyAdmin): Promise<ServerSurvey> {
  const members = await admin.survey.ask();
  if (members.length === 0) {
    throw new StoreUnavailableError(
      'no member of etcd answers; check that most of them run and reach each other',
    );
  }
  return sorted(members.map((member) => withoutServer(member, member.name || member.host)));
}

/**
 * Lists the servers of a cluster whose etcd muster runs. Without a quorum it uses the last list of
 * servers that was read, or after a boot the addresses on disk.
 * @throws {StoreUnavailableError} only if etcd denies this machine access
 */
export async function surveyManagedServers(sources: ServerSurveySources): Promise<ServerSurvey> {
  const { admin, knownVoters, own, direct } = sources;
  const { asked, hasLeader, current } = await readMembersAndRoster(admin);
  const roster = current ?? admin.roster.lastRead;
  const listed = asked.length > 0 ? asked : knownVoters().map(unlistedVoter);
  const isWritable = current !== null && !asked.some(({ hasQuotaAlarm }) => hasQuotaAlarm);
  const hosts = listed.map(({ host }) => host);
  const addresses = new Set([...hosts, ...(roster?.servers ?? []).map(({ address }) => address)]);
  const [members, answers] = await Promise.all([
    hasLeader || direct === null ? listed : probePeerPorts(listed, direct),
    isWritable || direct === null ? null : direct.reports([...addresses]),
  ]);
  const reports =
    answers === null
      ? (current?.health.values() ?? [])
      : [...answers.values()].flatMap((answer) => answer?.health ?? []);
  const ownReport = own();
  const servers = join(roster, members, [...(ownReport === null ? [] : [ownReport]), ...reports]);
  return sorted(
    servers.map((server) =>
      answers?.get(server.address)?.isCallerRevoked === true
        ? { ...server, refusesThisServer: true }
        : server,
    ),
  );
}

/**
 * Reads both again if they disagree. A dead server can be removed during the wait for its answer,
 * and would then look like an unknown member, which `setup` counts as a server.
 */
async function readMembersAndRoster(admin: SurveyAdmin) {
  const read = async () => {
    const asked = await admin.survey.ask();
    const hasLeader = asked.some((member) => member.hasLeader);
    const current = hasLeader ? await admin.roster.read().catch(() => null) : null;
    return { asked, hasLeader, current };
  };
  const first = await read();
  const known = first.current?.servers.map(({ address }) => address);
  return known === undefined || first.asked.every(({ host }) => known.includes(host))
    ? first
    : read();
}

function unlistedVoter(host: string): Member {
  const silent = { answers: false, hasLeader: false, version: null, databaseBytes: null };
  const voter = { isLearner: false, hasStarted: true, hasQuotaAlarm: false };
  return { ...silent, ...voter, id: null, name: '', host };
}

/** Probes the peer port of unresponsive members, because without a quorum etcd serves no client. */
function probePeerPorts(
  members: readonly Member[],
  direct: DirectServerRequests,
): Promise<Member[]> {
  const ask = async (member: Member): Promise<Member> => {
    const version = member.answers ? null : await direct.fetchEtcdVersion(member.host);
    return version === null ? member : { ...member, answers: true, version };
  };
  return Promise.all(members.map(ask));
}

/** Matches each server with its etcd member and with the first health report of its machine. */
function join(
  roster: Roster | null,
  members: readonly Member[],
  reports: readonly ServerHealth[],
): SurveyedServer[] {
  const servers = (roster?.servers ?? []).map((server): SurveyedServer => {
    const { machine, address } = server;
    const member = members.find(({ host }) => host === address);
    const health = reports.find((report) => report.machine === machine) ?? null;
    const isNew =
      member === undefined ? !server.isReady && server.wasReady !== true : !member.hasStarted;
    const isLeaving = roster?.departures.get(machine) === 'remove';
    const hasTurn = health !== null && serverInMaintenance(roster?.turn) === machine;
    const busy = isLeaving ? 'leaving' : isNew ? 'joining' : hasTurn ? 'maintenance' : null;
    const name = health?.hostname ?? server.hostname;
    const seen = member === undefined ? null : seenMember(member);
    return { machine, name, address, member: seen, health, ...(busy && { busy }) };
  });
  const others = members.filter(({ host }) => !servers.some(({ address }) => address === host));
  return servers.concat(
    others.map((member) => {
      const health = reports.find(({ address }) => address === member.host);
      const row = withoutServer(member, health?.hostname ?? member.host);
      return health === undefined ? row : { ...row, machine: health.machine, health };
    }),
  );
}

function withoutServer(member: Member, name: string): SurveyedServer {
  return { machine: null, name, address: member.host, member: seenMember(member), health: null };
}

function seenMember(member: Member): SurveyedEtcdMember {
  const { id, isLearner, answers, hasLeader, version, databaseBytes } = member;
  return { id, isLearner, answers, hasLeader, version, databaseBytes };
}

function sorted(servers: readonly SurveyedServer[]): ServerSurvey {
  return { servers: servers.toSorted((a, b) => (a.name < b.name ? -1 : 1)) };
}
