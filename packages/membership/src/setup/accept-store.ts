import { join } from 'node:path';
import { wouldKeepAfterRestore } from '@muster/agent/decide/kept';
import type { EtcdIdentityRecord, UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { TrustRestoredEtcdRequest } from '@muster/core/interfaces/setup';
import type { Assignment } from '@muster/core/model/assignment';
import { fallbackOnError } from '@muster/core/runtime/errors';
import { readEtcdTls } from '@muster/host/config/tls-files';
import { systemctl } from '@muster/host/runtime/run-program';
import { StateFileDamagedError } from '@muster/host/state-files/state-file';
import { EtcdIdentityFile } from '@muster/host/state-files/store-identity-file';
import { MemoryIdentityStore } from '@muster/registry/fake-registry';
import { openEtcdAdmin } from '@muster/registry/members/etcd-admin';
import { openRegistryOn } from '@muster/registry/registry';
import type { Store } from '@muster/registry/store/store';
import { readEtcdUnverified } from '@muster/registry/view/peek-at-store';
import type { UnverifiedStoreRead } from '@muster/registry/view/peek-at-store';
import { stepDownMarkerFile, steppedDownMessage } from '@muster/servers/notices/notice-files';
import { FileCheckpointStore } from '@muster/systemd/manager/checkpoint-store';
import { catchUntrustedStore } from './connection.ts';
import { localApiClient, musterdService } from './services.ts';
import { SetupError, waitFor } from './setup.ts';
import type { Setup } from './setup.ts';

type Service = (verb: 'stop' | 'restart') => Promise<unknown>;

const maxListed = 40;

/**
 * Makes this machine's musterd trust the store that it is configured for, and keep the units that
 * this would stop or restart. Nothing changes before the operator confirms. It is safe to repeat.
 */
export async function trustConfiguredEtcd(
  setup: Setup,
  { isDryRun }: TrustRestoredEtcdRequest,
  service: Service = (verb) => systemctl(verb, musterdService),
): Promise<void> {
  const { config, facts, log, say, ask, step } = setup;
  const steppedDownFor = await stepDownMarkerFile(config.state).load();
  if (steppedDownFor !== null) throw new SetupError(steppedDownMessage(steppedDownFor));
  const file = new EtcdIdentityFile(config.state);
  const directory = join(config.runtime, 'units');
  const checkpoints = new FileCheckpointStore({ directory, bootId: facts.bootId, log });
  const known = await file.load().catch(fallbackOnError(StateFileDamagedError, undefined));
  const units = [...(await checkpoints.load()).values()];
  if (known === null && units.length === 0)
    throw new SetupError('this machine has never used an etcd, so there is nothing to accept');
  step('reading etcd');
  const peek = await readStore(setup);
  const isTrusted =
    known != null && (await checkStore(setup, known).then(() => true, catchUntrustedStore));
  if (isTrusted) say('This machine has accepted its etcd, but musterd does not work with it.');
  else
    for (const line of [storeSentence(known ?? null, peek), ...keptLines(units, peek)]) say(line);
  if (isDryRun) return;
  await ask(isTrusted ? 'Restart musterd?' : question(known ?? null, peek));
  if (!isTrusted) {
    const { keepsNoUnits: _, ...accepted } = await checkStore(setup, null);
    if (peek.clusterId !== null && accepted.clusterId !== peek.clusterId)
      throw new SetupError('etcd holds another cluster by now: run this command again');
    step('stopping musterd');
    await service('stop');
    await markAsEarlier(checkpoints, accepted);
    await file.save(accepted);
  }
  step('starting musterd');
  await service('restart');
  const hint = 'see journalctl -u musterd, and run this command again';
  const client = localApiClient(setup);
  const probe = (): Promise<boolean> => client.restore().then(() => true);
  await waitFor(setup, { what: 'musterd to use etcd', hint }, probe);
  say(
    'musterd trusts etcd. Accept it on each machine; "musterctl accept" then lists the unmanaged units.',
  );
}

async function readStore(setup: Setup): Promise<UnverifiedStoreRead> {
  const store = await openStore(setup);
  try {
    return await readEtcdUnverified(store, setup.config.etcd.prefix, setup.facts.id);
  } finally {
    await store.close();
  }
}

async function openStore({ config: { etcd }, facts }: Setup): Promise<Store> {
  const tls = etcd.tls === null ? {} : { tls: await readEtcdTls(etcd.tls) };
  const { endpoints, prefix } = etcd;
  return openEtcdAdmin({ endpoints, prefix, ...tls, ownAddress: facts.address }).store;
}

/**
 * Verifies the store's identity as musterd does, and returns the record that musterd would save.
 * @param known - null accepts any store, and creates a cluster in an empty one
 * @throws {StoreUntrustedError}
 */
async function checkStore(
  setup: Setup,
  known: EtcdIdentityRecord | null,
): Promise<EtcdIdentityRecord> {
  const { config, facts, clock, log } = setup;
  const knownStore = new MemoryIdentityStore();
  knownStore.known = known;
  const options = { prefix: config.etcd.prefix, machineId: facts.id, clock, log, knownStore };
  const registry = openRegistryOn(await openStore(setup), options);
  try {
    await registry.units.machine(facts.id);
  } finally {
    await registry.close();
  }
  const after = await knownStore.load();
  if (after === null) throw new SetupError('etcd has changed: run this command again');
  return after;
}

/**
 * Clears `acceptedAt` in checkpoints where it equals the new one, because the agent keeps only
 * units with another value. They can be equal because a wiped store counts its revisions anew.
 */
async function markAsEarlier(
  checkpoints: FileCheckpointStore,
  accepted: EtcdIdentityRecord,
): Promise<void> {
  for (const { acceptedAt, ...checkpoint } of (await checkpoints.load()).values()) {
    if (acceptedAt === accepted.acceptedAt) await checkpoints.save(checkpoint);
  }
}

function storeSentence(
  known: EtcdIdentityRecord | null,
  { clusterId }: UnverifiedStoreRead,
): string {
  if (clusterId === null)
    return 'etcd is EMPTY: it was wiped, or is another one. If there is a backup, restore that first.';
  if (known === null)
    return `etcd holds cluster ${clusterId}. This machine has lost the record of its own.`;
  if (clusterId !== known.clusterId)
    return `etcd holds ANOTHER cluster, ${clusterId}. This machine belongs to ${known.clusterId}.`;
  return `etcd holds this machine's cluster, but not as the machine knew it: it was restored, or is a copy.`;
}

function question(known: EtcdIdentityRecord | null, { clusterId }: UnverifiedStoreRead): string {
  if (clusterId === null)
    return 'Begin a new cluster in it, without the units, machines and logins of the old one?';
  return clusterId === known?.clusterId
    ? 'Go on with the restored etcd?'
    : 'Make this machine a part of that cluster?';
}

function keptLines(
  units: readonly UnitCheckpoint[],
  { assignments }: UnverifiedStoreRead,
): string[] {
  const kept = units
    .filter((each) => wouldKeepAfterRestore(each, assignments.get(each.unit) ?? null))
    .sort((a, b) => (a.unit < b.unit ? -1 : 1));
  const own = new Set(units.map(({ unit }) => unit));
  const starting = [...assignments.values()].filter(
    ({ unit, desiredState }) => desiredState === 'launched' && !own.has(unit),
  );
  const lines = [
    ...kept.map(
      (each) => `${each.unit} will be unmanaged: ${whyKept(each, assignments.get(each.unit))}`,
    ),
    ...starting.map(({ unit }) => `${unit} will start: only etcd has it`),
  ];
  if (lines.length === 0) return ['It has the units of this machine as they are.'];
  const more = lines.length > maxListed ? [`and ${lines.length - maxListed} more`] : [];
  return [...lines.slice(0, maxListed), ...more].map((line) => `  ${line}`);
}

function whyKept({ hash }: UnitCheckpoint, assignment: Assignment | undefined): string {
  if (assignment === undefined) return 'etcd does not have it here';
  return assignment.hash === hash ? 'etcd would stop it' : 'etcd has another unit file';
}
