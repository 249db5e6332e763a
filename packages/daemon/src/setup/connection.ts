import { messageOf } from '@muster/core';
import { MemoryKnownStore, openEtcdAdmin, openRegistryOn } from '@muster/registry';
import type { EtcdAdmin, Registry } from '@muster/registry';
import type { EtcdLocation } from '../config/membership.ts';
import { readEtcdOptions } from '../servers/etcd-options.ts';
import { SetupError } from './setup.ts';
import type { Setup } from './setup.ts';

export interface Connection extends EtcdAdmin {
  readonly registry: Registry;
}

/** Connects to etcd with this machine's certificate. The connection ends with the process. */
export async function connect(setup: Setup, cluster: EtcdLocation): Promise<Connection> {
  const { config, facts, clock, log } = setup;
  const { prefix } = cluster;
  const options = await readEtcdOptions(cluster, config.state).catch((error: unknown) => {
    const remedy = cluster.etcd === null ? '' : '; see --etcd-ca, --etcd-cert and --etcd-key';
    throw new SetupError(`cannot read the certificates for etcd (${messageOf(error)})${remedy}`);
  });
  const admin = openEtcdAdmin({ ...options, prefix, ownAddress: facts.address });
  const knownStore = new MemoryKnownStore();
  const machineId = facts.id;
  const registry = openRegistryOn(admin.store, { prefix, machineId, clock, log, knownStore });
  return { ...admin, registry };
}
