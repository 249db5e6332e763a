import type { PlacementRefusal } from '@muster/core/interfaces/explainer';
import type { Capacity } from '@muster/core/model/machine';
import { allocatableOf, resourceNeedOnMachine, capacityOf } from '@muster/core/options/capacity';
import type { ResourceAmounts } from '@muster/core/options/capacity';
import { describePort, portsConflict } from '@muster/core/options/ports';
import type { PortClaim } from '@muster/core/options/ports';
import type { Requirements } from '@muster/core/options/requirements';
import { resourceKinds } from '@muster/core/options/resources';
import type { ResourceNeed, ResourceKind, UnitResources } from '@muster/core/options/resources';
import { formatBytes, parseCpuNumbers } from '@muster/core/text/quantities';
import { SetsByKey } from '../collections/sets-by-key.ts';

/** The part of a unit that resource accounting needs. */
export interface ResourceConsumer {
  readonly name: string;
  readonly requirements: Pick<Requirements, 'resources'>;
}

/**
 * Why a unit uses resources of a machine. For each kind of resource, the reason with the largest
 * amount counts. The ports of all reasons count.
 * - `placed`: the unit belongs there, or has a reservation there.
 * - `terminating`: the unit does not belong there any more, but may still run.
 * - `assigned`: its assignment there has an outdated version of the unit file.
 * - `running`: the machine reports that it runs with an outdated version of the unit file.
 */
type Reason = 'placed' | 'terminating' | 'assigned' | 'running';

/** The resources of one machine and the units that use them. Planning mutates this. */
export interface HostResources {
  /** The machine's full capacity, to which percentages refer. Infinity if unknown. */
  readonly total: ResourceAmounts;
  /** The resources that all units together may use. Infinity if there is no limit. */
  readonly allocatable: ResourceAmounts;
  /** The CPUs that are online. Null if unknown, in which case every CPU is assumed to exist. */
  readonly cpus: { readonly numbers: ReadonlySet<number>; readonly list: string } | null;
  readonly allocated: Record<ResourceKind, number>;
  /** The allocations by unit name. */
  readonly allocations: Map<string, Allocation>;
  /** Maps a key like `tcp/80` to the units that listen on that port, on any address. */
  readonly listeners: SetsByKey<Allocation>;
  /** Incremented whenever resources may have been freed, to invalidate `CapacityIndex`. */
  timesFreed: number;
}

/** The resources that one unit uses on one machine. */
interface Allocation {
  readonly unit: string;
  readonly reasons: ReadonlyMap<Reason, UnitResources>;
  readonly amounts: ResourceAmounts;
}

const none: ResourceAmounts = { memory: 0, cpu: 0, disk: 0, tasks: 0 };

export function createHostResources(capacity: Capacity): HostResources {
  const { cpuList } = capacity;
  const numbers = cpuList === undefined ? null : parseCpuNumbers(cpuList);
  return {
    total: capacityOf(capacity),
    allocatable: allocatableOf(capacity),
    cpus: numbers === null ? null : { numbers: new Set(numbers), list: cpuList ?? '' },
    allocated: { ...none },
    allocations: new Map(),
    listeners: new SetsByKey(),
    timesFreed: 0,
  };
}

/** Records what a unit uses for this reason, replacing the earlier record for the reason. */
export function allocate(
  hostResources: HostResources,
  reason: Reason,
  { name, requirements: { resources } }: ResourceConsumer,
): void {
  const before = hostResources.allocations.get(name);
  if (resources === (before?.reasons.get(reason) ?? null)) return;
  const reasons = new Map(before?.reasons);
  if (resources === null) reasons.delete(reason);
  else reasons.set(reason, resources);
  if (before !== undefined) removeAllocation(hostResources, before);
  if (reasons.size === 0) return;
  const amounts = maxAmounts(hostResources, reasons);
  addAllocation(hostResources, { unit: name, reasons, amounts });
}

export function deallocate(hostResources: HostResources, reason: Reason, name: string): void {
  if (!hostResources.allocations.has(name)) return;
  allocate(hostResources, reason, { name, requirements: { resources: null } });
}

function maxAmounts(hostResources: HostResources, reasons: Allocation['reasons']): ResourceAmounts {
  const amounts = { ...none };
  for (const { needs } of reasons.values()) {
    for (const need of needs) {
      const amount = resourceNeedOnMachine(hostResources.total, need);
      amounts[need.kind] = Math.max(amounts[need.kind], amount);
    }
  }
  return amounts;
}

function addAllocation(hostResources: HostResources, allocation: Allocation): void {
  hostResources.allocations.set(allocation.unit, allocation);
  for (const kind of resourceKinds) hostResources.allocated[kind] += allocation.amounts[kind];
  for (const key of listenerKeys(allocation)) hostResources.listeners.set(key, allocation, true);
}

function removeAllocation(hostResources: HostResources, allocation: Allocation): void {
  hostResources.allocations.delete(allocation.unit);
  hostResources.timesFreed += 1;
  for (const kind of resourceKinds) hostResources.allocated[kind] -= allocation.amounts[kind];
  for (const key of listenerKeys(allocation)) hostResources.listeners.set(key, allocation, false);
}

function listenerKeys({ reasons }: Allocation): string[] {
  return [...reasons.values()].flatMap(({ ports }) => ports.map(listenerKey));
}

function listenerKey({ protocol, port }: PortClaim): string {
  return `${protocol}/${port}`;
}

const noUnits: ReadonlySet<string> = new Set();

/**
 * Describes the first resource that the machine lacks for a unit, or returns null. Ignores ports.
 * @param without - units that will have left before the unit arrives
 */
export function resourceShortage(
  hostResources: HostResources,
  { name, requirements: { resources } }: ResourceConsumer,
  without: ReadonlySet<string> = noUnits,
): PlacementRefusal | null {
  if (resources === null) return null;
  for (const need of resources.needs) {
    const wanted = resourceNeedOnMachine(hostResources.total, need);
    const free = freeFor(hostResources, need.kind, name, without);
    if (wanted > free) return describeShortage(hostResources, { need, wanted, free });
  }
  const missing = firstMissingCpu(hostResources, resources);
  if (missing === undefined) return null;
  const option = resources.allowedCpus?.option ?? '';
  const list = hostResources.cpus?.list ?? '';
  return { reason: `${option} wants CPU ${missing}, the machine has ${list}` };
}

function freeFor(
  { allocatable, allocated, allocations }: HostResources,
  kind: ResourceKind,
  name: string,
  without: ReadonlySet<string>,
): number {
  let free = allocatable[kind] - allocated[kind] + (allocations.get(name)?.amounts[kind] ?? 0);
  for (const other of without) {
    if (other !== name) free += allocations.get(other)?.amounts[kind] ?? 0;
  }
  return free;
}

/**
 * A quick check for a unit that has no allocation on the machine yet. True stays valid until
 * resources are freed. After false, `resourceShortage` and `findPortConflict` have to decide.
 */
export function lacksResources(hostResources: HostResources, resources: UnitResources): boolean {
  const { total, allocatable, allocated } = hostResources;
  for (const need of resources.needs) {
    if (resourceNeedOnMachine(total, need) > allocatable[need.kind] - allocated[need.kind])
      return true;
  }
  if (firstMissingCpu(hostResources, resources) !== undefined) return true;
  return resources.ports.some((claim) => isPortTaken(hostResources, claim, resources.starts));
}

/**
 * Whether the port is in use by a unit that cannot share it. Socket units are ignored, because a
 * socket shares its ports with the service that it starts.
 */
function isPortTaken(
  { listeners }: HostResources,
  claim: PortClaim,
  starts: string | null,
): boolean {
  for (const { unit, reasons } of listeners.of(listenerKey(claim))) {
    if (unit === starts) continue;
    for (const { ports, starts: theirs } of reasons.values()) {
      if (theirs === null && ports.some((port) => portsConflict(claim, port))) return true;
    }
  }
  return false;
}

function describeShortage(
  { allocatable }: HostResources,
  { need, wanted, free }: { need: ResourceNeed; wanted: number; free: number },
): PlacementRefusal {
  const { kind, option } = need;
  const show = (amount: number, round: 'up' | 'down'): string => {
    if (kind === 'cpu') return String(amount / 1000);
    return kind === 'tasks' ? String(amount) : formatBytes(amount, round);
  };
  const all = show(allocatable[kind], 'down');
  const what = { memory: 'of memory', cpu: 'CPUs', disk: 'of disk', tasks: 'tasks' }[kind];
  const wants = `${option} wants ${show(wanted, 'up')} ${what}, the machine has`;
  if (wanted > allocatable[kind]) return { reason: `${wants} ${all}` };
  return { reason: `${wants} ${show(Math.max(0, free), 'down')} of ${all} left`, scarce: option };
}

function firstMissingCpu(
  { cpus }: HostResources,
  { allowedCpus }: UnitResources,
): number | undefined {
  if (cpus === null || allowedCpus === null) return undefined;
  return allowedCpus.numbers.find((cpu) => !cpus.numbers.has(cpu));
}

interface PortSearch {
  /** Units that will have left before the unit arrives. */
  readonly without?: ReadonlySet<string>;
  /** Whether a unit that has the port is a conflict. */
  readonly counts?: (other: string, claim: PortClaim) => boolean;
}

/** Finds another unit that uses a port which this unit needs. Null if all ports are free. */
export function findPortConflict(
  hostResources: HostResources,
  { name, requirements: { resources } }: ResourceConsumer,
  { without = noUnits, counts = () => true }: PortSearch = {},
): { readonly by: string; readonly claim: PortClaim } | null {
  if (resources === null) return null;
  for (const claim of resources.ports) {
    // Pick the first unit by name, so that users see the same one each time.
    let by: string | null = null;
    for (const allocation of hostResources.listeners.of(listenerKey(claim))) {
      const other = allocation.unit;
      if (other === name || without.has(other) || !counts(other, claim)) continue;
      if (by !== null && by < other) continue;
      for (const theirs of allocation.reasons.values()) {
        if (resources.starts === other || theirs.starts === name) continue;
        if (hasPort(theirs, claim)) by = other;
      }
    }
    if (by !== null) return { by, claim };
  }
  return null;
}

export function hasPort(resources: UnitResources | null, claim: PortClaim): boolean {
  return resources?.ports.some((port) => portsConflict(claim, port)) === true;
}

/** Lists the units that use any of this unit's port numbers, including the unit itself. */
export function unitsSharingPorts(
  { allocations, listeners }: HostResources,
  name: string,
): string[] {
  const allocation = allocations.get(name);
  if (allocation === undefined) return [];
  const known = listenerKeys(allocation).flatMap((key) => [...listeners.of(key)]);
  return known.map(({ unit }) => unit);
}

/**
 * The reason that users see when a port is taken.
 * @param isEnding - whether the unit that has the port is about to end
 */
export function describePortConflict(claim: PortClaim, by: string, isEnding: boolean): string {
  return `${claim.option} wants ${describePort(claim)}, ${by} has it${isEnding ? ' still' : ''}`;
}
