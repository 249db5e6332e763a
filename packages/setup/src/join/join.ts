import { lookup } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { ApiError, joinCluster, UnreachableError, urlOfAddress } from '@muster/client';
import { InvalidInputError, isMachineRole, messageOf, recordVersion } from '@muster/core';
import type { JoinRequest } from '@muster/core';
import {
  sourceAddressFor,
  certificateHostOfUrl,
  isEtcdLocation,
  isOwnAddress,
  ports,
  tlsPaths,
  writeMembership,
} from '@muster/host';
import type { Membership } from '@muster/host';
import {
  checkCertificateExpiry,
  findEtcdMember,
  LocalEtcd,
  maxVoters,
  ensureMachineKey,
  saveCertificates,
} from '@muster/servers';
import { caFingerprintOf, splitJoinToken } from '@muster/trust';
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
import { startMusterd, stopMusterd } from '../setup/services.ts';
import { SetupError, waitFor } from '../setup/setup.ts';
import type { Setup } from '../setup/setup.ts';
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
  if (token !== null) await assertNoOtherCluster(setup, splitJoinToken(token).fingerprint);
  const { membership, when } = await retrying(setup, waitMs, () =>
    token === null ? byCertificate(setup, request) : byToken(setup, { ...request, token }),
  );
  await startMusterd(setup, membership);
  const { role, etcd, servers } = membership;
  const address = membership.address ?? (await addressTowardsAny(servers));
  const more =
    role === 'server' && etcd === null
      ? await untilCopied(setup, { ...membership, address }, waitMs)
      : 'musterd is running and starts at boot.';
  say(`${facts.hostname} (${address}) is a ${role} ${when}. ${more}`);
  if (when !== 'now' && token !== null) {
    say('The token was not used. For another role, run musterctl leave first.');
  }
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
  let failure: Error | null = null;
  try {
    if (setup.membership?.etcd === null) return await byCertificate(setup, request);
  } catch (error) {
    if (!(error instanceof NeedsTokenError) && !isUnavailable(error)) throw error;
    failure = error;
  }
  const valid = await validMembership(setup);
  if (failure instanceof NeedsTokenError) {
    // The machine's old servers accept it but the named one does not, so there are two clusters.
    if (valid !== null) await confirmJoin(setup, splitClusterWarning(request.servers.join(', ')));
  } else if (valid !== null) return { membership: valid, when: 'already' };
  else if (failure !== null) throw failure;
  return { membership: await enrol(setup, request), when: 'now' };
}

async function assertNoOtherCluster(setup: Setup, fingerprint: string): Promise<void> {
  const { state } = setup.config;
  if (setup.membership === null && (await new LocalEtcd(state).token()) === null) return;
  if (caFingerprintOf(await readFile(tlsPaths(state, 'api').ca, 'utf8')) === fingerprint) return;
  const leave = setup.membership === null ? 'leave --force' : 'leave';
  throw new SetupError(`this machine belongs to another cluster; run "musterctl ${leave}" first`);
}

/** Returns the membership if the cluster still accepts it. The token is not needed then. */
async function validMembership(setup: Setup): Promise<Membership | null> {
  const { membership, config, clock } = setup;
  if (membership === null || (await checkCertificateExpiry(config.state, clock.now())) !== null)
    return null;
  const { registry } = await connectToEtcd(setup, membership);
  const holder = await registry.access.holder(membership.machine).catch(() => null);
  return holder !== null && holder.revoked === undefined ? membership : null;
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
async function enrol(setup: Setup, request: TokenRequest): Promise<Membership> {
  const { config, facts, step, membership: former } = setup;
  const { state } = config;
  const pinned = former?.address ?? null;
  const kept = pinned !== null && (await isOwnAddress(pinned)) ? pinned : null;
  const chosen = (await configuredAddress(setup, request.address)) ?? kept;
  const address = chosen ?? (await addressTowardsAny(request.servers));
  const problem = former === null ? await checkPortIsFree(address, 'api') : null;
  if (problem !== null) throw new SetupError(problem);
  step('creating the key');
  const key = await ensureMachineKey(state);
  // The server evaluates these facts, because only it knows the token's role and cluster.
  const own = {
    boundTo: await clusterIdOfLocalUnits(setup),
    serverProblem: await checkCanRunEtcd(setup, address),
    recordVersion,
    actedOn: former === null ? 0 : await lastRevisionIfRestored(state),
  };
  step('asking for the certificates');
  const credentials = await joinCluster({
    addresses: request.servers,
    token: request.token,
    key,
    machine: { id: facts.id, hostname: facts.hostname, address },
    details: own,
  });
  const { role, details } = credentials;
  if (!isMachineRole(role) || !isEtcdLocation(details)) {
    throw new SetupError('the server has not said where etcd is; install the same version on both');
  }
  step('saving the certificates');
  await saveCertificates(state, credentials);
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
  const hint = 'let this machine through to that port, and run this command again';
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
