import {
  isConfinableProjectName,
  isProjectUnitName,
  projectNamePrefix,
} from '@muster/core/confinement/ownership';
import {
  defaultDenyAddresses,
  formatPortSpan,
  isValidDenyAddress,
  mergePortSpans,
  unprivilegedPorts,
} from '@muster/core/confinement/sandbox';
import type { PortSpan, ProjectLimits } from '@muster/core/model/limits';
import { autoPortRange, routeHostProblem } from '@muster/core/model/route';
import { readMetadataConditions } from '@muster/core/options/metadata';
import { InvalidInputError } from '@muster/core/runtime/errors';
import type { LimitsRequest } from '@muster/protocol/bodies';
import { apiPort } from '@muster/trust/names';

const reservedPorts: readonly (readonly [PortSpan, string])[] = [
  [{ first: 0, last: unprivilegedPorts.first - 1 }, 'root'],
  [{ first: apiPort, last: apiPort + 2 }, 'musterd and etcd'],
  [autoPortRange, 'Ports=auto outside of sandboxed projects'],
];

/** `route-` prefixes the proxy's credentials. The others are systemd's slices or folders. */
const reservedProjects = /^(?:route|system|user|machine|init|dbus)$/;

/**
 * Returns the limits after a request. New ones are isolated unless it says otherwise. Pure.
 * @throws {InvalidInputError}
 */
export function applyLimitsRequest(
  project: string,
  stored: ProjectLimits | null,
  request: LimitsRequest,
): ProjectLimits {
  const initial: Partial<ProjectLimits> = stored ?? { connect: [] };
  const given = { ...initial, ...request };
  const { memoryBytes, milliCpus, units, ports = [], hosts = [], machines = [] } = given;
  const problem = nameProblem(project) ?? requestProblem(request);
  if (problem !== null) throw new InvalidInputError(problem);
  if (memoryBytes === undefined || milliCpus === undefined || units === undefined) {
    throw new InvalidInputError(
      `project ${project} has no limits yet, so it needs a whole quota: give --memory, --cpus and --units`,
    );
  }
  // The lists are sorted because they go into unit files, where a new order would cause a restart.
  const denyAddresses = distinct(given.denyAddresses ?? defaultDenyAddresses);
  const lists = { ports: mergePortSpans(ports), hosts: distinct(hosts), machines, denyAddresses };
  const connect = given.connect == null ? {} : { connect: mergePortSpans(given.connect) };
  const disk = given.diskBytes == null ? {} : { diskBytes: given.diskBytes };
  const limits = { project, memoryBytes, milliCpus, ...disk, units, ...lists, ...connect };
  if (request.previews !== true && stored?.previewHosts === undefined) return limits;
  // These hosts are usually production's, so a pool of previews must not own them.
  return {
    ...limits,
    hosts: [],
    previewHosts: distinct(request.hosts ?? stored?.previewHosts ?? []),
  };
}

/** Returns the first range of ports that is in both lists, formatted, or null if there is none. */
export function overlappingPorts(
  some: readonly PortSpan[],
  others: readonly PortSpan[],
): string | null {
  const shared = some
    .flatMap((a) =>
      others.map((b) => ({ first: Math.max(a.first, b.first), last: Math.min(a.last, b.last) })),
    )
    .find(({ first, last }) => first <= last);
  return shared === undefined ? null : formatPortSpan(shared);
}

function nameProblem(project: string): string | null {
  if (!isConfinableProjectName(project))
    return `project ${project} cannot be sandboxed: choose a name with single dashes between its words`;
  const hasUsablePrefix = isProjectUnitName(project, `${projectNamePrefix(project)}a.service`);
  if (hasUsablePrefix && !reservedProjects.test(project)) return null;
  return `names that begin with ${projectNamePrefix(project)} belong to systemd or muster: choose another name for the project`;
}

function requestProblem(request: LimitsRequest): string | null {
  const { ports = [], hosts = [], machines = [], denyAddresses = [] } = request;
  const reversed = [...ports, ...(request.connect ?? [])].find(({ first, last }) => first > last);
  if (reversed !== undefined)
    return `the ports ${formatPortSpan(reversed)} are no range: write the lower one first`;
  for (const [span, owner] of reservedPorts) {
    if (overlappingPorts(ports, [span]) !== null)
      return `the ports ${formatPortSpan(span)} are for ${owner}: choose others, such as 8000-8099`;
  }
  for (const host of hosts) {
    const problem = routeHostProblem(host);
    if (problem !== null) return `${JSON.stringify(host)} in --hosts ${problem}`;
  }
  const address = denyAddresses.find((word) => !isValidDenyAddress(word));
  if (address !== undefined)
    return `${JSON.stringify(address)} in --deny-addresses is no address: write it like 10.0.0.0/8, link-local or multicast`;
  const { problems, warnings } = readMetadataConditions('--machines', machines);
  return problems[0] ?? warnings[0] ?? null;
}

function distinct(words: readonly string[]): string[] {
  return [...new Set(words)].sort();
}
