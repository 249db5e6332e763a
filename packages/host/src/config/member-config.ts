import type { ConfigKey } from './config-keys.ts';
import type { Config, EtcdTls } from './config-model.ts';
import type { RawSetting } from './config-sources.ts';
import { etcdClientConfigOf, ports, roleMetadataKey, tlsPaths } from './membership.ts';
import type { EtcdConnectionConfig, Membership } from './membership.ts';

/**
 * Adds the settings that follow from `membership.json` to the operator's configuration.
 * @param address - where the API listens; null if the network is not up yet, which is no error
 */
export function configWithMembership(
  config: Config,
  membership: Membership,
  address: string | null,
): Config {
  const { role, prefix } = membership;
  const access = etcdClientConfigOf(membership, config.state);
  const tcp = address === null ? [] : [{ type: 'tcp' as const, host: address, port: ports.api }];
  return {
    ...config,
    membership,
    etcd: { ...config.etcd, prefix, endpoints: access.endpoints, tls: etcdTlsPathsOf(access) },
    machine: {
      ...config.machine,
      address: config.machine.address ?? membership.address ?? address,
      metadata: { ...config.machine.metadata, [roleMetadataKey]: role },
    },
    scheduler: { enabled: config.scheduler.enabled && role === 'server' },
    api: {
      ...config.api,
      listen: [...config.api.listen, ...tcp],
      tls: tlsPaths(config.state, 'api'),
    },
    // --dev is ignored, because `musterctl init` has taken over the data of its etcd.
    dev: false,
  };
}

export function etcdTlsPathsOf({ ca, cert, key }: EtcdConnectionConfig): EtcdTls | null {
  if (ca === null) return null;
  return { ca, client: cert === null || key === null ? null : { cert, key } };
}

/** Returns an error for each setting that `musterctl init` and `join` manage themselves. */
export function joinedConfigConflicts(settings: ReadonlyMap<ConfigKey, RawSetting>): string[] {
  return [...settings].flatMap(([key, { where, items }]) => {
    const isTcp = key === 'api.listen' && items.some((item) => item.startsWith('tcp:'));
    const isInsecure = key === 'api.insecure' && items[0] !== 'false';
    const isManaged = /^(etcd\.endpoints|(etcd|api)\.tls\.)/.test(key) && items.length > 0;
    if (!isTcp && !isInsecure && !isManaged) return [];
    const what = isTcp ? 'the TCP address in api.listen' : key;
    return [`${where}: remove ${what}: musterctl init and join set this up themselves`];
  });
}
