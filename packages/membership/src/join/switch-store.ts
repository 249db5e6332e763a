import { isSameRestore } from '@muster/core/recovery/notice';
import type { Membership } from '@muster/host/config/membership';
import { writeMembership } from '@muster/host/state-files/membership-file';
import { EtcdIdentityFile } from '@muster/host/state-files/store-identity-file';
import { lastActedOnRevision } from '@muster/registry/view/store-identity';
import { LocalEtcd } from '@muster/servers/members/local-etcd';
import { trustRestoredEtcd } from '@muster/servers/notices/accept-restored-store';
import { stepDownMarkerFile } from '@muster/servers/notices/notice-files';
import { etcdMemberOfMachine } from '../address/record-address.ts';
import { connectToEtcd, catchUntrustedStore } from '../setup/connection.ts';
import type { EtcdConnection } from '../setup/connection.ts';
import type { Setup } from '../setup/setup.ts';
import type { RejoinDecisionInput } from './evaluate-rejoin.ts';

/**
 * Whether musterd would trust the store of these servers.
 * @throws {StoreUnavailableError}
 */
export async function isStoreTrusted(setup: Setup, cluster: Membership): Promise<boolean> {
  const known = await new EtcdIdentityFile(setup.config.state).load();
  const { registry } = await connectToEtcd(setup, cluster, { known });
  return registry.access.holder(cluster.machine).then(() => true, catchUntrustedStore);
}

/** Returns the state of the store that this machine has used so far. */
export async function inspectOwnStore(
  setup: Setup,
  membership: Membership,
): Promise<RejoinDecisionInput['own']> {
  const known = await new EtcdIdentityFile(setup.config.state).load();
  // Try each server separately, because some of them may belong to the restored store by now.
  const answers = membership.servers.map((server) =>
    isStoreTrusted(setup, { ...membership, servers: [server] }).catch(() => false),
  );
  return {
    restore: known?.restore ?? null,
    revision: known === null ? 0 : lastActedOnRevision(known),
    isStoreWorking: (await Promise.all(answers)).includes(true),
  };
}

/** Returns the highest revision that this machine has acted on, or 0 if it knows of no restore. */
export async function lastRevisionIfRestored(state: string): Promise<number> {
  const known = await new EtcdIdentityFile(state).load();
  return known?.restore === undefined ? 0 : lastActedOnRevision(known);
}

/**
 * Writes the membership. If musterd does not trust its store, this also sets the old etcd data
 * aside and accepts the new store, so that the units here are kept. musterd must not be running.
 */
export async function switchToStore(
  setup: Setup,
  membership: Membership,
  { registry, roster, members }: EtcdConnection,
): Promise<void> {
  const { config, step } = setup;
  const { state } = config;
  if (await isStoreTrusted(setup, membership)) {
    await writeMembership(state, membership);
    return stepDownMarkerFile(state).remove();
  }
  const own = etcdMemberOfMachine(membership.machine, await roster.read(), await members.list());
  // Keep etcd's data only if the local etcd is already a running member of the new store.
  if (own === undefined || !(await members.answers(own))) {
    step("setting etcd's data aside");
    await new LocalEtcd(state).setAside();
  }
  step('saving the servers');
  await writeMembership(state, membership);
  step('accepting the data');
  const { clusterId, restore } = (await registry.units.cluster()).snapshot();
  const file = new EtcdIdentityFile(state);
  if (restore !== null && !isSameRestore(restore, (await file.load())?.restore ?? null)) {
    return trustRestoredEtcd(state, { clusterId, restore });
  }
  const { revision } = await roster.read();
  await file.save({ clusterId, revision, acceptedAt: revision });
}
