import type { EtcdIdentityRecord } from '@muster/core/interfaces/local-state';
import { fallbackOnError, messageOf, StoreUntrustedError } from '@muster/core/runtime/errors';
import type { EtcdLocation } from '@muster/host/config/membership';
import { MemoryIdentityStore } from '@muster/registry/fake-registry';
import { openEtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import { openRegistryOn } from '@muster/registry/registry';
import type { Registry } from '@muster/registry/registry';
import { requestEtcdAdmission } from '@muster/servers/members/etcd-admission';
import { readEtcdOptions } from '@muster/servers/members/etcd-options';
import { serverName } from '@muster/trust/names';
import { SetupError } from './setup.ts';
import type { Setup } from './setup.ts';

export interface EtcdConnection extends EtcdAdmin {
  readonly registry: Registry;
}

interface ConnectOptions {
  /** The identity that the store must have. If absent, any store is trusted. */
  readonly known?: EtcdIdentityRecord | null;
  /** Accepts the certificate of any server of the cluster, even one issued for another address. */
  readonly isByName?: boolean;
}

/** Connects to etcd with this machine's certificate. The connection ends with the process. */
export async function connectToEtcd(
  setup: Setup,
  cluster: EtcdLocation,
  { known = null, isByName = false }: ConnectOptions = {},
): Promise<EtcdConnection> {
  const { config, facts, clock, log } = setup;
  const { prefix } = cluster;
  const options = await readEtcdOptions(cluster, config.state).catch((error: unknown) => {
    const remedy = cluster.etcd === null ? '' : '; see --etcd-ca, --etcd-cert and --etcd-key';
    throw new SetupError(`cannot read the certificates for etcd (${messageOf(error)})${remedy}`);
  });
  await askForAdmission(setup, cluster);
  const { tls } = options;
  const byName = isByName && cluster.etcd === null && tls && { tls: { ...tls, serverName } };
  const admin = openEtcdAdmin({ ...options, ...byName, prefix, ownAddress: facts.address });
  const knownStore = new MemoryIdentityStore();
  knownStore.known = known;
  const machineId = facts.id;
  const registry = openRegistryOn(admin.store, { prefix, machineId, clock, log, knownStore });
  return { ...admin, registry };
}

/**
 * Asks the servers to let this machine through their firewalls, and waits for the first answer.
 * @returns false if the cluster has revoked or forgotten it, and null if no server has answered
 */
export async function askForAdmission(
  { config }: Setup,
  { etcd, servers }: EtcdLocation,
): Promise<boolean | null> {
  if (etcd !== null) return null;
  const answers = servers.map((server) => requestEtcdAdmission(config.state, server));
  return Promise.any(answers).then(
    ({ isMember }) => isMember,
    () => null,
  );
}

/** Turns the error of a store that fails the identity check into `false`, and rethrows others. */
export const catchUntrustedStore = fallbackOnError(StoreUntrustedError, false);
