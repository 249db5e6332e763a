import { lookup } from 'node:dns/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { ApiError } from '@muster/client/api-error';
import { UnreachableError } from '@muster/client/endpoint';
import { joinCluster, urlOfAddress, WrongClusterError } from '@muster/client/join-cluster';
import { echoOverTcp, measurePathMtu } from '@muster/client/path-mtu';
import type { JoinRequest } from '@muster/core/interfaces/setup';
import { isMachineRole } from '@muster/core/model/access';
import { recordVersion } from '@muster/core/model/releases';
import { InvalidInputError, messageOf } from '@muster/core/runtime/errors';
import { dropsLargePackets, mtuRemedy } from '@muster/core/text/packet-size';
import { isEtcdLocation, ports } from '@muster/host/config/membership';
import type { Membership } from '@muster/host/config/membership';
import { sourceAddressFor, isOwnAddress } from '@muster/host/config/own-address';
import { certificateHostOfUrl } from '@muster/host/machine/advertised-url';
import { writeMembership } from '@muster/host/state-files/membership-file';
import { openTunnelHost } from '@muster/network/encryption/tunnel-host';
import { openFirewallHost } from '@muster/network/firewall/firewall-host';
import {
  checkCertificateExpiry,
  ensureMachineKey,
  saveCertificates,
} from '@muster/servers/members/own-certificates';
import { findEtcdMember, maxVoters } from '@muster/servers/members/plan-members';
import { splitJoinToken } from '@muster/trust/tokens';
import {
  checkCanRunEtcd,
  checkPortIsFree,
  configuredAddress,
  parseExternalEtcd,
} from '../setup/checks.ts';
import { connectToEtcd } from '../setup/connection.ts';
import {
  clusterIdOfLocalUnits,
  removeOtherClusterState,
  pendingCaFileName,
  removeStateFiles,
} from '../setup/local-state.ts';
import { startMusterd, stopMusterd, withMusterdStopped } from '../setup/services.ts';
import { SetupError, waitFor } from '../setup/setup.ts';
import type { Setup } from '../setup/setup.ts';
import { confirmNewRole, isServerToken } from './become-server.ts';
import { otherClusterError, prepareKeyChange } from './change-keys.ts';
import type { KeyChange } from './change-keys.ts';
import { splitClusterWarning } from './evaluate-rejoin.ts';
import { confirmJoin, NeedsTokenError, rejoin } from './rejoin.ts';
import { lastRevisionIfRestored, switchToStore } from './switch-store.ts';

type TokenRequest = JoinRequest & { readonly token: string };

/** How long to retry a server that responds with 503, even without `--wait`. */
const busyTimeoutMs = 15_000;

/** `when` is `again` if the machine was a member, and has switched to new servers or data. */
interface Outcome {
  readonly membership: Membership;
  readonly when: 'now' | 'again' | 'already';
}

/** Joins this machine to a cluster, or rejoins it. An interrupted run can safely be repeated. */
export async function join(setup: Setup, request: JoinRequest): Promise<void> {
  const { facts, say } = setup;
  const { token, waitMs } = request;
  const { membership, when } = await retrying(setup, waitMs, async () => {
    await refuseSmallMtu(setup, request.servers);
    return token === null ? byCertificate(setup, request) : byToken(setup, { ...request, token });
  });
  await startMusterd(setup, membership);
  const { role, etcd, servers } = membership;
  const address = membership.address ?? (await addressTowardsAny(servers));
  const more =
    role === 'server' && etcd === null
      ? await untilCopied(setup, { ...membership, address }, waitMs)
      : 'musterd is running and starts at boot.';
  say(`${facts.hostname} (${address}) is a ${role} ${when}. ${more}`);
  if (when !== 'now' && token !== null) {
    const other =
      role === 'worker'
        ? 'A valid token for servers makes this machine a server, if the named server is upgraded.'
        : 'To make this machine a worker, run musterctl leave first.';
    say(`The token was not used. ${other}`);
  }
}

/** Refuses a path that drops full-size packets, on which TLS and etcd would hang. */
async function refuseSmallMtu({ clock }: Setup, servers: readonly string[]): Promise<void> {
  const checks = servers.map(urlOfAddress).map(async (url) => {
    const host = certificateHostOfUrl(url);
    const found = await lookup(host).catch(() => null);
    if (found === null) return;
    const mtu = await measurePathMtu(echoOverTcp(found.address, Number(new URL(url).port)), clock);
    if (typeof mtu !== 'number') return;
    throw new SetupError(`the network to ${host} ${dropsLargePackets(mtu)}. ${mtuRemedy(mtu)}`);
  });
  await Promise.all(checks);
}

async function byCertificate(setup: Setup, request: JoinRequest): Promise<Outcome> {
  const { membership, config, clock } = setup;
  if (membership === null) {
    throw new InvalidInputError(
      'this machine has not joined a cluster, so it needs a token: "musterctl token create" makes one on a server',
    );
  }
  const expiry = await checkCertificateExpiry(config.state, clock.now());
  if (expiry !== null) throw new NeedsTokenError('the certificate of this machine has expired');
  if (membership.etcd !== null) throw new NeedsTokenError('this cluster was made with --etcd');
  const changed = await rejoin(setup, membership, request);
  return { membership: changed ?? membership, when: changed === null ? 'already' : 'again' };
}

/** Joins with the token, unless the existing certificates of this machine are sufficient. */
async function byToken(setup: Setup, request: TokenRequest): Promise<Outcome> {
  const change = await prepareKeyChange(setup, splitJoinToken(request.token).fingerprint);
  if (change !== null) {
    const membership = await enrol(setup, request, change).catch((error: unknown) => {
      throw error instanceof WrongClusterError ? otherClusterError(setup) : error;
    });
    return { membership, when: 'now' };
  }
  let failure: Error | null = null;
  let outcome: Outcome | null = null;
  try {
    if (setup.membership?.etcd === null) outcome = await byCertificate(setup, request);
  } catch (error) {
    if (!(error instanceof NeedsTokenError) && !isUnavailable(error)) throw error;
    failure = error;
  }
  if (outcome !== null) return (await becomeServer(setup, request, outcome.membership)) ?? outcome;
  const valid = await validMembership(setup);
  if (failure instanceof NeedsTokenError) {
    // The machine's old servers accept it but the named one does not, so there are two clusters.
    if (valid !== null) await confirmJoin(setup, splitClusterWarning(request.servers.join(', ')));
  } else if (valid !== null) return { membership: valid, when: 'already' };
  else if (failure !== null) throw failure;
  return { membership: await enrol(setup, request), when: 'now' };
}

/** Makes a worker a server while its units keep running. Null unless the token is for that. */
async function becomeServer(
  setup: Setup,
  request: TokenRequest,
  membership: Membership,
): Promise<Outcome | null> {
  if (membership.role !== 'worker' || !(await isServerToken(setup, request))) return null;
  // A rejoin has stopped musterd, and the operator may decline the question.
  await startMusterd(setup, membership);
  await confirmNewRole(setup, membership);
  // The server gives a machine's id a new role only while no musterd runs with it.
  const joined = await withMusterdStopped(setup, () => enrol({ ...setup, membership }, request));
  return { membership: joined, when: 'now' };
}

/** Returns the membership if the cluster still accepts it. The token is not needed then. */
async function validMembership(setup: Setup): Promise<Membership | null> {
  const { membership, config, clock } = setup;
  if (membership === null || (await checkCertificateExpiry(config.state, clock.now())) !== null)
    return null;
  const { registry } = await connectToEtcd(setup, membership);
  const holder = await registry.access.holder(membership.machine).catch(() => null);
  // The roles differ if a worker was interrupted while it became a server.
  return holder?.role === membership.role && holder.revoked === undefined ? membership : null;
}

function isUnavailable(error: unknown): error is UnreachableError | ApiError {
  return error instanceof UnreachableError || (error instanceof ApiError && error.status === 503);
}

async function retrying<T>(setup: Setup, waitMs: number, act: () => Promise<T>): Promise<T> {
  const { clock, note } = setup;
  const began = clock.monotonic();
  for (let noted = ''; ; await sleep(1000)) {
    try {
      return await act();
    } catch (error) {
      if (!isUnavailable(error)) throw error;
      const isBusy = error instanceof ApiError;
      if (clock.monotonic() - began >= Math.max(waitMs, isBusy ? busyTimeoutMs : 0)) throw error;
      if (noted !== messageOf(error)) note(`waiting: ${messageOf(error)}`);
      noted = messageOf(error);
    }
  }
}

/** Exchanges the token for certificates, tests them against etcd, and writes the membership. */
async function enrol(setup: Setup, request: TokenRequest, change?: KeyChange): Promise<Membership> {
  const { config, facts, step, membership: former } = setup;
  const { state } = config;
  const pinned = former?.address ?? null;
  const kept = pinned !== null && (await isOwnAddress(pinned)) ? pinned : null;
  const chosen = (await configuredAddress(setup, request.address)) ?? kept;
  const address = chosen ?? (await addressTowardsAny(request.servers));
  const problem = former === null ? await checkPortIsFree(address, 'api') : null;
  if (problem !== null) throw new SetupError(problem);
  step('creating the key');
  const key = change?.key ?? (await ensureMachineKey(state));
  // The server evaluates these facts, because only it knows the token's role and cluster.
  const own = {
    boundTo: await clusterIdOfLocalUnits(setup),
    serverProblem: await checkCanRunEtcd(setup, address),
    firewallProblem: await openFirewallHost(config).probe(),
    encryptionProblem: await openTunnelHost(config).check(),
    recordVersion,
    actedOn: former === null ? 0 : await lastRevisionIfRestored(state),
  };
  step('asking for the certificates');
  const credentials = await joinCluster({
    addresses: request.servers,
    token: request.token,
    key,
    machine: { id: facts.id, hostname: facts.hostname, address },
    details: { ...own, ...change?.details },
  });
  const { role, details } = credentials;
  if (!isMachineRole(role) || !isEtcdLocation(details)) {
    throw new SetupError('the server has not said where etcd is; install the same version on both');
  }
  step('saving the certificates');
  await (change?.install(credentials) ?? saveCertificates(state, credentials));
  const membership: Membership = {
    role,
    machine: facts.id,
    address: role === 'server' ? address : chosen,
    by: 'join',
    prefix: details.prefix,
    servers: details.servers,
    etcd: parseExternalEtcd(request, former?.etcd ?? details.etcd),
  };
  const connection = await connectToEtcd(setup, membership);
  const hint = `let this machine through to that port and to port ${ports.api} of the servers, and run this command again`;
  await waitFor(setup, { what: 'etcd', hint, limitMs: 10_000 }, () =>
    connection.roster.read().then(() => true),
  );
  await stopMusterd(setup);
  await removeOtherClusterState(setup, String(details['clusterId']));
  await removeStateFiles(setup, pendingCaFileName);
  if (former?.etcd === null) await switchToStore(setup, membership, connection);
  else await writeMembership(state, membership);
  return membership;
}

async function addressTowardsAny(servers: readonly string[]): Promise<string> {
  for (const url of servers.map(urlOfAddress)) {
    const found = await lookup(certificateHostOfUrl(url), { all: true }).catch(() => []);
    for (const { address } of found) {
      const own = await sourceAddressFor(address);
      if (own !== null) return own;
    }
  }
  throw new UnreachableError(
    `cannot reach ${servers.join(', ')}: the name is unknown, or there is no route`,
  );
}

/** Waits until this server's etcd has the data. Returns a message about its right to vote. */
async function untilCopied(
  setup: Setup,
  membership: Membership & { readonly address: string },
  waitMs: number,
): Promise<string> {
  const { members } = await connectToEtcd(setup, membership);
  const wait = {
    what: "this server's copy of the data",
    hint: `musterd keeps trying: all servers have to run and reach each other on ports ${ports.etcd} and ${ports.peers}; see journalctl -u muster-etcd`,
    // Allow extra time, because the leader may first have to remove a lost server from etcd.
    limitMs: Math.max(waitMs, 90_000),
  };
  let sentence = '';
  await waitFor(setup, wait, async () => {
    const all = await members.list();
    const own = findEtcdMember(membership, all);
    const voters = all.filter(({ isLearner }) => !isLearner).length;
    if (own === undefined || (own.isLearner && voters % 2 === 0)) return false;
    const next = `there is a ${voters === 1 ? 'third' : 'fifth'} server`;
    sentence = own.isLearner
      ? `Its copy of the data gets a vote when ${voters < maxVoters ? next : 'another server leaves'}.`
      : `${voters === 1 ? 'One server has' : `${voters} servers have`} a vote.`;
    return members.answers(own);
  });
  return sentence;
}
