import {
  clientPorts,
  formatPortSpan,
  mergePortSpans,
  projectSliceName,
} from '@muster/core/confinement/sandbox';
import { tunnelPort } from '@muster/core/model/encryption';
import type { PortSpan, StoredLimits } from '@muster/core/model/limits';
import { addressRules, nftBlock, tableScripts, withSet } from '../nftables/script.ts';
import type { TablePair } from '../nftables/script.ts';

export type ProjectNetwork = Pick<StoredLimits, 'project' | 'ports' | 'connect' | 'createdAt'>;

/** The input of the rules. It is the same on all machines. */
export interface IsolationPolicy {
  /** All projects with limits, including the open ones. */
  readonly projects: readonly ProjectNetwork[];
  /** The IP addresses of the cluster's machines. */
  readonly addresses: readonly string[];
  /** Every machine has reported all its addresses, which only those of `init` and `join` do. */
  readonly hasAllAddresses?: true;
}

export const isolationTables = { ordinary: 'muster', owned: 'muster-owned' } as const;
export const refusalCounterPrefix = 'refused-';
export const confinedSliceName = 'confined.slice';

/** Stands for each slice that the rules do not know. No project can have this name. */
export const unknownProject = '_unknown';
/** These are the ports of DNS and of the proxy. */
const sharedPorts = '53, 80, 443';

export function isIsolated({ connect }: ProjectNetwork): boolean {
  return connect !== undefined;
}

/**
 * nft turns the path of a slice into the id of its cgroup, so all slices must exist.
 * @param cgroupPrefix - the path of the cgroup2 hierarchy below /sys/fs/cgroup, such as `unified/`
 */
export function isolationScripts(policy: IsolationPolicy, cgroupPrefix: string): TablePair<string> {
  return tableScripts(isolationTables, (priority) => tableBody(policy, cgroupPrefix, priority));
}

/** Returns a script with each kind of rule that needs a module of the kernel, for `nft --check`. */
export function isolationProbeScript(cgroupPrefix: string): string {
  const rules = [
    `socket cgroupv2 level 1 "${cgroupPrefix}init.scope" fib daddr type local accept`,
    ...refusalRules(unknownProject),
  ];
  const body = ['flags owner', counterOf(unknownProject), ...nftBlock('chain probe', rules)];
  return `${nftBlock('table inet muster-probe', body).join('\n')}\n`;
}

/** Deletes a project's chain and counter, if they exist. nft refuses while a rule uses them. */
export function removalScript(project: string): string {
  const table = `inet ${isolationTables.ordinary}`;
  return [`chain ${table} project-${project}`, `counter ${table} ${refusalCounterPrefix}${project}`]
    .map((object) => `add ${object}; delete ${object}`)
    .join('; ');
}

function tableBody(policy: IsolationPolicy, cgroupPrefix: string, priority: number): string[] {
  const top = `${cgroupPrefix}${confinedSliceName}`;
  const verdicts = policy.projects.map((each) => {
    const verdict = isIsolated(each) ? `goto project-${each.project}` : 'accept';
    return `"${top}/${projectSliceName(each.project)}" : ${verdict}`;
  });
  const isolated = policy.projects.filter(isIsolated);
  const closed = [...isolated, { project: unknownProject, ports: [] }];
  // A tag is a traffic class, because podman and VPNs give the bits of a packet's mark a meaning.
  const tags = new Map(isolated.map(({ project }, i) => [project, `6d75:${(i + 1).toString(16)}`]));
  return [
    ...closed.map(({ project }) => counterOf(project)),
    ...nftBlock('chain shared', sharedRules(policy)),
    ...closed.flatMap((each) => projectChain(each, tags.get(each.project))),
    ...ownListenerChains(tags, top, priority),
    ...nftBlock('chain confined', [
      'meta l4proto != { tcp, udp, udplite, sctp, dccp } accept',
      ...withSet('socket cgroupv2 level 2 vmap', verdicts, ''),
      `goto project-${unknownProject}`,
    ]),
    // Without BPF, as in a container, PID 1 creates the socket of a socket unit in its own cgroup.
    ...nftBlock(
      'chain sockets',
      closed.flatMap(({ project, ports }) =>
        withSet('th sport', portList(ports), `goto project-${project}`),
      ),
    ),
    ...nftBlock('chain output', [
      `type filter hook output priority ${priority}`,
      // Judging only the first packet leaves open connections alone, and needs no tracking.
      'tcp flags & (syn | ack) != syn accept',
      // The kernel's WireGuard leaves the unit's socket on the encrypted form of an accepted packet.
      `udp sport ${tunnelPort} udp dport ${tunnelPort} accept`,
      `socket cgroupv2 level 1 "${top}" goto confined`,
      `socket cgroupv2 level 1 "${cgroupPrefix}init.scope" goto sockets`,
    ]),
  ];
}

/** These rules accept the destinations that are open to every project, and return for the others. */
function sharedRules({ projects, addresses, hasAllAddresses }: IsolationPolicy): string[] {
  const owned = portList(projects.flatMap(({ ports }) => ports));
  return [
    `th dport { ${sharedPorts} } accept`,
    // If an address of a machine may be unknown, outside services with these ports are refused too.
    ...withSet('th dport', hasAllAddresses ? [] : owned, 'return'),
    // Without connection tracking, answers over UDP need these ports.
    `udp dport ${formatPortSpan(clientPorts)} ${withSet('udp dport !=', owned, '').join('')} accept`,
    'fib daddr type { local, broadcast, anycast, multicast } return',
    ...addressRules('daddr', addresses, 'return'),
    'accept',
  ];
}

function projectChain({ project, ports, connect = [] }: ProjectNetwork, tag?: string): string[] {
  const toListener = `oif lo tcp dport ${formatPortSpan(clientPorts)} meta priority set ${tag} accept`;
  return nftBlock(`chain project-${project}`, [
    ...withSet('th dport', portList([...ports, ...connect]), 'accept'),
    'jump shared',
    ...(tag === undefined ? [] : [toListener]),
    ...refusalRules(project),
  ]);
}

/**
 * Lets a project reach its own listeners on ports that the kernel has chosen, as build tools do.
 * Only the input hook knows the listener, so the packet carries the tag of its sender there.
 */
function ownListenerChains(
  tags: ReadonlyMap<string, string>,
  top: string,
  priority: number,
): string[] {
  return [
    ...nftBlock('chain input', [
      `type filter hook input priority ${priority}`,
      'iif != lo accept',
      'tcp flags & (syn | ack) != syn accept',
      ...[...tags].flatMap(([project, tag]) => [
        `meta priority ${tag} socket cgroupv2 level 2 "${top}/${projectSliceName(project)}" accept`,
        `meta priority ${tag} goto project-${project}`,
      ]),
    ]),
    // NAT takes a packet for a container's published port past the input hook.
    ...nftBlock('chain postrouting', [
      `type filter hook postrouting priority ${priority}`,
      ...withSet('oif != lo meta priority', [...tags.values()], 'drop'),
    ]),
  ];
}

function refusalRules(project: string): string[] {
  return [
    `limit rate 6/minute burst 10 packets log prefix "muster refused ${project}: " level info`,
    `counter name "${refusalCounterPrefix}${project}"`,
    'meta l4proto tcp reject with tcp reset',
    'reject',
  ];
}

function counterOf(project: string): string {
  return `counter ${refusalCounterPrefix}${project} { }`;
}

function portList(spans: readonly PortSpan[]): string[] {
  return mergePortSpans(spans).map(formatPortSpan);
}
