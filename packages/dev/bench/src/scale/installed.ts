import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import type { Identity } from '@muster/core/model/access';
import { serviceUrl } from '@muster/host/config/membership';
import { writeMembership } from '@muster/host/state-files/membership-file';
import { waitFor } from '@muster/lab/lab';
import { fetchMetrics } from '@muster/lab/prometheus';
import type { Samples } from '@muster/lab/prometheus';
import { MemoryIdentityStore } from '@muster/registry/fake-registry';
import { openEtcdAdmin } from '@muster/registry/members/etcd-admin';
import { openRegistryOn } from '@muster/registry/registry';
import { packagedEtcd } from '@muster/registry/testing/etcd';
import { LocalEtcd } from '@muster/servers/members/local-etcd';
import { ensureMachineKey, saveCertificates } from '@muster/servers/members/own-certificates';
import {
  createAuthorities,
  firstServerIdentity,
  issueCertificates,
} from '@muster/trust/certificates';
import { publicKeyOf } from '@muster/trust/keys';
import { etcdUserOf } from '@muster/trust/names';
import type { Endings } from './endings.ts';
import { etcdTlsOf } from './member-parts.ts';
import type { Member } from './member-parts.ts';
import { serviceEnvironment } from './service-files.ts';
import { machineId, noLog } from './simulated-machine.ts';
import { clock } from './simulator.ts';

/** The etcd of a cluster, and what its machines need to use it. */
export interface Ground {
  readonly endpoint: string;
  readonly etcdMetrics: () => Promise<Samples>;
  readonly signalEtcd: (name: 'SIGSTOP' | 'SIGCONT') => void;
  /** The index is the number of the machine. null: etcd is open to all. */
  readonly members: readonly Member[] | null;
}

interface Installation {
  readonly directory: string;
  readonly prefix: string;
  readonly machines: number;
  /** The cluster has the setting `etcd=large`. */
  readonly isLarge: boolean;
}

/**
 * Leaves files, records and users as `musterctl init` and a `join` of each worker do, and starts the
 * packaged etcd. The last machine is the server, whose musterd finds its state in `directory`.
 */
export async function install(
  { directory, prefix, machines, isLarge }: Installation,
  endings: Endings,
  say: (text: string) => void,
): Promise<Ground> {
  const network = `127.${randomInt(1, 255)}`;
  const addressOf = (number: number): string => `${network}.${number >> 7}.${(number % 128) + 1}`;
  const address = addressOf(machines - 1);
  const state = join(directory, 'state');
  const id = readFileSync('/etc/machine-id', 'utf8').trim();
  const hostname = `simulated-${machines - 1}`;
  const key = await ensureMachineKey(state);
  const authorities = await createAuthorities(hostname, Date.now());
  const origin = { by: 'bench', at: Date.now() };
  const server = firstServerIdentity({ key, machine: { id, hostname, address } }, origin);
  const workers = Array.from({ length: machines - 1 }, (_, number): Identity => {
    const names = { name: machineId(number), hostname: `simulated-${number}` };
    return { ...server, ...names, role: 'worker', address: null };
  });
  const publicKey = publicKeyOf(key);
  const memberOf = async (holder: Identity, number: number): Promise<Member> => ({
    id: holder.name,
    address: addressOf(number),
    serverUrl: serviceUrl(address, 'api'),
    key,
    issued: { ...(await issueCertificates(authorities, holder, { publicKey })), servers: [] },
  });
  const own = await memberOf(server, machines - 1);
  const members = [...(await Promise.all(workers.map(memberOf))), own];
  await saveCertificates(state, own.issued);
  const location = { prefix, servers: [address], etcd: null };
  await writeMembership(state, { role: 'server', machine: id, address, by: 'init', ...location });
  const setup = { name: id, address, peers: [], token: id, isLarge };
  await new LocalEtcd(state).configure({ ...setup, isNew: true });

  const program = await providePrograms(directory);
  const [endpoint, tls] = [serviceUrl(address, 'etcd'), etcdTlsOf(own)];
  const { store, roster, users } = openEtcdAdmin({ endpoints: [endpoint], tls, prefix });
  const knownStore = new MemoryIdentityStore();
  const registry = openRegistryOn(store, { prefix, machineId: id, clock, log: noLog, knownStore });
  let signalEtcd: Ground['signalEtcd'] = () => undefined;
  const startEtcd = async (overrides = {}): Promise<() => Promise<void>> => {
    const { stop, signal } = runEtcd(program, state, overrides);
    signalEtcd = signal;
    await endings.add(stop);
    await waitFor('etcd', async () => ({ done: true, value: await roster.read() }), 120_000);
    return stop;
  };
  try {
    // Each worker takes a dozen writes, which are not measured and need not wait for the disk.
    const stop = await startEtcd({ ETCD_UNSAFE_NO_FSYNC: 'true', GOGC: '1000' });
    await registry.access.found(authorities, server);
    for (const worker of workers) await registry.access.writeHolder(worker);
    const flags = { isReady: true, isEndpoint: true, lostMember: null };
    await roster.changeServers(() => [{ machine: id, hostname, address, ...flags }]);
    if (isLarge)
      await registry.units.policy.write({ placement: 'spread', etcd: 'large', origin }, 0);
    say(`adding ${workers.length} users to etcd`);
    await users.addWorkers(new Map(workers.map((each) => [etcdUserOf(each), each.name])));
    await users.addServer(etcdUserOf(server));
    say('restarting etcd');
    await stop();
    await new LocalEtcd(state).configure(setup);
    await startEtcd();
    await users.enforce();
  } finally {
    await registry.close();
  }
  const etcdMetrics = (): Promise<Samples> =>
    isLarge ? fetchMetrics(join(state, 'etcd/http.sock')) : fetchMetrics(endpoint, tls);
  return { endpoint, members, signalEtcd, etcdMetrics };
}

/** Fills the folder that comes first in the server's `PATH`. Returns the path of etcd. */
async function providePrograms(directory: string): Promise<string> {
  const etcd = join(await packagedEtcd(), 'etcd');
  mkdirSync(join(directory, 'bin'));
  // A server starts and restarts its etcd, and must not reach the systemd of this system for that.
  for (const [name, command] of Object.entries({ systemctl: 'true', etcd: `exec '${etcd}' "$@"` }))
    writeFileSync(join(directory, 'bin', name), `#!/bin/sh\n${command}\n`, { mode: 0o755 });
  return join(directory, 'bin/etcd');
}

/** Starts etcd as muster-etcd.service does. */
function runEtcd(program: string, state: string, overrides: object) {
  const settings = readFileSync(join(state, 'etcd/etcd.env'), 'utf8');
  writeFileSync(join(state, 'etcd/etcd.env.started'), settings);
  const env = { ...serviceEnvironment('muster-etcd.service'), ...parseEnv(settings), ...overrides };
  const child = spawn(program, { env, stdio: 'ignore' });
  const ended = once(child, 'exit');
  const stop = async (): Promise<void> => {
    // An orderly end would wait for the open watches, and the log has all writes anyway.
    child.kill('SIGKILL');
    await ended;
  };
  return { stop, signal: (name: NodeJS.Signals): void => void child.kill(name) };
}
