import { keysNeedingRestart } from '../../packages/daemon/src/reload/reload-plan.ts';
import {
  configKeyNames,
  configKeys,
  environmentVariableOf,
} from '../../packages/host/src/config/config-keys.ts';
import type { ConfigKey } from '../../packages/host/src/config/config-keys.ts';
import { blocks, code } from './server-markdown.ts';

const meanings: Readonly<Record<ConfigKey, string>> = {
  'etcd.endpoints': 'The addresses of all etcd members.',
  'etcd.prefix':
    'The prefix of all keys in etcd. Clusters with different prefixes can share one etcd.',
  'etcd.compact':
    "How long the leader keeps etcd's history, and with it the [events](events.md). Set it to `off` if you compact etcd yourself.",
  'etcd.tls.ca': "The CA of etcd's certificates. It is required for `https` endpoints.",
  'etcd.tls.cert': 'The client certificate that musterd presents to etcd.',
  'etcd.tls.key': 'The private key of `etcd.tls.cert`.',
  'machine.address':
    'The address at which other machines reach this one. By default, musterd uses the address of the default route, and checks it every 30 s.',
  'machine.hosts':
    'The file to which musterd writes the names for [service discovery](../networking.md#the-hosts-file). The default is `/etc/hosts`, or `off` with `--user` and `--dev`. Change it if `/etc/hosts` is read-only or managed by another program.',
  'machine.metadata': 'Names and values that units can select with `MachineMetadata=`.',
  'machine.reserve.cpu':
    'The CPUs that are set aside for the system, and that units cannot reserve.',
  'machine.reserve.memory':
    'The memory that is set aside for the system. The default is a tenth of the memory, but at most 1 GiB.',
  'machine.reserve.disk':
    "The space on the state directory's disk that is set aside for the system. Uploaded files do not use it either.",
  'machine.tasks':
    'The limit for the sum of `TasksMax=` of all units on this machine. Without it, `TasksMax=` does not affect placement.',
  'machine.ttl':
    "The duration of the machine's lease. After this long without a renewal, the machine is unreachable and its units start elsewhere.",
  'agent.enabled':
    'Whether this machine runs units. With `false`, its units move away, a unit that no other machine can take becomes pending, and global units stop here. A reload is enough to turn the agent off; only turning it on needs a restart.',
  'agent.poll': 'How often the agent checks its units.',
  'agent.away': 'How long this machine keeps its units after musterd was stopped on purpose.',
  'agent.offline':
    'How long musterd waits for etcd after a boot before it [starts units without etcd](../guarantees.md#booting-without-etcd). With `off`, it never does.',
  'agent.manager': 'The systemd instance that runs the units.',
  'scheduler.enabled': 'Whether this machine can become the leader.',
  'api.listen':
    'The addresses of the [HTTP API](api.md). The default is `muster.sock` in the runtime directory. A TCP address needs all keys of `api.tls`, or `api.insecure: true`. In a cluster of several machines, each machine needs a TCP address, because journals and live states come from the machine that runs the unit.',
  'api.insecure':
    'Whether TCP is served without TLS. **With `true`, anyone who can connect is an admin, and so has root rights on every machine.**',
  'api.tls.ca': 'The CA of the certificates of clients and other machines.',
  'api.tls.cert': "This machine's certificate.",
  'api.tls.key': 'The private key of `api.tls.cert`.',
  'api.tokenlimit': "The number of items on one page of fleet's API.",
  'updates.needed':
    'A command that adds to the [built-in detection](../../guides/reboots.md#how-muster-detects-that-a-reboot-is-needed) of needed reboots. It must exit with status 0 if the machine needs a reboot, and with 1 if not.',
  'updates.reboot': 'A command that reboots the machine. By default, musterd asks logind.',
  'backups.enabled':
    'Whether this server saves [automatic backups](../backups.md#automatic-backups).',
  'backups.recipients': 'The public keys of age for which it encrypts them.',
  'log.level': 'The least severe level that musterd logs.',
  state:
    'The directory for data that survives a reboot. The default is `/var/lib/muster`, or with `--user`, `muster` in `$XDG_STATE_HOME` (`~/.local/state`).',
  runtime:
    'The directory for data that a reboot clears. The default is `/run/muster`, or with `--user`, `muster` in `$XDG_RUNTIME_DIR`.',
};

const shapes = { text: '', list: 'a list of ', map: 'a map of ' };

export function configurationParts(): Record<string, string> {
  const keys = configKeyNames.map((key) => {
    const { kind, expected, default: fallback } = configKeys[key];
    const facts = [
      `- Value: ${shapes[kind]}${expected}`,
      ...(fallback === null ? [] : [`- Default: ${code(fallback)}`]),
      `- Variable: ${code(environmentVariableOf(key))}`,
      `- A change needs: ${keysNeedingRestart.has(key) ? '**a restart**' : 'a reload'}`,
    ];
    return blocks(`### ${key}`, meanings[key], facts.join('\n'));
  });
  return { keys: blocks(...keys) };
}
