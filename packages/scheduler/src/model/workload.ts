import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import type { RemovalPolicy } from '@muster/core/model/project';
import { waitsForTurn, takesTurns } from '@muster/core/model/rolling-update';
import type { Unit } from '@muster/core/model/unit';
import { currentProjectRevision, isDroppedByRevision } from '@muster/core/projects/pending-writes';
import { blockingFailure, rollingUpdateOf } from '@muster/core/status/failed-change';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { holderOf } from '../hosts/unit-status.ts';
import type { Model } from './model.ts';
import { needsSurgeCopy } from './rolling-units.ts';

/** One copy in a rolling update, with the record of its unit. */
export interface ChangeMember {
  readonly unit: Unit;
  readonly copy: Assignment;
}

/** The units and copies that belong to one `change/` record. */
export interface ChangeMembers {
  /** The units that have had a rolling update, except the abandoned ones. */
  readonly units: readonly Unit[];
  /** The launched copies that wait for their turn. */
  readonly waiting: readonly ChangeMember[];
  /** The launched copies that have had their turn. */
  readonly updated: readonly ChangeMember[];
}

/** The instances of one template, or one other unit, by their part in an update. Sorted by name. */
export interface Workload extends ChangeMembers {
  readonly launched: readonly Unit[];
  /** The launched units that the current revision of their project does not prune. */
  readonly remaining: readonly Unit[];
  /**
   * Pruned instances that wait for a blue-green update to a version that no remaining instance gets.
   * They take no part in the update: it would wait for them, and the rollout prunes only after it.
   */
  readonly abandoned: ReadonlySet<string>;
}

const classified = new WeakMap<Model, Map<string, Workload>>();

/** Classifies the instances of a template, or a single unit, at most once for each model. */
export function workloadOf(model: Model, name: string): Workload {
  const known = classified.getOrInsertComputed(model, () => new Map());
  return known.getOrInsertComputed(name, () => classify(model, name));
}

function classify(model: Model, name: string): Workload {
  const { snapshot } = model;
  const all = instancesOf(model, name).flatMap((each) => snapshot.units.get(each) ?? []);
  const launched = all.filter(({ desiredState }) => desiredState === 'launched');
  const remaining = launched.filter((unit) => removalOf(snapshot, unit) === 'never');
  const targets = new Set(remaining.map(({ hash }) => hash));
  // An instance that a failure holds back stays in the update, so that the failure is kept.
  const abandoned = new Set(
    launched
      .filter((unit) => !targets.has(unit.hash) && blockingFailure(snapshot, unit) === null)
      .filter((unit) => awaitsSwitch(model, unit))
      .map((unit) => unit.name),
  );
  const units = all.filter((unit) => unit.rolling !== undefined && !abandoned.has(unit.name));
  const waiting: ChangeMember[] = [];
  const updated: ChangeMember[] = [];
  for (const unit of units.filter(takesTurns)) {
    const copies = [...(snapshot.assignments.get(unit.name)?.values() ?? [])].filter(isHolder);
    for (const copy of copies.sort((a, b) => (a.machine < b.machine ? -1 : 1)))
      (waitsForTurn(unit, copy) ? waiting : updated).push({ unit, copy });
  }
  return { launched, remaining, abandoned, units, waiting, updated };
}

function awaitsSwitch(model: Model, { name, rolling }: Unit): boolean {
  const request = rollingUpdateOf(model.snapshot, name)?.requests.find(
    ({ id }) => id === rolling?.id,
  );
  if (request?.stage === 'starting' || request?.stage === 'switched') return true;
  const copy = holderOf(model.snapshot, name);
  if (copy !== undefined) return needsSurgeCopy(model, copy);
  return model.pending.get(name)?.requirements.isBlueGreen === true;
}

/** Returns the sorted names of a template's instances, or else the unit's own name. */
export function instancesOf({ instances }: Model, name: string): string[] {
  return parseUnitName(name).isTemplate ? [...(instances.get(name) ?? [])].sort() : [name];
}

/** Returns when the current revision of the unit's project prunes it. */
export function removalOf(snapshot: ClusterSnapshot, unit: Unit): RemovalPolicy {
  const project = snapshot.projects.get(unit.project?.name ?? '');
  const revision = project && currentProjectRevision(snapshot, project);
  if (revision == null || !isDroppedByRevision(revision, unit)) return 'never';
  return revision.dropped.get(unit.name) ?? 'never';
}
