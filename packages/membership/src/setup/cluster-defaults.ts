import { readFile } from 'node:fs/promises';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { Origin } from '@muster/core/model/unit';
import { firewallPortsOf } from '@muster/core/options/public-ports';
import type { EtcdConnectionConfig } from '@muster/host/config/membership';
import { openFirewallHost } from '@muster/network/firewall/firewall-host';
import type { Setup } from './setup.ts';

/**
 * Stores the settings of a new cluster, for `init` and thus for `musterctl setup`. A record that
 * exists is somebody's choice, or that of an interrupted run, and stays.
 * @param etcd - an external etcd, whose cluster may have had machines and clients for years
 */
export async function applyClusterDefaults(
  setup: Setup,
  units: UnitRegistry,
  { etcd, origin }: { etcd: EtcdConnectionConfig | null; origin: Origin },
): Promise<void> {
  setup.step('storing the settings');
  const before = (await units.cluster()).snapshot();
  if (etcd === null || before.units.size === 0)
    await units.policy.write({ placement: 'spread', rebalance: 'auto', origin }, 0);
  if (before.firewall !== null) return;
  const whyOpen =
    etcd === null
      ? (checkNoClients(before) ?? (await checkCanRunFirewall(setup)))
      : 'the cluster has --etcd';
  if (whyOpen === null)
    await units.policy.writeFirewall({ isOn: true, allow: [], closesEtcd: true, origin }, 0);
  else
    setup.note(
      `warning: the firewall stays off, so the ports of units are open (${whyOpen}); "musterctl cluster set firewall=on" turns it on`,
    );
}

/** The units of a former `musterd --dev` go on running, so `init` must not close their ports unasked. */
function checkNoClients({ units, files }: ClusterSnapshot): string | null {
  const served = units.values().find(({ name, hash, desiredState }) => {
    const { closed, hasAutoPort } = firewallPortsOf(name, files.get(hash));
    return desiredState !== 'inactive' && (closed.length > 0 || hasAutoPort);
  });
  return served === undefined ? null : `${served.name} may have clients already`;
}

const netAdminCapability = 1n << 12n;

/** Returns why musterd could not load the rules of the firewall on this machine, or null. */
async function checkCanRunFirewall({ config }: Setup): Promise<string | null> {
  // A shell that has entered a container may have capabilities that its services lack.
  const bounds = /^CapBnd:\s*(\w+)/m.exec(await readFile('/proc/1/status', 'utf8'))?.[1];
  if (bounds !== undefined && (BigInt(`0x${bounds}`) & netAdminCapability) === 0n)
    return 'the services of this machine lack CAP_NET_ADMIN';
  return openFirewallHost(config).probe();
}
