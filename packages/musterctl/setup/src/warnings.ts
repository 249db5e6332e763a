import { proxyPortsOf, takenPortProblems } from './plan.ts';
import type { ClusterFacts, HostPlan } from './plan.ts';

/** Lists what the user should know before confirming a plan. */
export function planWarnings(
  hosts: readonly HostPlan[],
  cluster: ClusterFacts,
  newPackages: readonly string[],
): string[] {
  const unnamed = cluster.present.filter(({ id }) => !hosts.some((host) => host.id === id));
  const names = unnamed.map(({ hostname }) => hostname);
  return [
    ...hosts.filter(({ step }) => step === 'join').flatMap(takenPortProblems),
    ...hosts.filter((host) => proxyPortsOf(host).length > 0).flatMap(webServerWarnings),
    ...deadServerWarnings(hosts, cluster),
    ...packageWarnings(hosts, cluster, newPackages),
    ...osReleaseWarnings(hosts, cluster),
    ...hostnameWarnings(hosts, names),
    ...(newPackages.length > 0 && names.length > 0
      ? [`only the named hosts get ${newPackages.join(', ')}: name ${names.join(', ')} too`]
      : []),
  ];
}

function packageWarnings(
  hosts: readonly HostPlan[],
  cluster: ClusterFacts,
  newPackages: readonly string[],
): string[] {
  const addsHost = cluster.present.length > 0 && hosts.some(({ member }) => member === null);
  if (addsHost && cluster.packages.length + newPackages.length === 0)
    return ['the cluster remembers no packages: if its units need any, name them with --install'];
  return hosts.flatMap(({ shown, missing, packages, optionalPackages }) => {
    const planned = [...packages, ...optionalPackages];
    const lacking = missing.filter(
      (name) => cluster.packages.includes(name) && !planned.includes(name),
    );
    if (lacking.length === 0) return [];
    return `${shown} lacks packages that new hosts get: add --install ${lacking.join(',')}`;
  });
}

function osReleaseWarnings(hosts: readonly HostPlan[], { releases = [] }: ClusterFacts): string[] {
  const unnamed = releases.filter(({ machine }) => !hosts.some(({ id }) => id === machine));
  const machines = [
    ...hosts.map(({ shown, release }) => ({ hostname: shown, release })),
    ...unnamed,
  ].filter(({ release }) => release !== '');

  const groups = [...Map.groupBy(machines, ({ release }) => release)].map(
    ([release, same]) => `${release} on ${same.map(({ hostname }) => hostname).join(', ')}`,
  );
  if (groups.length < 2) return [];

  return [
    `the machines have different releases of their system (${groups.join('; ')}): a database may not start after a move between them, or after a restore on an older one`,
  ];
}

function webServerWarnings({ shown, stoppedWebServers }: HostPlan): string[] {
  return stoppedWebServers.map(
    (name) =>
      `${shown} starts ${name} at the next boot, which may take the ports of the proxy: run "systemctl disable ${name}" there`,
  );
}

function deadServerWarnings(hosts: readonly HostPlan[], { servers }: ClusterFacts): string[] {
  return servers
    .filter(({ isDown, isLeaving, machine }) => isDown && !isLeaving && machine !== null)
    .filter(({ machine }) => !hosts.some(({ id, replaces }) => [id, replaces].includes(machine)))
    .map(
      ({ name, machine }) =>
        `the server ${name} is down, but still counts as a server: if a new host is to replace it, first run "musterctl machine forget ${machine}"`,
    );
}

function hostnameWarnings(hosts: readonly HostPlan[], otherNames: readonly string[]): string[] {
  return [...Map.groupBy(hosts, ({ hostname }) => hostname)].flatMap(([hostname, same]) => {
    const owners = same.map(({ shown }) => shown);
    if (otherNames.includes(hostname)) owners.push('another machine');
    if (owners.length < 2) return [];
    return `${owners.join(' and ')} have the same host name, ${hostname}, so lists will not tell them apart: change it with "hostnamectl set-hostname"`;
  });
}
