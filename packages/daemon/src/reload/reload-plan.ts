import { isAbsolute, join, relative } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { configKeyNames } from '@muster/host/config/config-keys';
import type { ConfigKey } from '@muster/host/config/config-keys';
import type { Config } from '@muster/host/config/config-model';
import type { ListenAddress } from '@muster/host/config/config-values';

/** The effect of a reload on a running musterd. */
interface ReloadPlan {
  /** The new configuration, but with the old values of keys that need a restart. */
  readonly config: Config;
  /** The keys whose new values apply at once, in the order of the documentation. */
  readonly changed: readonly ConfigKey[];
  /** The keys whose new values apply only after a restart. */
  readonly waiting: readonly ConfigKey[];
}

/**
 * The keys whose changes need a restart of musterd. They determine connections, leases or
 * directories that cannot be replaced while musterd runs.
 */
export const keysNeedingRestart: ReadonlySet<ConfigKey> = new Set<ConfigKey>([
  'etcd.endpoints',
  'etcd.prefix',
  'etcd.tls.ca',
  'etcd.tls.cert',
  'etcd.tls.key',
  'machine.ttl',
  'agent.enabled',
  'agent.manager',
  'scheduler.enabled',
  'state',
  'runtime',
]);

const valueOf: Readonly<Record<ConfigKey, (config: Config) => unknown>> = {
  'etcd.endpoints': ({ etcd }) => etcd.endpoints,
  'etcd.prefix': ({ etcd }) => etcd.prefix,
  'etcd.compact': ({ etcd }) => etcd.compactMs,
  'etcd.tls.ca': ({ etcd }) => etcd.tls?.ca,
  'etcd.tls.cert': ({ etcd }) => etcd.tls?.client?.cert,
  'etcd.tls.key': ({ etcd }) => etcd.tls?.client?.key,
  'machine.address': ({ machine }) => machine.address,
  'machine.hosts': ({ machine }) => machine.hosts,
  'machine.metadata': ({ machine }) => machine.metadata,
  'machine.reserve.cpu': ({ machine }) => machine.reserve.milliCpus,
  'machine.reserve.memory': ({ machine }) => machine.reserve.memory,
  'machine.reserve.disk': ({ machine }) => machine.reserve.disk,
  'machine.tasks': ({ machine }) => machine.tasks,
  'machine.ttl': ({ machine }) => machine.ttlSeconds,
  'agent.enabled': ({ agent }) => agent.enabled,
  'agent.poll': ({ agent }) => agent.pollMs,
  'agent.away': ({ agent }) => agent.awaySeconds,
  'agent.offline': ({ agent }) => agent.offlineMs,
  'agent.manager': ({ agent }) => agent.manager,
  'scheduler.enabled': ({ scheduler }) => scheduler.enabled,
  'api.listen': ({ api }) => api.listen,
  'api.insecure': ({ api }) => api.insecure,
  'api.tls.ca': ({ api }) => api.tls?.ca,
  'api.tls.cert': ({ api }) => api.tls?.cert,
  'api.tls.key': ({ api }) => api.tls?.key,
  'api.tokenlimit': ({ api }) => api.tokenLimit,
  'updates.needed': ({ updates }) => updates.needed,
  'updates.reboot': ({ updates }) => updates.reboot,
  'backups.enabled': ({ backups }) => backups.enabled,
  'backups.recipients': ({ backups }) => backups.recipients,
  'log.level': ({ log }) => log.level,
  state: ({ state }) => state,
  runtime: ({ runtime }) => runtime,
};

/**
 * @param running - the configuration that is in use
 * @param next - the configuration as it was just read; it has to be valid
 */
export function planConfigReload(running: Config, next: Config): ReloadPlan {
  const config = merge(running, next);
  const differ = (a: Config, b: Config): ConfigKey[] =>
    configKeyNames.filter((key) => !isDeepStrictEqual(valueOf[key](a), valueOf[key](b)));
  return {
    config,
    changed: differ(running, config),
    waiting: differ(config, next).filter((key) => keysNeedingRestart.has(key)),
  };
}

/**
 * Combines the new values with the old ones of keys that need a restart. Each case is written out,
 * because some values depend on others.
 */
function merge(running: Config, next: Config): Config {
  const { dev, state, runtime, scheduler } = running;
  const { prefix, tls } = running.etcd;
  // With muster's own etcd, musterd switches to new endpoints without a restart.
  const { endpoints } = running.membership?.etcd === null ? next.etcd : running.etcd;
  const { manager } = running.agent;
  // An agent can be turned off at any time, but turned on only by a restart.
  const enabled = running.agent.enabled && next.agent.enabled;
  // The default of `machine.hosts` depends on `agent.manager`, which needs a restart.
  const { hosts } = manager === next.agent.manager ? next.machine : running.machine;
  const listen = next.api.listen.map((each) => keepInDirectory(each, runtime, next.runtime));
  return {
    ...next,
    dev,
    etcd: { ...next.etcd, endpoints, prefix, tls },
    machine: { ...next.machine, hosts, ttlSeconds: running.machine.ttlSeconds },
    agent: { ...next.agent, enabled, manager },
    scheduler,
    api: { ...next.api, listen },
    state,
    runtime,
  };
}

/** A change of `runtime` needs a restart, so this maps sockets in the new directory to the old. */
function keepInDirectory(address: ListenAddress, old: string, next: string): ListenAddress {
  if (address.type !== 'unix') return address;
  const inside = relative(next, address.path);
  if (inside.startsWith('..') || isAbsolute(inside)) return address;
  return { type: 'unix', path: join(old, inside) };
}
