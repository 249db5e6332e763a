import { StoreUntrustedError } from '@muster/core/runtime/errors';
import { readEtcdTls } from '@muster/host/config/tls-files';
import { openEtcdAdmin } from '@muster/registry/members/etcd-admin';
import { openRegistryOn } from '@muster/registry/registry';
import type { DevEtcd } from '@muster/servers/dev-etcd/dev-etcd';
import { LastStoreContactFile } from '@muster/servers/notices/poll-for-restore';
import { OutageLog } from '@muster/telemetry/outage-log';
import { openCheckpointStore } from './create-agent.ts';
import type { DaemonContext } from './daemon-context.ts';

/**
 * Opens the connection to etcd, without waiting for a response.
 * @throws {StoreUntrustedError} if units run here, but no state file says for which cluster
 */
export async function openEtcdRegistry(
  context: Omit<DaemonContext, 'registry' | 'admin'>,
  { etcd, objection }: { etcd: DevEtcd | null; objection: () => Promise<string | null> },
): Promise<Pick<DaemonContext, 'registry' | 'admin'>> {
  const { config, clock, log, knownStore, acceptStore, metrics, status } = context;
  const { machine } = context.running;
  if (!acceptStore && (await knownStore.load()) === null) {
    const checkpoints = await openCheckpointStore(config, machine.bootId, log).load();
    if (checkpoints.size > 0) {
      throw new StoreUntrustedError(
        `units of a cluster run here, but ${config.state} does not say of which; start musterd once with --accept-store to join the one that is configured`,
      );
    }
  }
  const tls = config.etcd.tls === null ? null : await readEtcdTls(config.etcd.tls);
  const outage = new OutageLog({ code: 'store-unavailable', name: 'etcd', clock, log });
  const shared = { prefix: config.etcd.prefix, log: log.child({ component: 'registry' }) };
  const admin = openEtcdAdmin({
    ...shared,
    endpoints: etcd === null ? config.etcd.endpoints : [etcd.endpoint],
    ...(tls === null ? {} : { tls }),
    ownAddress: config.membership?.address ?? machine.address,
  });
  const registry = openRegistryOn(admin.store, {
    ...shared,
    machineId: machine.id,
    clock,
    knownStore,
    objection,
    answeredBefore: await new LastStoreContactFile(config.runtime, machine.bootId).load(),
    isEtcdManaged: config.membership?.etcd === null,
    machineTtlMs: config.machine.ttlSeconds * 1000,
    observer: {
      ...metrics.registry,
      contact: (isUnbroken, error) => {
        status.isStoreSilent = !isUnbroken;
        status.changed();
        if (isUnbroken) outage.ended();
        else outage.began(error);
      },
    },
  });
  const close = async (): Promise<void> => {
    outage.close();
    await registry.close();
  };
  return { registry: { ...registry, close }, admin };
}
