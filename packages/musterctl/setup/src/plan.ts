import { tunnelPackages } from '@muster/core/model/encryption';
import { isPublicAddress } from '@muster/core/model/firewall';
import { isUnsupportedVersion, previousRelease } from '@muster/core/model/releases';
import { isSupportedHaproxy } from '@muster/core/routes/proxy-unit';
import { manualPage } from '@muster/core/runtime/manual';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { HostFacts, Member, Role } from './probe.ts';

export interface SetupWishes {
  /** The Debian packages of `--install`. */
  readonly install: readonly string[];
  readonly role?: Role | undefined;
  readonly name?: string | undefined;
  /** The file of `--restore`. */
  readonly restore?: string | undefined;
  /** Accepts hosts whose HAProxy is too old, or that would lose the rollback of an OS update. */
  readonly force?: boolean | undefined;
  /** The processors for which there is a package. */
  readonly architectures: readonly string[];
  /** Maps the name of each login on this computer to the fingerprint of its cluster. */
  readonly logins: ReadonlyMap<string, string>;
}

/** The machines that the cluster has already, also those that the user has not named. */
export interface ClusterFacts {
  readonly servers: readonly {
    readonly machine: string | null;
    readonly name: string;
    readonly address: string;
    readonly isDown: boolean;
    /** The server was forgotten or has left, and is listed only until its vote is gone. */
    readonly isLeaving: boolean;
  }[];
  readonly present: readonly {
    readonly id: string;
    readonly hostname: string;
    readonly address: string | null;
    readonly version: string;
  }[];
  /** The Debian packages that earlier runs of setup have installed. */
  readonly packages: readonly string[];
  readonly isEncrypted?: boolean;
  /** The firewall is on, and its stored setting does not say whether it closes etcd's port. */
  readonly leavesEtcdOpen?: boolean;
  /** The cluster has `encryption=off` by choice, and not by default. */
  readonly isEncryptionTurnedOff?: boolean;
  /** The last `encryption=on` has failed its test of the tunnel. */
  readonly isEncryptionRefused?: boolean;
  /** The IDs of the machines that can still take a package update back. */
  readonly soaking?: readonly string[];
  /** The releases of the machines' operating systems, as far as they are known. */
  readonly releases?: readonly {
    readonly machine: string;
    readonly hostname: string;
    readonly release: string;
  }[];
}

export interface HostPlan extends HostFacts {
  readonly role: Role;
  /** The ID of the lost server whose address the host has, and whose place it takes. */
  readonly replaces: string | null;
  readonly installsMuster: boolean;
  /** The Debian packages to install. */
  readonly packages: readonly string[];
  /** More packages to install, without which setup goes on. */
  readonly optionalPackages: readonly string[];
  readonly step: 'init' | 'join' | null;
}

/** Each new machine gets the programs for the proxy and the firewall. */
export const basePackages = ['haproxy', 'nftables'];
/** A move with data needs this on both machines, so members get it too. */
export const dataMovePackage = 'rsync';
/** The probe adds this package to wireguard-tools on a host whose kernel has no WireGuard. */
const userspaceWireguard = 'wireguard-go';
/** A new host may have no package lists yet, in which case only its release tells the version. */
const oldHaproxyVersions: Readonly<Record<string, string>> = {
  'Debian 10': '1.8',
  'Debian 11': '2.2',
  'Ubuntu 20.04': '2.0',
  'Ubuntu 22.04': '2.4',
};

/**
 * Divides the packages that a host is to get. One that the cluster only remembers may not exist in
 * the host's release, and is optional unless muster itself needs it.
 */
export function dividePackages(
  names: readonly string[],
  install: SetupWishes['install'],
): Pick<HostPlan, 'packages' | 'optionalPackages'> {
  const required = new Set([...basePackages, ...tunnelPackages, userspaceWireguard, ...install]);
  return {
    packages: names.filter((name) => required.has(name)),
    optionalPackages: names.filter((name) => !required.has(name)),
  };
}

export function intactMembershipOf({ member }: HostFacts): Member | null {
  return member === 'damaged' ? null : member;
}

export function isNewHost({ member, pending }: HostFacts): boolean {
  return member === null && pending === null;
}

/** Returns the ports on which a host receives visitors, or will once there is a route. */
export function proxyPortsOf({ step, proxyPorts }: HostPlan): readonly number[] {
  return step !== null || proxyPorts.includes(80) ? [80, 443] : proxyPorts;
}

/**
 * Returns the server on which commands of the cluster run, or the host that will start the cluster.
 * @throws {CommandFailedError} with all reasons why setup must not begin
 */
export function chooseFirstServer<T extends HostFacts>(
  hosts: readonly T[],
  wishes: SetupWishes,
): T {
  const members = hosts.filter((host) => intactMembershipOf(host) !== null);
  const begun = hosts.find(({ pending }) => pending?.step === 'init');
  const servers = members.filter((host) => intactMembershipOf(host)?.role === 'server');
  const first =
    members.length === 0
      ? (begun ?? hosts[0])
      : (servers.find((host) => host === begun) ?? servers[0]);
  refuseIfAny([
    ...hosts.flatMap((host) => hostProblems(host, wishes).map((text) => `${host.shown} ${text}`)),
    ...[...Map.groupBy(hosts, ({ id }) => id)]
      .filter(([id, same]) => id !== '' && same.length > 1)
      .map(([, same]) => `${names(same)} have the same machine ID: ${newIdRemedy}`),
    ...(members.length === 0 ? foundingProblems(hosts, wishes) : memberProblems(hosts, wishes)),
  ]);
  return (
    first ?? refuse([`${names(members)}: this is no server, so name a server of its cluster too`])
  );
}

const newIdRemedy =
  'name each machine once, and on a copy remove /etc/machine-id and /var/lib/dbus/machine-id, run systemd-machine-id-setup, and reboot';

function hostProblems(host: HostFacts, { architectures, force }: SetupWishes): string[] {
  const { architecture, member, muster } = host;
  if (architecture === '')
    return ['has no apt or does not run systemd: install muster there by hand'];
  if (!architectures.includes(architecture))
    return [
      `has the processor ${architecture}, but the package is for ${architectures.join(' or ')}`,
    ];
  if (!/^[\da-f]{32}$/.test(host.id))
    return ['has no machine ID: run systemd-machine-id-setup there'];
  if (member === 'damaged')
    return ['has a damaged membership: run "musterctl leave --force" there'];
  if (member === null && host.isMusterdActive && host.pending === null)
    return ['runs a musterd that init or join has not set up: stop it, or leave this host out'];
  if (member !== null && muster === 'missing')
    return ["is a member, but has not installed muster's .deb: leave this host out"];
  if (member !== null && isUnsupportedVersion(host.version)) return [skipsRelease(host.version)];
  if (member !== null && !host.isMusterdActive && host.pending === null && !host.isUpgrading)
    return ['is a member whose musterd does not run: start it, or leave this host out'];
  return member === null && force !== true ? haproxyProblems(host) : [];
}

function skipsRelease(version: string): string {
  const previous = previousRelease.version;
  return `has muster ${version}, and this release can only follow ${previous}: upgrade all machines to ${previous} first, see ${manualPage('docs/guides/upgrade.md')}`;
}

function haproxyProblems({ haproxy, system, release }: HostFacts): string[] {
  const version = haproxy ?? oldHaproxyVersions[`${system.split(' ')[0]} ${release}`];
  if (version === undefined || isSupportedHaproxy(version)) return [];
  return [
    `would have HAProxy ${version}, but the proxy needs 2.6 or later: use Debian 12, Ubuntu 24.04 or later, or install a newer HAProxy there first. --force takes the host anyway, and no proxy runs on it`,
  ];
}

/** A host that looks new may have been reinstalled, or be meant for a cluster that exists. */
function foundingProblems(
  hosts: readonly HostFacts[],
  { name, logins, restore }: SetupWishes,
): string[] {
  const joining = hosts.filter(({ pending }) => pending !== null && pending.step !== 'init');
  if (joining.length > 0)
    return [`${names(joining)} has begun to join a cluster: name a server of that cluster too`];
  const known = [...logins.keys()].filter((each) => each === (name ?? each));
  if (known.length === 0 || restore !== undefined) return [];
  return [
    `none of these hosts is in a cluster, but you are logged in to ${known.join(', ')}: to add them, name one of its servers too; for another cluster, give a new --name; if that cluster is gone, bring it back with --restore, or remove its folder in ~/.config/muster/clusters`,
  ];
}

function memberProblems(hosts: readonly HostFacts[], { name, logins }: SetupWishes): string[] {
  const members = hosts.filter((host) => intactMembershipOf(host) !== null);
  const clusters = [...Map.groupBy(members, (host) => intactMembershipOf(host)?.cluster ?? '')];
  const remedy = 'leave it out, or run "musterctl leave" there';
  const [[cluster, own] = ['', []], ...others] = clusters;
  if (others.length > 0)
    return others.map(
      ([, same]) => `${names(same)} is in another cluster than ${names(own)}: ${remedy}`,
    );
  if ((logins.get(name ?? '') ?? cluster) !== cluster)
    return [`${names(own)} is in another cluster than your login ${name}: ${remedy}`];
  const isMeant =
    hosts[0] === members[0] ||
    members.some(({ pending }) => pending !== null) ||
    [...logins].some(([each, fingerprint]) => fingerprint === cluster && each === (name ?? each));
  if (!isMeant)
    return [
      `${names(own)} is in another cluster: ${remedy}; to add the other hosts to it, name it first`,
    ];
  const newer = members.filter(({ muster }) => muster === 'newer');
  return newer.length > 0 && members.length < hosts.length
    ? [`${names(newer)} has a newer muster than the new hosts would get: upgrade musterctl`]
    : [];
}

/** Decides what happens on each host. @throws {CommandFailedError} */
export function planHosts<T extends HostFacts>(
  hosts: readonly T[],
  first: HostFacts,
  cluster: ClusterFacts,
  wishes: SetupWishes,
): (T & HostPlan)[] {
  const unsupported = cluster.present.filter(({ version }) => isUnsupportedVersion(version));
  refuseIfAny(unsupported.map(({ hostname, version }) => `${hostname} ${skipsRelease(version)}`));
  refuseIfAny(hosts.filter(isNewHost).flatMap((host) => clashes(host, cluster)));
  const founds = first.member === null || first.pending?.step === 'init';
  if (founds) refuseIfAny(hosts.flatMap(takenPortProblems));
  const begunRole = ({ pending }: HostFacts): Role | null =>
    pending === null || pending.step === 'init' ? null : pending.step;
  const servers = new Set([
    first.id,
    ...cluster.servers
      .filter(({ isLeaving }) => !isLeaving)
      .map(({ machine, address }) => machine ?? address),
    ...hosts
      .filter((host) => (intactMembershipOf(host)?.role ?? begunRole(host)) === 'server')
      .map(({ id }) => id),
  ]);
  // A cluster on an external etcd has no workers.
  const wanted = wishes.role ?? (intactMembershipOf(first)?.etcd ? 'server' : null);
  const forMembers = new Set([dataMovePackage, ...wishes.install]);
  if (forMembers.has('wireguard-tools')) forMembers.add(userspaceWireguard);
  const plans = hosts.map((facts): T & HostPlan => {
    const member = intactMembershipOf(facts);
    const old =
      member === null
        ? cluster.servers.find(({ address }) => facts.addresses.includes(address))
        : undefined;
    if (old !== undefined) servers.delete(old.machine ?? old.address);
    const next =
      old !== undefined || servers.has(facts.id)
        ? 'server'
        : (wanted ?? (servers.size < 3 ? 'server' : 'worker'));
    const role = member?.role ?? begunRole(facts) ?? next;
    if (role === 'server') servers.add(facts.id);
    const joins = member === null || begunRole(facts) !== null;
    const due = facts.missing.filter((name) => member === null || forMembers.has(name));
    return {
      ...facts,
      role,
      replaces: old?.machine === facts.id || old?.isLeaving ? null : (old?.machine ?? null),
      installsMuster: facts.muster !== 'newer' && (facts.muster !== 'same' || facts.isUpgrading),
      ...dividePackages(due, wishes.install),
      step: facts === first && founds ? 'init' : joins ? 'join' : null,
    };
  });
  if (wishes.force !== true) assertNoneSoaks(plans, cluster);
  return plans;
}

export function assertNoneSoaks(plans: readonly HostPlan[], cluster: ClusterFacts): void {
  refuseIfAny(plans.flatMap((plan) => soakProblems(plan, cluster)));
}

/** An undo is refused once dpkg has run. */
function soakProblems(plan: HostPlan, { soaking = [] }: ClusterFacts): string[] {
  const { id, shown, installsMuster, packages, optionalPackages } = plan;
  const runsDpkg = installsMuster || packages.length + optionalPackages.length > 0;
  if (!runsDpkg || !soaking.includes(id)) return [];
  return [
    `${shown} is soaking an OS update, and could not roll it back once setup has installed anything there: leave this host out, or wait for the end of the soak, which "musterctl updates" shows. --force gives that rollback up`,
  ];
}

export function takenPortProblems({ shown, takenPorts }: HostFacts): string[] {
  if (takenPorts.length === 0) return [];
  return [
    `${shown} has a program on port ${takenPorts.join(' and ')}, so the proxy cannot start there: turn that program off with "systemctl disable --now", or leave this host out`,
  ];
}

function clashes(
  { shown, id, addresses }: HostFacts,
  { servers, present }: ClusterFacts,
): string[] {
  const twin = present.find((machine) => machine.id === id);
  if (twin !== undefined)
    return [`${shown} has the machine ID of ${twin.hostname}: ${newIdRemedy}`];
  const isPresent = (machine: string | null): boolean =>
    present.some((each) => each.id === machine);
  return servers.flatMap(({ machine, name, address }) => {
    if (machine === id)
      return `${shown} has the machine ID of the server ${name}, but not its data: run "musterctl machine forget ${id}" first`;
    const isTaken = addresses.includes(address) && isPresent(machine);
    return isTaken ? `${shown} has the address ${address} of the running server ${name}` : [];
  });
}

/** Lists the addresses at which the first server could listen, private ones first. */
export function addressCandidates(first: HostFacts, hosts: readonly HostFacts[]): string[] {
  const others = hosts.filter(({ id }) => id !== first.id).flatMap(({ addresses }) => addresses);
  // An address that several hosts have belongs to a bridge for containers.
  const own = first.addresses.filter((address) => !others.includes(address));
  // No other host can show that a private address is of any use.
  if (hosts.length === 1) return own;
  return own.toSorted((a, b) => Number(isPublicAddress(a)) - Number(isPublicAddress(b)));
}

function names(hosts: readonly HostFacts[]): string {
  return hosts.map(({ shown }) => shown).join(' and ');
}

function refuseIfAny(problems: readonly string[]): void {
  if (problems.length > 0) refuse(problems);
}

export function refuse(problems: readonly string[], headline = 'nothing was changed'): never {
  throw new CommandFailedError([headline, ...problems].join('\n  '));
}
