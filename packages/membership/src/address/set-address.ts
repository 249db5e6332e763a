import { setTimeout as sleep } from 'node:timers/promises';
import { createApiClient } from '@muster/client/client';
import type { SetAddressRequest } from '@muster/core/interfaces/setup';
import { forEachLimited } from '@muster/core/runtime/concurrency';
import { realTimer, withTimeout } from '@muster/core/runtime/timeout';
import { ports, tlsPaths, serviceUrl } from '@muster/host/config/membership';
import type { Membership } from '@muster/host/config/membership';
import { sourceAddressFor, isOwnAddress } from '@muster/host/config/own-address';
import { readApiTls } from '@muster/host/config/tls-files';
import { systemctl } from '@muster/host/runtime/run-program';
import { writeMembership } from '@muster/host/state-files/membership-file';
import { etcdService, LocalEtcd } from '@muster/servers/members/local-etcd';
import { checkCertificateExpiry } from '@muster/servers/members/own-certificates';
import {
  fetchEtcdReport,
  fetchEtcdReports,
  maxConcurrentCalls,
  sendRestoreNotice,
} from '@muster/servers/notices/ask-machines';
import { lastKnownAddresses, MachineAddressFile } from '@muster/servers/notices/known-machines';
import { stepDownMarkerFile, steppedDownMessage } from '@muster/servers/notices/notice-files';
import { createRestoreNotice } from '@muster/servers/notices/server-rounds';
import { machineDnsName } from '@muster/trust/names';
import { checkPortIsFree, configuredAddress, defaultAddress } from '../setup/checks.ts';
import { connectToEtcd } from '../setup/connection.ts';
import type { EtcdConnection } from '../setup/connection.ts';
import { ownEtcdAddress, hasDuplicateIdMarker } from '../setup/find-duplicate.ts';
import { startMusterd, withMusterdStopped } from '../setup/services.ts';
import { SetupError, waitFor } from '../setup/setup.ts';
import type { Setup } from '../setup/setup.ts';
import {
  changeMemberAddress,
  readOwnCertRecord,
  reissueCertificates,
  rosterWithAddress,
} from './record-address.ts';

const withoutMajority =
  'start the other servers; if they are lost or have new addresses too, run "musterctl recover" on one, and "musterctl join ADDRESS" on the others';

/** A pending change of address. `membership.json` keeps the old address until the last step. */
interface Move {
  readonly membership: Membership;
  readonly from: string;
  readonly to: string;
  /** A connection to etcd on the other servers, and on this one at its new address. */
  readonly connection: EtcdConnection;
}

/** Changes this machine's address in its cluster. An interrupted run can safely be repeated. */
export async function setAddress(setup: Setup, request: SetAddressRequest): Promise<void> {
  const { membership, facts, config, say } = setup;
  if (membership === null) throw new SetupError('this machine has not joined a cluster');
  const steppedDownFor = await stepDownMarkerFile(config.state).load();
  if (steppedDownFor !== null) throw new SetupError(steppedDownMessage(steppedDownFor));
  const from = membership.address;
  if (from === null)
    return say(`${facts.hostname} is a worker that follows its address by itself.`);
  const to = await newAddress(setup, from, request.address);
  const servers = [...new Set(membership.servers.map((each) => (each === from ? to : each)))];
  const changed = { ...membership, address: to, servers: servers.toSorted() };
  // If an earlier run was interrupted, etcd's address may be neither the old nor the new one.
  const ofEtcd = await new LocalEtcd(config.state).address();
  if (to === from && (ofEtcd ?? from) === from) {
    await startMusterd(setup, membership);
    return say(`${facts.hostname} has the address ${to} already.`);
  }
  if (membership.role === 'server') await openOtherFirewalls(setup, membership);
  const connection = await connectToEtcd(setup, changed, { isByName: true });
  const move = { membership, from, to, connection };
  await check(setup, move);
  await setup.ask(`Change the address of ${facts.hostname} from ${from} to ${to}?`);

  const hasEtcd = ownEtcdAddress(membership) !== null;
  const isOnlyVoter = hasEtcd && changed.servers.every((each) => each === to);
  const { untold = [], unknown = [] } = await withMusterdStopped(setup, async () => {
    if (hasEtcd) await moveEtcd(setup, move);
    if (membership.role === 'server') await reissueCertificates(setup, connection, to);
    const rest = isOnlyVoter ? await announceNewAddress(setup, connection, to) : null;
    setup.step('saving the address');
    await writeMembership(config.state, changed);
    return { ...rest };
  });
  await startMusterd(setup, changed);
  say(`${facts.hostname} has the address ${to} now.`);
  if (untold.length > 0) {
    say(
      `Not told yet: ${untold.join(', ')}. musterd keeps trying; "musterctl join ${to}" there does it too.`,
    );
  }
  if (unknown.length > 0) {
    say(
      `Run "musterctl join ${to}" on these machines, whose addresses are unknown: ${unknown.join(', ')}.`,
    );
  }
  if (isOnlyVoter) say(`People and programs need "musterctl login ${to}".`);
}

/** Makes the other servers open their firewalls to the new address, which needs no majority. */
async function openOtherFirewalls({ config }: Setup, { servers, address }: Membership) {
  const addresses = servers.filter((each) => each !== address);
  const tls = await readApiTls(tlsPaths(config.state, 'api'));
  await fetchEtcdReports({ addresses, tls, limitMs: 2000 });
}

async function newAddress(setup: Setup, from: string, given?: string): Promise<string> {
  const chosen = await configuredAddress(setup, given, 'the address');
  if (chosen !== null) return chosen;
  if (await isOwnAddress(from)) return from;
  const near = await sourceAddressFor(from);
  return defaultAddress('after set-address').catch(
    (error: unknown) => near ?? Promise.reject(error),
  );
}

/** Throws if the change of address cannot succeed. It runs before anything is changed. */
async function check(setup: Setup, move: Move): Promise<void> {
  const { config, clock, step, note } = setup;
  const { membership, from, to } = move;
  step('asking the cluster');
  const expiry = await checkCertificateExpiry(config.state, clock.now());
  if (expiry !== null) throw new SetupError(expiry);
  if (config.machine.address === from && to !== from) {
    throw new SetupError(
      `machine.address is ${from} in musterd's configuration; change that first`,
    );
  }
  if ((await hasDuplicateIdMarker(setup)) || (await hasOriginal(setup, move))) {
    throw new SetupError(
      'another machine has the machine-id of this one; if this one is a copy, run "musterctl leave --force" here',
    );
  }
  const hasEtcd = ownEtcdAddress(membership) !== null;
  const isMoved = (await new LocalEtcd(config.state).address()) === to;
  const etcdPorts = hasEtcd && !isMoved ? (['etcd', 'peers'] as const) : [];
  for (const port of ['api', ...etcdPorts] as const) {
    const problem = to === from ? null : await checkPortIsFree(to, port);
    if (problem !== null) throw new SetupError(problem);
  }
  if (!hasEtcd) return;
  await assertMajority(setup, move);
  if (membership.servers.every((each) => each === from) && (await isOwnAddress(from))) {
    note(
      'Until the other machines are told, they lack etcd: units with OnPartition=stop may stop.',
    );
  }
}

/** Whether this machine's identity still responds at the old address, so that this is a clone. */
async function hasOriginal(setup: Setup, { membership, from, connection }: Move): Promise<boolean> {
  if (await isOwnAddress(from)) return false;
  const own = await readApiTls(tlsPaths(setup.config.state, 'api'));
  const tls = { ...own, servername: machineDnsName(membership.machine) };
  const asked: Promise<unknown>[] = [
    createApiClient({ endpoint: serviceUrl(from, 'api'), tls }).version(),
  ];
  // A server's etcd keeps running while its musterd is stopped.
  if (ownEtcdAddress(membership) !== null)
    asked.push(connection.maintenance.status(serviceUrl(from, 'etcd')));
  const hasAnswered = Promise.any(asked).then(() => true);
  return (await withTimeout(hasAnswered, 2000, realTimer).catch(() => false)) === true;
}

/**
 * Checks that etcd will have a quorum. This server's vote counts although the others cannot connect
 * to it, because they respond over the connections that it opens. So in each pair of members, one
 * address has to be right.
 */
async function assertMajority(setup: Setup, move: Move): Promise<void> {
  const { membership, from, to, connection } = move;
  const others = membership.servers.filter((each) => each !== from && each !== to);
  const isVoter = others.length < membership.servers.length;
  const statuses = others.map((each) => connection.maintenance.status(serviceUrl(each, 'etcd')));
  const results = await Promise.allSettled(statuses);
  const answering = results.filter(({ status }) => status === 'fulfilled');
  const votes = answering.length + (isVoter && new LocalEtcd(setup.config.state).hasData() ? 1 : 0);
  if (votes > (others.length + (isVoter ? 1 : 0)) / 2) return;
  throw new SetupError(
    `etcd has no majority: ${answering.length} of the ${others.length} other servers with a vote can be reached; ${withoutMajority}`,
  );
}

/** Restarts etcd at the new address and updates its member. Rolls back if it finds no quorum. */
async function moveEtcd(setup: Setup, { membership, to, connection }: Move): Promise<void> {
  const { config, facts, step } = setup;
  const etcd = new LocalEtcd(config.state);
  const restartAt = async (address: string): Promise<void> => {
    await etcd.setAddress(address);
    await systemctl('restart', etcdService);
  };
  const before = await etcd.address();
  step('starting etcd at the new address');
  await openOtherFirewalls(setup, membership);
  if (before !== null) await restartAt(to);
  try {
    const hint = `see journalctl -u muster-etcd, and let the servers reach each other on port ${ports.peers}; ${withoutMajority}`;
    await waitFor(setup, { what: 'a majority of etcd', hint }, () =>
      connection.members.list().then(() => true),
    );
    await readOwnCertRecord(setup, connection);
    const { servers } = await connection.roster.read();
    rosterWithAddress(servers, { machine: facts.id, hostname: facts.hostname, address: to });
  } catch (error) {
    if (before !== null) await restartAt(before);
    throw error;
  }
  await changeMemberAddress(setup, connection, to);
  await connection.notices.announce();
}

/** How long to retry. A machine switches servers only after its own were silent for a while. */
const timeoutMs = 15_000;

/**
 * Tells the other machines the new address of their only server. The leader would do that too, but
 * only after their leases have expired, and it would then soon move their units.
 * @returns the addresses of the machines that have not switched (`untold`), and the host names of
 * those whose address is unknown
 */
async function announceNewAddress(
  { config: { state }, facts, clock, step }: Setup,
  connection: EtcdConnection,
  address: string,
): Promise<{ readonly untold: readonly string[]; readonly unknown: readonly string[] }> {
  step('telling the other machines');
  const { registry, notices } = connection;
  const holders = await registry.access.holders();
  const present = await notices.machines();
  const known = lastKnownAddresses(holders, present, await new MachineAddressFile(state).load());
  const untold = new Set(known.filter(({ id }) => id !== facts.id).map((each) => each.address));
  const options = { tls: await readApiTls(tlsPaths(state, 'api')), limitMs: 4000 };
  const began = clock.monotonic();
  for (let due = [...untold]; due.length > 0 && clock.monotonic() - began < timeoutMs;) {
    // This write raises the revision, so that each notice is newer than the one before.
    await notices.announce();
    const grounds = await notices.grounds();
    const { signed } = await createRestoreNotice({ registry, admin: connection, clock }, grounds);
    const again: string[] = [];
    await forEachLimited(due, maxConcurrentCalls, async (machine) => {
      if ((await sendRestoreNotice(machine, signed, options)) === null) return;
      const answer = await fetchEtcdReport(machine, options);
      if (answer?.servers.includes(address) === true) untold.delete(machine);
      else again.push(machine);
    });
    due = again;
    if (due.length > 0) await sleep(1000);
  }
  // A server records the address of a new worker only some seconds after it has joined.
  const unknown = holders.filter(
    ({ name, role, revoked }) =>
      role === 'worker' && revoked === undefined && !known.some(({ id }) => id === name),
  );
  return { untold: [...untold], unknown: unknown.map(({ name, hostname }) => hostname ?? name) };
}
