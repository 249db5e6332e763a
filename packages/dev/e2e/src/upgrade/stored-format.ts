import { untilText } from '@muster/lab/lab';
import type { Lab } from '@muster/lab/lab';
import type { ClusterProblemsBody } from '@muster/protocol/bodies';

/** Runs etcdctl against one member of etcd. */
export type Etcdctl = (...args: readonly string[]) => Promise<string>;

/** Asks the etcd of a server from that server's network, so that its firewall may be on. */
export function etcdOn(lab: Lab, server: number): Etcdctl {
  return async (...args) => {
    const { pid, address } = await lab.machine(server);
    const tls = `/proc/${pid}/root/var/lib/muster/tls`;
    const keys = [`--cacert=${tls}/etcd-ca.pem`, `--cert=${tls}/etcd-cert.pem`];
    const options = [`--endpoints=https://${address}:7451`, ...keys, `--key=${tls}/key.pem`];
    return lab.net('nsenter', `--net=/proc/${pid}/ns/net`, 'etcdctl', ...options, ...args);
  };
}

export async function storedFormat(etcdctl: Etcdctl): Promise<number> {
  return JSON.parse(await etcdctl('get', '--print-value-only', '/muster/cluster')).format;
}

/** Waits until exactly these machines have a presence. */
export async function untilPresent(
  etcdctl: Etcdctl,
  machines: readonly { readonly id: string }[],
): Promise<void> {
  const prefix = '/muster/machine/';
  const keys = machines.map(({ id }) => prefix + id).sort();
  await untilText(() => etcdctl('get', '--keys-only', '--prefix', prefix), keys.join('\n\n'));
}

export async function untilUpgradeIsFinished(etcdctl: Etcdctl): Promise<void> {
  await untilText(async () => `format ${await storedFormat(etcdctl)}`, 'format 2');
}

/** Returns what the upgrade waits for, as lines of `CODE: TEXT`. */
export async function upgradeWaitsFor(lab: Lab, server: number): Promise<string> {
  const status: Pick<ClusterProblemsBody, 'upgradeWaitsFor'> = JSON.parse(
    await lab.sh(server, 'musterctl status -o json'),
  );
  return (status.upgradeWaitsFor ?? []).map(({ code, text }) => `${code}: ${text}`).join('\n');
}
