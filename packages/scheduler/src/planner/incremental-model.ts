import { confinedProjectOf } from '@muster/core/confinement/ownership';
import { allProjectLimits } from '@muster/core/confinement/project-limits';
import { backupGroupsOf } from '@muster/core/data/backup-groups';
import type {
  ByUnitAndMachine,
  ChangedRecords,
  ClusterSnapshot,
} from '@muster/core/interfaces/cluster-view';
import { isHolder } from '@muster/core/model/assignment';
import type { BackupGroup } from '@muster/core/model/backup-group';
import type { CorruptRecord } from '@muster/core/model/cluster';
import type { PackingStrategy } from '@muster/core/model/cluster-settings';
import type { LimitsByProject } from '@muster/core/model/limits';
import { isCordonedOrDraining } from '@muster/core/model/maintenance';
import { isUpgraded } from '@muster/core/model/releases';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import { keptCopiesOf } from '@muster/core/status/kept-copies';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { keptSinceRestoreReason } from '../model/kept-units.ts';
import { canFailOver } from '../model/failover-timers.ts';
import { hasSeveralMachines } from '../placement/timer-fields.ts';
import { isSettled } from './is-settled.ts';
import { hasCopyAwaitingTurn, withAssignedFileHash } from '../model/rolling-units.ts';
import {
  isStateful,
  isStatefulDuringUpdate,
  unitsFollowedBy,
  withPinReason,
} from '../model/stateful-units.ts';
import type { PinReason } from '../model/stateful-units.ts';
import { readUnitSpec } from '../model/read-unit-spec.ts';
import type { UnitSpecCache } from '../model/read-unit-spec.ts';
import {
  addUnit,
  effectiveMetadata,
  emptyHost,
  markTerminated,
  markTerminating,
  rebuildHostResources,
  removeUnit,
} from '../hosts/host.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host, MutableHost } from '../hosts/host.ts';
import { HostIndex } from '../model/host-index.ts';
import type { Model } from '../model/model.ts';
import { MachineOfGraph } from '../constraints/affinity-graph.ts';
import { ReplacementGraph } from '../constraints/replacement-graph.ts';
import { unitsSharingPorts } from '../hosts/host-resources.ts';
import { needsRescheduleDecision } from '../placement/failures.ts';
import { hostLoadScorer } from '../selection/score.ts';
import { SetsByKey } from '../collections/sets-by-key.ts';
import { CredentialIndex } from '../model/credential-index.ts';
import { needsCheckRestartDecision } from '../turns/check-restarts.ts';
import { allocateForOldUnitFiles } from '../hosts/previous-content.ts';

/** Builds the model of a snapshot from scratch, and updates the cache of parsed unit files. */
export function buildModel(snapshot: ClusterSnapshot, cache: UnitSpecCache): Model {
  for (const name of cache.keys()) if (!snapshot.units.has(name)) cache.delete(name);
  return new IncrementalModel(cache).update(snapshot, allRecordsAsChanged(snapshot));
}

/**
 * Keeps a model up to date, at a cost that depends only on what has changed. The model depends on
 * the current snapshot alone, not on earlier ones.
 */
export class IncrementalModel {
  readonly #cache: UnitSpecCache;
  readonly #hosts = new Map<string, MutableHost>();
  readonly #index = new HostIndex(this.#hosts);
  readonly #specs = new Map<string, UnitSpec>();
  readonly #affinity = new MachineOfGraph(this.#specs);
  readonly #unreadableUnits = new Map<string, string>();
  /** Maps each unit whose file cannot be read to the error. */
  readonly #unreadableFiles = new Map<string, string>();
  readonly #kept = new Set<string>();
  readonly #absent = new Set<string>();
  readonly #assigned = new SetsByKey();
  /** For each machine, the units that are assigned to it or that it reports. */
  readonly #known = new SetsByKey();
  readonly #instances = new SetsByKey();
  readonly #globals = new Set<string>();
  /** Units that may have an outdated version of their file on some machine. */
  readonly #outdated = new Set<string>();
  readonly #pending = new Map<string, UnitSpec>();
  readonly #pendingCache: UnitSpecCache = new Map();
  /** The pinned stateful units with `MachineOf=`, and the units that they follow. */
  readonly #statefulFollowers = new Set<string>();
  #followed: ReadonlySet<string> = new Set();
  #isUpgraded = false;
  /** Whether another machine could take each timer. Undefined until that has been computed. */
  readonly #timers = new Map<string, boolean | undefined>();
  /** Whether a unit was read in this update, which can change what a timer follows. */
  #hasReadUnit = false;
  #hasSeveralMachines = false;
  readonly #credentials = new CredentialIndex();
  #limits: LimitsByProject = new Map();
  /** The result of `backupGroupsOf` for each project. */
  readonly #backupGroups = new Map<string, ReadonlyMap<string, BackupGroup>>();
  readonly #unsettled = new Set<string>();
  readonly #failing = new Set<string>();
  readonly #unhealthy = new Set<string>();
  readonly #orphans = new Set<string>();
  #corrupt: readonly CorruptRecord[] = [];
  #unreadableRecords = groupCorruptRecords([]);
  #replacements = new ReplacementGraph(this.#specs);
  /** Units whose assignments and states have all been read in this update. */
  readonly #read = new Set<string>();
  /** Units for which `isSettled` has to be evaluated again in this update. */
  readonly #dirty = new Set<string>();
  /** Units that may have failed or recovered. */
  readonly #dirtyFailures = new Set<string>();
  #placement: PackingStrategy | null = null;
  #hasSchedulableChanged = false;
  #haveReplacersChanged = false;

  constructor(cache: UnitSpecCache) {
    this.#cache = cache;
  }

  /** @param changed - has to include every record that differs from the previous snapshot */
  update(snapshot: ClusterSnapshot, changed: ChangedRecords): Model {
    this.#readCorrupt(snapshot);
    this.#readPolicy(snapshot);
    for (const machine of changed.machines) this.#readMachine(snapshot, machine);
    this.#readFiles(snapshot, changed.files);
    for (const name of changed.units) this.#readUnit(snapshot, name);
    this.#readFormat(snapshot, changed.units);
    // A stored failure of a rolling update affects which file its units get.
    for (const name of changed.changes)
      for (const unit of [name, ...this.#instances.of(name)]) this.#readUnit(snapshot, unit);
    // During a rolling update, a unit's current file depends on which machines are present.
    const moved = [...changed.machines].flatMap((machine) => [...this.#known.of(machine)]);
    for (const name of new Set([...changed.assignments.keys(), ...moved])) {
      if (snapshot.units.get(name)?.rolling !== undefined) this.#readUnit(snapshot, name);
    }
    for (const [name, machines] of changed.assignments) {
      this.#readPlacesOn(snapshot, name, machines);
      this.#markDirty(name);
    }
    for (const [name, machines] of changed.states) {
      this.#readPlacesOn(snapshot, name, machines);
      this.#dirtyFailures.add(name);
    }
    this.#readFollowed(snapshot);
    for (const credential of changed.credentials)
      for (const name of this.#credentials.usersOf(credential)) this.#dirty.add(name);
    this.#readLimits(snapshot);
    this.#readBackupGroups(snapshot);
    this.#read.clear();
    if (this.#hasSchedulableChanged) this.#updateSchedulable(snapshot);
    if (this.#haveReplacersChanged) this.#readReplacers(snapshot);
    for (const name of this.#affinity.refresh()) this.#markDirty(name);
    for (const name of this.#dirtyFailures) this.#readKept(snapshot, name);
    const model = this.#model(snapshot);
    this.#readTimers(model);
    this.#updateSettled(model);
    return model;
  }

  #model(snapshot: ClusterSnapshot): Model {
    return {
      snapshot,
      hosts: this.#hosts,
      schedulable: this.#index.schedulable,
      index: this.#index,
      unreadableUnits: this.#unreadableUnits,
      kept: this.#kept,
      absent: this.#absent,
      unreadableMachines: this.#unreadableRecords.machines,
      assigned: this.#assigned.sets,
      specs: this.#specs,
      instances: this.#instances.sets,
      affinity: this.#affinity,
      replacements: this.#replacements,
      pending: this.#pending,
      credentials: this.#credentials,
      unsettled: this.#unsettled,
      failing: this.#failing,
      unhealthy: this.#unhealthy,
      orphans: this.#orphans,
    };
  }

  #readCorrupt({ corrupt }: ClusterSnapshot): void {
    if (corrupt === this.#corrupt) return;
    const before = this.#unreadableRecords;
    this.#corrupt = corrupt;
    this.#unreadableRecords = groupCorruptRecords(corrupt);
    for (const name of [...before.units.keys(), ...this.#unreadableRecords.units.keys()]) {
      this.#updateUnreadable(name);
      this.#markDirty(name);
    }
    for (const id of [...before.machines, ...this.#unreadableRecords.machines])
      this.#updateAbsence(id);
  }

  /** The end of an upgrade makes units stateful without changing their records. */
  #readFormat(snapshot: ClusterSnapshot, read: ReadonlySet<string>): void {
    if (isUpgraded(snapshot) === this.#isUpgraded) return;
    this.#isUpgraded = isUpgraded(snapshot);
    for (const name of snapshot.units.keys()) if (!read.has(name)) this.#readUnit(snapshot, name);
  }

  #readFollowed(snapshot: ClusterSnapshot): void {
    if (this.#dirty.size === 0) return;
    for (const name of this.#affinity.refresh()) this.#markDirty(name);
    const before = this.#followed;
    const followers = this.#isUpgraded ? this.#statefulFollowers : [];
    this.#followed = unitsFollowedBy(followers, (name) => this.#affinity.of(name));
    for (const name of this.#followed.symmetricDifference(before)) this.#readUnit(snapshot, name);
  }

  /** `Assignment.needsLease` depends on the number of machines, and on units far from the timer. */
  #readTimers(model: Model): void {
    const isSeveral = hasSeveralMachines(model);
    if (!this.#hasReadUnit && isSeveral === this.#hasSeveralMachines) return;
    this.#hasReadUnit = false;
    this.#hasSeveralMachines = isSeveral;
    for (const [name, before] of this.#timers) {
      const isMovable = isSeveral && canFailOver(model, name);
      if (isMovable !== before) this.#dirty.add(name);
      this.#timers.set(name, isMovable);
    }
  }

  #readPolicy({ policy }: ClusterSnapshot): void {
    const placement = policy?.placement ?? null;
    if (placement !== this.#placement) this.#hasSchedulableChanged = true;
    this.#placement = placement;
  }

  /** Marks the units that may have to leave their machines because limits have changed. */
  #readLimits(snapshot: ClusterSnapshot): void {
    const all = allProjectLimits(snapshot);
    const changed = [...all.keys(), ...this.#limits.keys()].filter(
      (project) => all.get(project) !== this.#limits.get(project),
    );
    if (changed.length === 0) return;
    this.#limits = new Map(all);
    for (const name of snapshot.units.keys()) {
      if (confinedProjectOf(name, snapshot.units, changed) !== null) this.#markDirty(name);
    }
  }

  /** A new revision can change `Assignment.backup` of units that it does not write. */
  #readBackupGroups(snapshot: ClusterSnapshot): void {
    for (const name of this.#backupGroups.keys())
      if (!snapshot.projects.has(name)) this.#backupGroups.delete(name);
    for (const project of snapshot.projects.values()) {
      const revision = currentProjectRevision(snapshot, project);
      const groups = revision && backupGroupsOf(snapshot, revision);
      const before = this.#backupGroups.get(project.name);
      if (groups === null || groups === before) continue;
      this.#backupGroups.set(project.name, groups);
      for (const name of [...groups.keys(), ...(before?.keys() ?? [])]) this.#dirty.add(name);
    }
  }

  #updateUnreadable(name: string): void {
    const why = this.#unreadableFiles.get(name) ?? this.#unreadableRecords.units.get(name);
    if (why === undefined) this.#unreadableUnits.delete(name);
    else this.#unreadableUnits.set(name, why);
  }

  #readKept(snapshot: ClusterSnapshot, name: string): void {
    const isKept = keptCopiesOf(snapshot, name).length > 0;
    if (!isKept && !this.#kept.has(name)) return;
    toggle(this.#kept, name, isKept);
    this.#updateUnreadable(name);
    const why = this.#unreadableUnits.get(name) ?? keptSinceRestoreReason(snapshot, name);
    if (why !== null) this.#unreadableUnits.set(name, why);
    this.#markDirty(name);
  }

  #updateAbsence(id: string): void {
    const isThere = this.#hosts.has(id) || this.#unreadableRecords.machines.has(id);
    toggle(this.#absent, id, !isThere && this.#assigned.sets.has(id));
  }

  #readMachine(snapshot: ClusterSnapshot, id: string): void {
    const machine = snapshot.machines.get(id);
    const host = this.#hosts.get(id);
    if (machine === undefined) {
      if (host === undefined) return;
      for (const name of host.placed.keys()) removeUnit(host, name);
      host.rank = -1;
      this.#hosts.delete(id);
    } else if (host === undefined) {
      this.#hosts.set(id, emptyHost(machine, this.#index));
    }
    this.#hasSchedulableChanged = true;
    this.#updateAbsence(id);
    const now = this.#hosts.get(id);
    if (machine !== undefined && now !== undefined) {
      now.metadata = effectiveMetadata(machine, snapshot.settings.get(id));
      now.machine = machine;
      const maintenance = snapshot.maintenance.get(id);
      now.maintenance = isCordonedOrDraining(maintenance) ? maintenance : null;
      now.hostResources = rebuildHostResources(machine, now);
      this.#index.groupCounts.metadataChanged();
    }
    for (const name of this.#known.of(id)) {
      this.#readPlace(snapshot, name, id);
      this.#markDirty(name);
    }
    for (const name of this.#globals) this.#markDirty(name);
  }

  /**
   * Handles added and removed unit files. They can make units readable or unreadable, and they
   * define the resources that copies with an older version use.
   */
  #readFiles(snapshot: ClusterSnapshot, changed: ReadonlySet<string>): void {
    if (changed.size === 0) return;
    const { units, files } = snapshot;
    const areSomeGone = !changed.isSubsetOf(files);
    for (const name of areSomeGone ? units.keys() : this.#unreadableFiles.keys()) {
      const unit = units.get(name);
      // During a rolling update a unit depends on its old file as well.
      const isConcerned = changed.has(unit?.hash ?? '') || unit?.rolling !== undefined;
      if (isConcerned) this.#readUnit(snapshot, name);
    }
    const outdated = [...this.#outdated];
    this.#outdated.clear();
    for (const name of outdated) this.#readPlaces(snapshot, name);
  }

  #readUnit(snapshot: ClusterSnapshot, name: string): void {
    const unit = snapshot.units.get(name);
    this.#hasReadUnit = true;
    if (unit === undefined) this.#timers.delete(name);
    else if (name.endsWith('.timer')) this.#timers.set(name, undefined);
    this.#affinity.setWanted(name, unit !== undefined && unit.desiredState !== 'inactive');
    const template = templateOf(name);
    if (template !== null) this.#instances.set(template, name, unit !== undefined);
    const present = unit === undefined ? undefined : withAssignedFileHash(unit, snapshot);
    const read = present && readUnitSpec(present, snapshot, this.#cache);
    const own = typeof read === 'object' ? read : undefined;
    const next = this.#readPending(snapshot, name);
    const hasData = own !== undefined && isStatefulDuringUpdate(snapshot, own, next);
    const follows = (own?.requirements.machineOf.length ?? 0) > 0;
    toggle(this.#statefulFollowers, name, hasData && follows && snapshot.pins.has(name));
    if (next !== undefined) {
      const reason = this.#pinReason(name, hasData && isStateful(snapshot, next));
      this.#pending.set(name, withPinReason(next, reason));
    }
    if (unit === undefined) this.#cache.delete(name);
    if (typeof read === 'string') this.#unreadableFiles.set(name, read);
    else this.#unreadableFiles.delete(name);
    this.#updateUnreadable(name);
    this.#markDirty(name);
    const spec = own && withPinReason(own, this.#pinReason(name, hasData));
    // Skip a unit with an unchanged spec, unless its copies may differ in a rolling update.
    const isSame = spec !== undefined && spec === this.#specs.get(name);
    if (isSame && unit?.rolling === undefined) return;
    this.#setSpec(name, spec);
    this.#readPlaces(snapshot, name);
  }

  #pinReason(name: string, hasData: boolean): PinReason {
    if (hasData) return 'data';
    return this.#followed.has(name) ? 'followers' : null;
  }

  /** Returns the new spec of a unit that waits for its turn. Of other units, it forgets that spec. */
  #readPending(snapshot: ClusterSnapshot, name: string): UnitSpec | undefined {
    const unit = snapshot.units.get(name);
    const next =
      unit !== undefined && hasCopyAwaitingTurn(unit, snapshot)
        ? readUnitSpec(unit, snapshot, this.#pendingCache)
        : undefined;
    if (typeof next === 'object') return next;
    this.#pending.delete(name);
    this.#pendingCache.delete(name);
    return undefined;
  }

  #readPlaces(snapshot: ClusterSnapshot, name: string): void {
    this.#read.add(name);
    const assignments = snapshot.assignments.get(name);
    for (const machine of assignments?.keys() ?? []) this.#readPlace(snapshot, name, machine);
    for (const machine of snapshot.states.get(name)?.keys() ?? []) {
      if (assignments?.has(machine) !== true) this.#readPlace(snapshot, name, machine);
    }
  }

  #setSpec(name: string, spec: UnitSpec | undefined): void {
    const before = this.#specs.get(name);
    if (spec === undefined) {
      this.#specs.delete(name);
      this.#replacements.forget(name);
    } else this.#specs.set(name, spec);
    this.#affinity.changed(name, before);
    toggle(this.#globals, name, spec?.requirements.isGlobal === true);
    const replaces = (before?.replaces.length ?? 0) + (spec?.replaces.length ?? 0);
    if (replaces > 0) this.#haveReplacersChanged = true;
  }

  #readPlacesOn(snapshot: ClusterSnapshot, name: string, machines: Iterable<string>): void {
    const isRead = this.#read.has(name);
    for (const machine of machines) {
      if (!isRead || !isKnownOn(snapshot, name, machine)) this.#readPlace(snapshot, name, machine);
    }
  }

  /** Updates the indexes and the host for one unit on one machine. */
  #readPlace(snapshot: ClusterSnapshot, name: string, machine: string): void {
    const assignment = snapshot.assignments.get(name)?.get(machine);
    const state = snapshot.states.get(name)?.get(machine);
    this.#known.set(machine, name, assignment !== undefined || state !== undefined);
    this.#assigned.set(machine, name, assignment !== undefined);
    const host = this.#hosts.get(machine);
    if (host === undefined) return this.#updateAbsence(machine);
    const before = host.placed.get(name);
    const rivals = unitsSharingPorts(host.hostResources, name);
    updateHostContents(host, snapshot, { name, unit: this.#specs.get(name) });
    if (hasOtherContent(snapshot, name, machine)) this.#outdated.add(name);
    // A unit's state can decide who keeps a port, so check the units with the same port again.
    rivals.push(...unitsSharingPorts(host.hostResources, name));
    for (const rival of rivals) this.#dirty.add(rival);
    const now = host.placed.get(name);
    if (now !== before) this.#markNeighboursDirty(host, [before, now]);
  }

  /** Marks all units of the host as dirty if the added or removed unit may affect a conflict. */
  #markNeighboursDirty(host: Host, changed: readonly (UnitSpec | undefined)[]): void {
    const hasConflicts = changed.some((unit) => unit !== undefined && unit.conflicts.length > 0);
    if (!hasConflicts && host.withConflicts.size === 0) return;
    for (const name of host.placed.keys()) this.#dirty.add(name);
  }

  #updateSchedulable(snapshot: ClusterSnapshot): void {
    const hosts = [...this.#hosts.values()];
    for (const host of hosts) host.rank = -1;
    const schedulable = hosts.filter(({ machine }) => machine.awaySince === null);
    schedulable.sort((a, b) => (a.id < b.id ? -1 : 1));
    this.#index.setSchedulable(schedulable, hostLoadScorer(snapshot));
    this.#hasSchedulableChanged = false;
  }

  #readReplacers({ units }: ClusterSnapshot): void {
    this.#replacements = new ReplacementGraph(this.#specs);
    for (const name of units.keys()) this.#dirty.add(name);
    this.#haveReplacersChanged = false;
  }

  #markDirty(name: string): void {
    this.#dirty.add(name);
    this.#dirtyFailures.add(name);
    for (const follower of this.#affinity.followers.get(name) ?? []) this.#dirty.add(follower);
  }

  #updateSettled(model: Model): void {
    const { units, assignments, placements } = model.snapshot;
    for (const name of this.#dirty) {
      const unit = units.get(name);
      this.#credentials.update(model, name);
      toggle(this.#unsettled, name, unit !== undefined && !isSettled(model, unit));
      const isKnown = assignments.has(name) || placements.has(name);
      toggle(this.#orphans, name, unit === undefined && isKnown);
    }
    for (const name of this.#dirtyFailures) {
      toggle(this.#failing, name, needsRescheduleDecision(model, name));
      toggle(this.#unhealthy, name, needsCheckRestartDecision(model, name));
    }
    this.#dirty.clear();
    this.#dirtyFailures.clear();
  }
}

function isKnownOn(snapshot: ClusterSnapshot, name: string, machine: string): boolean {
  const { assignments, states } = snapshot;
  return assignments.get(name)?.has(machine) === true || states.get(name)?.has(machine) === true;
}

function toggle<T>(set: Set<T>, item: T, isIn: boolean): void {
  if (isIn) set.add(item);
  else set.delete(item);
}

/** Marks all records of a snapshot as changed, for a model that has none of them yet. */
export function allRecordsAsChanged(snapshot: ClusterSnapshot): ChangedRecords {
  const { units, placements, machines, settings, maintenance, assignments, states } = snapshot;
  return {
    isAll: true,
    addresses: new Set(snapshot.addresses.keys()),
    changes: new Set(),
    credentials: new Set(snapshot.credentials.keys()),
    units: new Set([...units.keys(), ...placements.keys()]),
    machines: new Set([...machines.keys(), ...settings.keys(), ...maintenance.keys()]),
    files: new Set(),
    assignments: machinesByUnit(assignments),
    states: machinesByUnit(states),
  };
}

function machinesByUnit<T>(records: ByUnitAndMachine<T>): Map<string, ReadonlySet<string>> {
  return new Map([...records].map(([unit, byMachine]) => [unit, new Set(byMachine.keys())]));
}

/** Returns the machines with corrupt records, and for each such unit the key and the parse error. */
function groupCorruptRecords(corrupt: readonly CorruptRecord[]) {
  const units = new Map<string, string>();
  const machines = new Set<string>();
  for (const { key, problem } of corrupt) {
    const unit = /\/(?:unit|placement|home|runs|assignment\/[^/]+)\/([^/]+)$/.exec(key)?.[1];
    if (unit !== undefined) units.set(unit, `${key}: ${problem}`);
    const machine = /\/machine\/([^/]+)$/.exec(key)?.[1];
    if (machine !== undefined) machines.add(machine);
  }
  return { units, machines };
}

/**
 * Updates a host from the snapshot for one unit: whether the unit is placed there, whether it is
 * still terminating there, and which resources it uses.
 * @param unit - undefined if the unit does not exist or its file cannot be read
 */
function updateHostContents(
  host: Host,
  snapshot: ClusterSnapshot,
  { name, unit }: { readonly name: string; readonly unit: UnitSpec | undefined },
): void {
  const assignment = snapshot.assignments.get(name)?.get(host.id);
  const holds = assignment !== undefined && isHolder(assignment) && unit !== undefined;
  if (holds) addUnit(host, unit);
  else removeUnit(host, name);
  if (!holds && isKnownOn(snapshot, name, host.id)) markTerminating(host, name, unit ?? null);
  else markTerminated(host, name);
  allocateForOldUnitFiles(host.hostResources, snapshot, { unit: name, machine: host.id });
  host.index.resourcesChanged(host);
}

/** Whether the machine was assigned, or runs, an outdated version of the unit file. */
function hasOtherContent(snapshot: ClusterSnapshot, name: string, machine: string): boolean {
  const { units, assignments, states } = snapshot;
  const current = units.get(name)?.hash;
  return [assignments, states].some((records) => {
    const hash = records.get(name)?.get(machine)?.hash;
    return hash !== undefined && hash !== current;
  });
}
