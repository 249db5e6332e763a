import type { Machine, OperatorMetadata, Metadata } from '@muster/core/model/machine';
import type { Maintenance } from '@muster/core/model/maintenance';
import { allocate, createHostResources, deallocate } from './host-resources.ts';
import type { HostResources } from './host-resources.ts';
import type { UnitSpec } from './unit-spec.ts';

/**
 * Is notified of changes to any host, to keep indexes up to date. While changes are tentative, a
 * host also registers how to undo each of them.
 */
export interface HostChangeListener {
  /** Is called with 1 after a unit was added to the host, and with -1 after it was removed. */
  countUnit(host: Host, unit: UnitSpec, by: 1 | -1): void;
  resourcesChanged(host: Host): void;
  readonly isTentative: boolean;
  onRollback(undo: () => void): void;
}

/** A present machine and the units on it, as the scheduler sees them. Planning mutates it. */
export interface Host {
  readonly id: string;
  /** The index over all hosts. It is notified of every change. */
  readonly index: HostChangeListener;
  /** The position among the schedulable hosts, sorted by id. -1 if the host is not schedulable. */
  rank: number;
  /** The machine's own metadata, overridden by the operator's settings. */
  readonly metadata: Metadata;
  /** The latest presence record. */
  readonly machine: Machine;
  /** The cordon, drain or reboot that keeps new units off the machine. Null if there is none. */
  readonly maintenance: Maintenance | null;
  /** The units that belong on this host, by name. Some may still be `incoming`. */
  readonly placed: Map<string, UnitSpec>;
  /** The subset of `placed` with `Conflicts=`, as a fast path: most units have none. */
  readonly withConflicts: Map<string, UnitSpec>;
  /**
   * The units in `placed` that cannot start yet, because they have to stop on another machine
   * first, or because other units have to leave this one.
   */
  readonly incoming: Set<string>;
  /**
   * Units that may still run here although they do not belong here, including released copies. The
   * value is null if the unit's requirements are unknown.
   */
  readonly terminating: Map<string, UnitSpec | null>;
  /** The units of `terminating` that have `Conflicts=`. */
  readonly terminatingWithConflicts: Map<string, UnitSpec>;
  readonly hostResources: HostResources;
}

/**
 * Whether the machine is present and its agent runs. It may still be cordoned. The first overload
 * keeps a `Host` from being narrowed to `never` where the result is false.
 */
export function isSchedulable(host: Host): boolean;
export function isSchedulable(host: Host | undefined): host is Host;
export function isSchedulable(host: Host | undefined): boolean {
  return host !== undefined && host.rank >= 0;
}

export function addUnit(host: Host, unit: UnitSpec): void {
  const before = host.placed.get(unit.name);
  if (before === unit) return;
  if (before !== undefined) remove(host, before);
  add(host, unit);
  if (!host.index.isTentative) return;
  host.index.onRollback(() => {
    remove(host, unit);
    if (before !== undefined) add(host, before);
  });
}

export function removeUnit(host: Host, name: string): void {
  const unit = host.placed.get(name);
  if (unit === undefined) return;
  const wasIncoming = host.incoming.delete(name);
  remove(host, unit);
  if (!host.index.isTentative) return;
  host.index.onRollback(() => {
    add(host, unit);
    if (wasIncoming) host.incoming.add(name);
  });
}

/** Records that a unit may still run here although it does not belong here. */
export function markTerminating(host: Host, name: string, unit: UnitSpec | null): void {
  const before = host.terminating.get(name);
  if (before === unit) return;
  setTerminating(host, name, unit);
  if (!host.index.isTentative) return;
  host.index.onRollback(() => {
    if (before === undefined) markTerminated(host, name);
    else setTerminating(host, name, before);
  });
}

/** Records that a unit has ended here, or that it belongs here again. */
export function markTerminated(host: Host, name: string): void {
  host.terminating.delete(name);
  host.terminatingWithConflicts.delete(name);
  deallocate(host.hostResources, 'terminating', name);
  host.index.resourcesChanged(host);
}

/** Removes a unit from `placed`. It keeps its resources until it has ended. */
export function startTermination(host: Host, name: string, unit: UnitSpec | null): void {
  markTerminating(host, name, unit);
  removeUnit(host, name);
}

/** Records that a unit in `placed` cannot start on this host yet. */
export function markUnitIncoming(host: Host, name: string): void {
  host.incoming.add(name);
  if (host.index.isTentative) host.index.onRollback(() => host.incoming.delete(name));
}

function add(host: Host, unit: UnitSpec): void {
  host.placed.set(unit.name, unit);
  if (unit.conflicts.length > 0) host.withConflicts.set(unit.name, unit);
  allocate(host.hostResources, 'placed', unit);
  host.index.countUnit(host, unit, 1);
}

function remove(host: Host, unit: UnitSpec): void {
  host.placed.delete(unit.name);
  host.withConflicts.delete(unit.name);
  deallocate(host.hostResources, 'placed', unit.name);
  host.index.countUnit(host, unit, -1);
}

function setTerminating(host: Host, name: string, unit: UnitSpec | null): void {
  host.terminating.set(name, unit);
  if (unit !== null && unit.conflicts.length > 0) host.terminatingWithConflicts.set(name, unit);
  else host.terminatingWithConflicts.delete(name);
  if (unit === null) deallocate(host.hostResources, 'terminating', name);
  else allocate(host.hostResources, 'terminating', unit);
  host.index.resourcesChanged(host);
}

/** The writable view of a host, which only the incremental model uses. */
export type MutableHost = { -readonly [Field in keyof Host]: Host[Field] };

export function emptyHost(machine: Machine, index: HostChangeListener): MutableHost {
  return {
    id: machine.id,
    machine,
    index,
    rank: -1,
    metadata: {},
    maintenance: null,
    placed: new Map(),
    withConflicts: new Map(),
    incoming: new Set(),
    terminating: new Map(),
    terminatingWithConflicts: new Map(),
    hostResources: createHostResources(machine.capacity),
  };
}

/** Recomputes all allocations for a new capacity, because some are percentages of it. */
export function rebuildHostResources({ capacity }: Machine, host: Host): HostResources {
  const fresh = createHostResources(capacity);
  for (const { unit, reasons } of host.hostResources.allocations.values()) {
    for (const [reason, resources] of reasons) {
      allocate(fresh, reason, { name: unit, requirements: { resources } });
    }
  }
  return fresh;
}

/** The machine's own metadata, overridden by the operator's settings. */
export function effectiveMetadata(
  machine: Machine,
  settings: OperatorMetadata | undefined,
): Metadata {
  const merged: Record<string, string> = { ...machine.metadata };
  for (const [key, value] of Object.entries(settings?.metadata ?? {})) {
    if (value === null) delete merged[key];
    else merged[key] = value;
  }
  return merged;
}
