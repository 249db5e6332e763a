import { tunnelPort } from '@muster/core/model/encryption';
import { isIpNetwork } from '@muster/core/options/networks';
import { downloadSlice } from '@muster/core/recovery/restore';
import { addressRules, familyOf, nftBlock, tableScripts } from '../nftables/script.ts';
import type { TablePair } from '../nftables/script.ts';

/** Says whom the machines of a test restore may contact. */
export interface TrialPolicy {
  /** The networks of `--allow-outgoing`. */
  readonly allow: readonly string[];
  /** The IP addresses of the test cluster's machines. */
  readonly members: readonly string[];
}

export interface TrialHostFacts {
  /** The path of the cgroup2 hierarchy below /sys/fs/cgroup, such as `unified/`. */
  readonly cgroupPrefix: string;
  /** The account under which apt downloads, if the machine has one. */
  readonly apt: { readonly uid: string; readonly gid: string } | null;
}

export const trialTables = { ordinary: 'muster-trial', owned: 'muster-trial-owned' };
export const trialChain = 'outgoing';
/** nft turns the path of a slice into the id of its cgroup, so these have to be active. */
export const exemptSlices = ['muster.slice', downloadSlice];

/** The storage and the registries change their addresses, so their clients are exempt instead. */
export function trialScripts(
  { allow, members }: TrialPolicy,
  { cgroupPrefix, apt }: TrialHostFacts,
): TablePair<string> {
  const outgoing = [
    // Tracking may begin in the middle of an ssh session, and would misjudge its direction.
    'tcp flags & (syn | ack) != syn accept',
    'ct direction reply accept',
    'oif lo accept',
    'oifname "podman*" accept',
    // A minimal system has no /etc/protocols, without which nft lacks the name of ICMPv6.
    'meta l4proto { icmp, 58 } accept',
    'meta l4proto { tcp, udp } th dport 53 accept',
    // These are the ports of DHCP, NTP and DHCPv6.
    'udp dport { 67, 123, 547 } accept',
    `udp sport ${tunnelPort} udp dport ${tunnelPort} accept`,
    ...addressRules('daddr', members, 'accept'),
    ...allow.filter(isIpNetwork).map((network) => `${familyOf(network)} daddr ${network} accept`),
    'limit rate 6/minute burst 10 packets log prefix "muster test restore refused: " level info',
    'meta l4proto tcp reject with tcp reset',
    'reject',
  ];
  const exempt = [
    `socket cgroupv2 level 1 "${cgroupPrefix}muster.slice" accept`,
    `socket cgroupv2 level 2 "${cgroupPrefix}system.slice/${downloadSlice}" accept`,
    ...(apt === null ? [] : [`meta skuid ${apt.uid} meta skgid ${apt.gid} accept`]),
  ];
  return tableScripts(trialTables, (priority) => {
    const hook = (name: string, rules: readonly string[]): string[] =>
      nftBlock(`chain ${name}`, [
        `type filter hook ${name} priority ${priority}`,
        ...rules,
        `goto ${trialChain}`,
      ]);
    return [
      ...nftBlock(`chain ${trialChain}`, outgoing),
      ...hook('output', exempt),
      ...hook('forward', []),
    ];
  });
}
