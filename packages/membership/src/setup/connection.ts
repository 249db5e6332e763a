import { fallbackOnError, messageOf, StoreUntrustedError } from '@muster/core';
import type { EtcdIdentityRecord } from '@muster/core';
import type { EtcdLocation } from '@muster/host';
import { MemoryIdentityStore, openEtcdAdmin, openRegistryOn } from '@muster/registry';
import type { EtcdAdmin, Registry } from '@muster/registry';
import { readEtcdOptions } from '@muster/servers';
import { serverName } from '@muster/trust';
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
  const { tls } = options;
  const byName = isByName && cluster.etcd === null && tls && { tls: { ...tls, serverName } };
  const admin = openEtcdAdmin({ ...options, ...byName, prefix, ownAddress: facts.address });
  const knownStore = new MemoryIdentityStore();
  knownStore.known = known;
  const machineId = facts.id;
  const registry = openRegistryOn(admin.store, { prefix, machineId, clock, log, knownStore });
  return { ...admin, registry };
}

/** Turns the error of a store that fails the identity check into `false`, and rethrows others. */
export const catchUntrustedStore = fallbackOnError(StoreUntrustedError, false);
