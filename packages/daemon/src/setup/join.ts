import { lookup } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { ApiError, joinCluster, UnreachableError, urlOfAddress } from '@muster/client';
import { isMachineRole, messageOf } from '@muster/core';
import type { JoinRequest } from '@muster/core';
import { fingerprintOf, parseToken } from '@muster/trust';
import { isEtcdLocation, ports, tlsPaths } from '../config/membership.ts';
import type { Membership } from '../config/membership.ts';
import { addressTowards } from '../config/own-address.ts';
import { hostOf } from '../machine/published-url.ts';
import { LocalEtcd } from '../servers/local-etcd.ts';
import { expiryProblem, ownKey, saveCertificates } from '../servers/own-certificates.ts';
import { maxVoters, memberOf } from '../servers/plan-members.ts';
import { writeMembership } from '../state-files/membership-file.ts';
import { chosenAddress, externalEtcd, portProblem, serverProblem } from './checks.ts';
import { connect } from './connection.ts';
import { boundCluster, forgetOtherClusters, foundingFile, removeState } from './local-state.ts';
import { startMember, stopMusterd } from './services.ts';
import { SetupError, waitFor } from './setup.ts';
import type { Setup } from './setup.ts';

/** How long a server that is busy is asked again, even without `--wait`. */
const busyLimitMs = 15_000;

/** Adds this machine to a cluster. Each step keeps what an earlier run has made. */
export async function join(setup: Setup, request: JoinRequest): Promise<void> {
  const { facts, say } = setup;
  await assertNoOtherCluster(setup, parseToken(request.token).fingerprint);
  const valid = await validMembership(setup);
  const membership = valid ?? (await retrying(setup, request.waitMs, () => enrol(setup, request)));
  await startMember(setup, membership);
  const { role, etcd, servers } = membership;
  const address = membership.address ?? (await addressTowardsAny(servers));
  const more =
    role === 'server' && etcd === null
      ? await untilCopied(setup, { ...membership, address }, request.waitMs)
      : 'musterd is running and starts at boot.';
  say(`${facts.hostname} (${address}) is a ${role} ${valid === null ? 'now' : 'already'}. ${more}`);
  if (valid !== null) say('The token was not used. For another role, run musterctl leave first.');
}

async function assertNoOtherCluster(setup: Setup, fingerprint: string): Promise<void> {
  const { state } = setup.config;
  if (setup.membership === null && (await new LocalEtcd(state).token()) === null) return;
  if (fingerprintOf(await readFile(tlsPaths(state, 'api').ca, 'utf8')) === fingerprint) return;
  const leave = setup.membership === null ? 'leave --force' : 'leave';
  throw new SetupError(`this machine belongs to another cluster; run "musterctl ${leave}" first`);
}

/** Returns the membership if the cluster still accepts it. The token is not needed then. */
async function validMembership(setup: Setup): Promise<Membership | null> {
  const { membership, config, clock } = setup;
  if (membership === null || (await expiryProblem(config.state, clock.now())) !== null) return null;
  const { registry } = await connect(setup, membership);
  const holder = await registry.access.holder(membership.machine).catch(() => null);
  return holder !== null && holder.revoked === undefined ? membership : null;
}

async function retrying<T>(setup: Setup, waitMs: number, act: () => Promise<T>): Promise<T> {
  const { clock, note } = setup;
  const began = clock.monotonic();
  for (let noted = ''; ; await sleep(1000)) {
    try {
      return await act();
    } catch (error) {
      const isBusy = error instanceof ApiError && error.status === 503;
      if (!isBusy && !(error instanceof UnreachableError)) throw error;
      if (clock.monotonic() - began >= Math.max(waitMs, isBusy ? busyLimitMs : 0)) throw error;
      if (noted !== messageOf(error)) note(`waiting: ${messageOf(error)}`);
      noted = messageOf(error);
    }
  }
}

/** Exchanges the token for certificates, tries them, and writes the membership. */
async function enrol(setup: Setup, request: JoinRequest): Promise<Membership> {
  const { config, facts, step, membership: former } = setup;
  const { state } = config;
  const chosen = (await chosenAddress(setup, request.address)) ?? former?.address ?? null;
  const address = chosen ?? (await addressTowardsAny(request.servers));
  const problem = former === null ? await portProblem(address, 'api') : null;
  if (problem !== null) throw new SetupError(problem);
  step('creating the key');
  const key = await ownKey(state);
  // Only the server knows the role and the cluster of the token, so it judges these.
  const own = {
    boundTo: await boundCluster(setup),
    serverProblem: await serverProblem(setup, address),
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
    etcd: externalEtcd(request, former?.etcd ?? details.etcd),
  };
  const { roster } = await connect(setup, membership);
  const hint = 'let this machine through to that port, and run this command again';
  await waitFor(setup, { what: 'etcd', hint, limitMs: 10_000 }, () =>
    roster.read().then(() => true),
  );
  await stopMusterd(setup);
  await forgetOtherClusters(setup, String(details['clusterId']));
  await removeState(setup, foundingFile);
  await writeMembership(state, membership);
  return membership;
}

async function addressTowardsAny(servers: readonly string[]): Promise<string> {
  for (const url of servers.map(urlOfAddress)) {
    for (const { address } of await lookup(hostOf(url), { all: true }).catch(() => [])) {
      const own = await addressTowards(address);
      if (own !== null) return own;
    }
  }
  throw new UnreachableError(
    `cannot reach ${servers.join(', ')}: the name is unknown, or there is no route`,
  );
}

/** Waits until this server's etcd has the data. @returns a sentence about its vote */
async function untilCopied(
  setup: Setup,
  membership: Membership & { readonly address: string },
  waitMs: number,
): Promise<string> {
  const { members } = await connect(setup, membership);
  const wait = {
    what: "this server's copy of the data",
    hint: `musterd keeps trying: all servers have to run and reach each other on ports ${ports.etcd} and ${ports.peers}; see journalctl -u muster-etcd`,
    limitMs: Math.max(waitMs, 60_000),
  };
  let sentence = '';
  await waitFor(setup, wait, async () => {
    const all = await members.list();
    const own = memberOf(membership, all);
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
