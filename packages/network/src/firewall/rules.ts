import { isIpNetwork } from '@muster/core/options/networks';
import type { PortClaim } from '@muster/core/options/ports';
import { ports as musterPorts } from '@muster/host/config/membership';
import { addressRules, familyOf, nftBlock, tableScripts, withSet } from '../nftables/script.ts';
import type { TablePair } from '../nftables/script.ts';

export type Port = Pick<PortClaim, 'protocol' | 'port' | 'address'>;

export interface FirewallRules {
  readonly closed: readonly Port[];
  /** The IP addresses of the cluster's machines. */
  readonly members: readonly string[];
  /** The networks of `firewall-allow=`. */
  readonly allow: readonly string[];
  /** The addresses that reach only etcd's port for clients. Strangers may share one behind NAT. */
  readonly etcdClients?: readonly string[];
}

export const firewallTables = { ordinary: 'muster-firewall', owned: 'muster-firewall-owned' };
export const firewallChain = 'prerouting';

/** The same rules give the same text, whatever their order. */
export function firewallScripts({
  closed,
  members,
  allow,
  etcdClients = [],
}: FirewallRules): TablePair<string> {
  const needsTracking = closed.some(({ protocol }) => protocol !== 'tcp');
  const drops = [...Map.groupBy(closed, matchOf)].flatMap(([match, ports]) =>
    withSet(match, [...new Set(ports.map(({ port }) => `${port}`))].sort(), 'drop'),
  );
  const rules = [
    // Judging only the first packet leaves open connections alone.
    'tcp flags & (syn | ack) != syn accept',
    'iif lo accept',
    'iifname "podman*" accept',
    // This is traffic that the machine only forwards.
    'fib daddr type unicast accept',
    ...(needsTracking ? ['ct direction reply accept'] : []),
    ...addressRules('saddr', [...new Set(members)].sort(), 'accept'),
    // Networks may overlap, which a set does not allow.
    ...allow.filter(isIpNetwork).map((network) => `${familyOf(network)} saddr ${network} accept`),
    ...addressRules(
      'saddr',
      [...new Set(etcdClients)].sort(),
      `tcp dport ${musterPorts.etcd} accept`,
    ),
    ...drops.sort(),
  ];
  return tableScripts(firewallTables, (priority) =>
    nftBlock(`chain ${firewallChain}`, [
      `type filter hook prerouting priority ${priority}`,
      ...rules,
    ]),
  );
}

/** This script has each kind of rule that needs a module of the kernel, for `nft --check`. */
export const firewallProbeScript = tableScripts(
  { ordinary: 'muster-probe', owned: 'muster-probe' },
  () => nftBlock('chain probe', ['fib daddr type unicast accept', 'ct direction reply accept']),
).owned;

function matchOf({ protocol, address }: Port): string {
  const ports = `meta l4proto ${protocol} th dport`;
  if (address === null || address === '0.0.0.0' || address === '::') return ports;
  return `${familyOf(address)} daddr ${address.replace(/%.*/, '')} ${ports}`;
}
