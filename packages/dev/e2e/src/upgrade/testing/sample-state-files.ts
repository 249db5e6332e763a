import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readMachineNotes } from '@muster/core/recovery/machine-notes';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { openFakeRegistry } from '@muster/registry/fake-registry';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import type { Registry } from '@muster/registry/registry';
import { memoryUnitHost } from '@muster/sim/in-memory/unit-host';
import { readMembership } from '../../../../../host/src/config/membership.ts';
import { AssignmentFile } from '../../../../../host/src/state-files/assignment-file.ts';
import { MachineLeaseFile } from '../../../../../host/src/state-files/lease-file.ts';
import { openNumberMapFile } from '../../../../../host/src/state-files/map-files.ts';
import { recordFile } from '../../../../../host/src/state-files/state-file.ts';
import { EtcdIdentityFile } from '../../../../../host/src/state-files/store-identity-file.ts';
import { FirewallPolicySource } from '../../../../../network/src/firewall/policy-source.ts';
import { IsolationPolicySource } from '../../../../../network/src/isolation/policy-source.ts';
import { openBundleTimestampsFile } from '../../../../../provision/src/files/store-files.ts';
import { MountPointCleaner } from '../../../../../provision/src/mount-points.ts';
import { silentLog } from '../../../../../registry/src/fake-registry.ts';
import { trackFullBackupTime } from '../../../../../servers/src/create-backups.ts';
import { MachineAddressFile } from '../../../../../servers/src/notices/known-machines.ts';
import { RevocationFile } from '../../../../../servers/src/notices/revocation-file.ts';

const log = silentLog();

/** Reads a file of a state directory as musterd does, and returns it in the shape of its JSON. */
type Loader = (state: string) => Promise<unknown>;

const loaders: Readonly<Record<string, Loader>> = {
  'assignments.json': loadAssignments,
  'files.json': (state) => openBundleTimestampsFile(state).load(),
  'firewall.json': loadFirewall,
  'full-backup.json': loadFullBackupTime,
  'images.json': (state) => loadNumbers(join(state, 'images.json')),
  'isolation.json': loadIsolation,
  'known-store.json': (state) => new EtcdIdentityFile(state).load(),
  'lease.json': (state) => new MachineLeaseFile({ state, runtime: state }, log).load(),
  'machines.json': async (state) => ({ machines: await new MachineAddressFile(state).load() }),
  'membership.json': readMembership,
  'mount-points.json': loadMountPoints,
  'names.json': (state) =>
    recordFile(join(state, 'names.json'), (f) => ({ lines: f.listOfTexts('lines') })).load(),
  'notes.json': (state) => recordFile(join(state, 'notes.json'), readMachineNotes).load(),
  'ports.json': (state) => loadNumbers(join(state, 'ports.json')),
  'revocations.json': async (state) => ({ revocations: await new RevocationFile(state).load() }),
};

/** `MajorityAlerts` shows nobody what it has read, and replaces the file as soon as etcd answers. */
export function canLoad(name: string): boolean {
  return name !== 'alerts.json';
}

export function loadStateFile(state: string, name: string): Promise<unknown> {
  const load = loaders[name];
  if (load === undefined) throw new Error(`add ${name} to the loaders in sample-state-files.ts`);
  return load(state);
}

const readJson = (state: string, name: string) =>
  JSON.parse(readFileSync(join(state, name), 'utf8'));

async function loadNumbers(path: string): Promise<unknown> {
  return Object.fromEntries(await openNumberMapFile(path, log).load());
}

function loadFullBackupTime(state: string): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const failing = { ...log, warn: reject };
    trackFullBackupTime(state, { report: ({ fullBackupAt }) => resolve(fullBackupAt) }, failing);
  });
}

/** The seal and the owner are checked while loading, and are not part of the result. */
async function loadAssignments(directory: string): Promise<unknown> {
  const { sha256, content } = readJson(directory, 'assignments.json');
  const { format, cluster, home } = content;
  const knownStore = new EtcdIdentityFile(directory);
  const loaded = await new AssignmentFile({ directory, home, knownStore, log }).load();
  const files = Object.fromEntries(loaded?.files ?? []);
  return { sha256, content: { format, cluster, home, ...loaded, files } };
}

/** Without etcd, the policies of the network come from their files. */
async function withoutEtcd(read: (registry: Registry) => Promise<unknown>): Promise<unknown> {
  const store = new MemoryStore();
  store.outage(true);
  const registry = openFakeRegistry(store, { machineId: 'm1', clock: new VirtualClock() });
  return read(registry).finally(() => registry.close());
}

function loadFirewall(stateDirectory: string): Promise<unknown> {
  return withoutEtcd(({ firewall: settings, machines, access }) => {
    const records = { settings, machines, followHolders: () => access.follow() };
    const options = {
      ...records,
      stateDirectory,
      isStoreCurrent: () => false,
      isOnHold: () => null,
    };
    return new FirewallPolicySource(options, () => undefined).read();
  });
}

function loadIsolation(stateDirectory: string): Promise<unknown> {
  return withoutEtcd(({ limits, machines, contact }) => {
    const records = {
      limits,
      machines,
      contact,
      revision: () => null,
      isStoreCurrent: () => false,
    };
    const firewall = { hasProcesses: async () => true };
    const options = { ...records, firewall, stateDirectory, clock: new VirtualClock() };
    return new IsolationPolicySource(options, () => undefined).read();
  });
}

/** The cleaner shows what it has loaded only by saving it again, which a new point makes it do. */
async function loadMountPoints(stateDirectory: string): Promise<unknown> {
  const host = memoryUnitHost(() => ({ texts: new Map() }));
  const cleaner = new MountPointCleaner({ stateDirectory, host, clock: new VirtualClock(), log });
  await cleaner.note('probe.service', ['/probe']);
  return { points: readJson(stateDirectory, 'mount-points.json').points.slice(0, -1) };
}
