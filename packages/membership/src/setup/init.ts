import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { InitRequest } from '@muster/core/interfaces/setup';
import type { Authorities } from '@muster/core/model/access';
import { isJsonObject } from '@muster/core/text/json-fields';
import { serviceUrl } from '@muster/host/config/membership';
import type { EtcdConnectionConfig, Membership } from '@muster/host/config/membership';
import { writeMembership } from '@muster/host/state-files/membership-file';
import { StateFile } from '@muster/host/state-files/state-file';
import { LocalEtcd } from '@muster/servers/members/local-etcd';
import type { EtcdMemberConfig } from '@muster/servers/members/local-etcd';
import { foreignUnitsError } from '@muster/servers/members/machine-hooks';
import { ensureMachineKey, saveCertificates } from '@muster/servers/members/own-certificates';
import {
  createAuthorities,
  storeClusterAuthorities,
  issueFirstServerCerts,
} from '@muster/trust/certificates';
import { caFingerprintOf } from '@muster/trust/keys';
import { createToken } from '@muster/trust/tokens';
import {
  checkCanRunEtcd,
  checkPortIsFree,
  configuredAddress,
  defaultAddress,
  parseExternalEtcd,
} from './checks.ts';
import { applyClusterDefaults } from './cluster-defaults.ts';
import { connectToEtcd } from './connection.ts';
import type { EtcdConnection } from './connection.ts';
import {
  clusterIdOfLocalUnits,
  removeOtherClusterState,
  pendingCaFileName,
  removeStateFiles,
} from './local-state.ts';
import { startMusterd, stopMusterd } from './services.ts';
import { SetupError, waitFor } from './setup.ts';
import type { Setup } from './setup.ts';

/** Creates a cluster with this machine as its server. An interrupted run can safely be repeated. */
export async function init(setup: Setup, request: InitRequest): Promise<void> {
  const etcd = parseExternalEtcd(request);
  const chosen = await configuredAddress(setup, request.address);
  const membership =
    setup.membership ?? (await found(setup, chosen ?? (await defaultAddress()), etcd));
  const isSame =
    membership.by === 'init' &&
    (chosen === null || chosen === membership.address) &&
    isDeepStrictEqual(etcd, membership.etcd);
  if (!isSame) {
    throw new SetupError('this machine belongs to a cluster already; run "musterctl leave" first');
  }
  await removeStateFiles(setup, pendingCaFileName);
  await startMusterd(setup, membership);
  await invite(setup, membership);
}

async function found(
  setup: Setup,
  address: string,
  etcd: EtcdConnectionConfig | null,
): Promise<Membership> {
  const { config, facts, clock, step } = setup;
  const { state } = config;
  const problem =
    (await checkPortIsFree(address, 'api')) ??
    (etcd === null ? await checkCanRunEtcd(setup, address) : null);
  if (problem !== null) throw new SetupError(problem);
  const boundTo = await clusterIdOfLocalUnits(setup);
  if (boundTo !== null && etcd === null && !existsSync(join(state, 'etcd/data'))) {
    throw new SetupError(
      'units of a cluster run on this machine; name its etcd with --etcd, or stop them with "musterctl leave --force"',
    );
  }
  step('creating the keys');
  const key = await ensureMachineKey(state);
  const authorities = await ownAuthorities(setup, address);
  step('creating the certificates');
  const machine = { id: facts.id, hostname: facts.hostname, address };
  const credentials = await issueFirstServerCerts(authorities, { key, machine, now: clock.now() });
  await saveCertificates(state, credentials);

  const cluster = { prefix: config.etcd.prefix, servers: [address], etcd };
  const token = caFingerprintOf(authorities.etcd.cert);
  const member = { name: facts.id, address, peers: [], token };
  if (etcd === null) await startEtcd(setup, member);
  const connection = await connectToEtcd(setup, cluster);
  const { registry, roster } = connection;
  const wait =
    etcd === null
      ? { hint: 'see journalctl -u muster-etcd, and run this command again' }
      : { hint: 'check --etcd and its certificates', limitMs: 5000 };
  await waitFor(setup, { what: 'etcd', ...wait }, () => roster.read().then(() => true));
  const { clusterId } = (await registry.units.cluster()).snapshot();
  if (boundTo !== null && boundTo !== clusterId) throw foreignUnitsError();
  if (etcd === null && credentials.etcd !== undefined) {
    // Drop `isNew`, or after a data loss etcd would start an empty cluster without access control.
    await new LocalEtcd(state).configure(member);
    await becomeFirstServer(setup, connection, { address, user: credentials.etcd.user });
  }
  step('storing the certificate authorities');
  const founder = { key, machine, origin: originOf(setup) };
  if ((await storeClusterAuthorities(registry.access, authorities, founder)) === 'taken') {
    await removeStateFiles(setup, pendingCaFileName, 'tls');
    throw new SetupError(
      'this etcd has a cluster already; run "musterctl token create server" on one of its machines, and "musterctl join" here',
    );
  }
  await applyClusterDefaults(setup, registry.units, { etcd, origin: founder.origin });
  await stopMusterd(setup);
  await removeOtherClusterState(setup, clusterId);
  const own = { role: 'server', machine: facts.id, address, by: 'init' } as const;
  const membership = { ...own, ...cluster };
  await writeMembership(state, membership);
  return membership;
}

interface Founding {
  readonly address: string;
  readonly authorities: Authorities;
}

function isFounding(value: unknown): value is Founding {
  if (!isJsonObject(value)) return false;
  return typeof value['address'] === 'string' && isJsonObject(value['authorities']);
}

async function ownAuthorities(setup: Setup, address: string): Promise<Authorities> {
  const { config, facts, clock } = setup;
  const path = join(config.state, pendingCaFileName);
  const file = new StateFile(path, (value) => (isFounding(value) ? value : null));
  const begun = await file.load();
  if (begun?.address === address) return begun.authorities;
  if (begun !== null) {
    throw new SetupError(
      `an init at ${begun.address} was begun here; continue it with --address ${begun.address}, or undo it with "musterctl leave --force"`,
    );
  }
  // Refuse to create new CAs, which would replace the only certificates that this etcd accepts.
  if ((await new LocalEtcd(config.state).token()) !== null) {
    throw new SetupError(
      'this machine has the data of a cluster; "musterctl leave --force" sets it aside',
    );
  }
  const authorities = await createAuthorities(facts.hostname, clock.now());
  await file.save({ address, authorities });
  return authorities;
}

async function startEtcd(setup: Setup, member: EtcdMemberConfig): Promise<void> {
  // Stop musterd, because with --dev it runs an etcd of its own on the same data.
  await stopMusterd(setup);
  setup.step('starting etcd');
  const etcd = new LocalEtcd(setup.config.state);
  await etcd.configure({ ...member, isNew: true });
  await etcd.start();
}

async function becomeFirstServer(
  { facts: { id: machine, hostname }, step }: Setup,
  { members, roster, users }: EtcdConnection,
  { address, user }: { address: string; user: string },
): Promise<void> {
  step('recording this server');
  const [own] = await members.list();
  const peerUrl = serviceUrl(address, 'peers');
  // A member that was created by --dev has a peer URL that nobody can reach.
  if (own !== undefined && own.peerUrl !== peerUrl) await members.setPeerUrl(own.id, peerUrl);
  const server = { machine, hostname, address, isReady: true, isEndpoint: true, lostMember: null };
  await roster.changeServers(() => [server]);
  step("turning on etcd's access control");
  await users.addServer(user);
  await users.enforce();
}

async function invite(setup: Setup, membership: Membership): Promise<void> {
  const { facts, say, step } = setup;
  const { address, etcd } = membership;
  step('creating the tokens');
  const { access, units } = (await connectToEtcd(setup, membership)).registry;
  const wanted = { name: null, origin: originOf(setup) };
  const server = await createToken(access, { ...wanted, role: 'server' });
  const worker = etcd === null ? await createToken(access, { ...wanted, role: 'worker' }) : null;
  const time = new Date(server.expiresAt).toTimeString().slice(0, 5);
  say(`${facts.hostname} (${address}) is a cluster now. musterd is running and starts at boot.`);
  if ((await units.cluster()).snapshot().firewall?.isOn === true)
    say('The firewall closes the ports of units to outsiders. PublicPorts= opens one.');
  say('');
  const tokens = {
    server: server.token,
    worker: worker?.token ?? null,
    expiresAt: server.expiresAt,
  };
  say(`To add machines, install muster there and run, before tomorrow ${time}:`, { tokens });
  if (worker !== null) {
    say("  # as a server: stores the cluster's data, may change the cluster; have 3 or 5");
  }
  say(`  musterctl join ${address} ${server.token}`);
  if (worker !== null) {
    say('  # as a worker: runs units');
    say(`  musterctl join ${address} ${worker.token}`);
  }
  say('To give people or dashboards access: musterctl token create admin|reader NAME');
}

function originOf({ facts, clock }: Setup): { by: string; at: number } {
  return { by: `root@${facts.hostname}`, at: clock.now() };
}
