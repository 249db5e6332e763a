import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type {
  PlacementExplainer,
  UnitExplanation,
  PlacementVerdict,
  PlacementPreview,
  LoneInstanceRestart,
  PlacementSideEffect,
} from '@muster/core/interfaces/explainer';
import type { PlacementChange } from '@muster/core/interfaces/leadership';
import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { explainUnit } from './explain-unit.ts';
import { dryRun } from './dry-run.ts';
import type { DryRun } from './dry-run.ts';
import type { ExplainerModels } from './explainer-models.ts';
import { blueGreenSuggestion, surgeCapacityWarnings } from './preview-surges.ts';
import type { UnitSpecCache } from '../model/read-unit-spec.ts';
import { addUnit, removeUnit } from '../hosts/host.ts';
import { holderOf, isRunning } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { fileChangeNeedsRestart } from '../model/rolling-units.ts';
import { affinityGroupOf, findMoveTarget } from '../moves/decide-move.ts';
import { moveOrderFor } from '../moves/move-group.ts';
import type { Plan } from '../placement/plan.ts';
import { buildModel } from '../planner/incremental-model.ts';
import { chooseRestartStrategy } from '../turns/only-instance.ts';

/** The units as they would be stored, and those that would be destroyed. */
type PreviewRequest = Parameters<PlacementExplainer['preview']>[1];

/** The simulation stops after this many plans. A cluster normally settles in fewer. */
const maxPlans = 12;

/**
 * Predicts what would happen if these units were stored and others destroyed. It simulates the
 * leader and the agents on a copy of the cluster until nothing changes any more. Pure.
 */
export function previewPlacements(
  snapshot: ClusterSnapshot,
  request: PreviewRequest,
  cache: UnitSpecCache,
): PlacementPreview {
  const { units, destroyed, destroyedLater = [], rolling = [] } = request;
  const names = new Set([...units.map(({ name }) => name), ...destroyed, ...destroyedLater]);
  const present = withoutEnding(snapshot);
  const before = runUntilSettled(present, cache, new Set());
  const changed = runUntilSettled(withUnits(present, request), cache, names);
  const { moved, ways } = simulateRollingMoves(changed.model, snapshot, rolling);
  const withOrder = (order: LoneInstanceRestart['order']): string[] =>
    [...ways].flatMap(([name, way]) => (way.order === order ? name : []));
  const added = units.filter(({ name }) => !snapshot.units.has(name));
  const warnings = new Map([
    ...withOrder('in-place').flatMap((name): [string, string][] => {
      const suggestion = blueGreenSuggestion(changed.model, name);
      return suggestion === null ? [] : [[name, suggestion]];
    }),
    ...surgeCapacityWarnings(changed.model, withOrder('blue-green'), (surges, texts) => {
      const files = new Map([...request.files, ...texts]);
      const during = withUnits(present, { units: [...added, ...surges], files, destroyed: [] });
      return runUntilSettled(during, cache, new Set(surges.map(({ name }) => name)));
    }),
  ]);
  const last = { units: [], files: new Map(), destroyed: destroyedLater };
  const after =
    moved === null && destroyedLater.length === 0
      ? changed
      : runUntilSettled(withUnits(moved ?? changed.model.snapshot, last), cache, names);
  return {
    units: units.flatMap(({ name }) => {
      const explanation = explainUnit(after, name);
      return explanation === null ? [] : [markNewMachines(explanation, snapshot)];
    }),
    others: sideEffects(before, after, names),
    ...(ways.size === 0 ? {} : { ways }),
    ...(warnings.size === 0 ? {} : { warnings }),
  };
}

/**
 * Explains stored units as they will be once all stops are done and the leader has nothing left to
 * do. It answers as `previewPlacements` does, but plans only the units that are not settled.
 */
export function explainWhenSettled(
  models: ExplainerModels,
  snapshot: ClusterSnapshot,
  names: readonly string[],
): UnitExplanation[] {
  const known = [...snapshot.assignments.keys(), ...snapshot.states.keys()];
  const units = new Set(known.filter((name) => !snapshot.units.has(name)));
  const checkAllFor = new Set(names);
  let variant = withoutEnding(snapshot);
  let relocations: Plan['relocations'] = new Map();
  for (let plans = 1; ; plans += 1) {
    const result = models.useVariant(snapshot, { variant, units }, (model) => {
      const outcome = dryRun(model, { relocations, checkAllFor });
      if (plans < maxPlans && outcome.plan.changes.length > 0) return outcome.plan;
      return names.flatMap((name) => explainUnit(outcome, name) ?? []);
    });
    if (Array.isArray(result)) return result;
    ({ relocations } = result);
    variant = carryOut(variant, result.changes);
    for (const { unit } of result.changes) units.add(unit);
  }
}

/** The snapshot after destroyed units have ended on the machines that are present. */
function withoutEnding(snapshot: ClusterSnapshot): ClusterSnapshot {
  const { units, machines } = snapshot;
  const assignments = new Map(snapshot.assignments);
  const states = new Map(snapshot.states);
  for (const name of snapshot.states.keys()) if (!units.has(name)) states.delete(name);
  for (const [name, copies] of snapshot.assignments) {
    if (units.has(name)) continue;
    setOrDelete(assignments, name, new Map([...copies].filter(([id]) => !machines.has(id))));
  }
  return { ...snapshot, assignments, states };
}

/** The snapshot with the request stored, before the leader has acted on it. */
function withUnits(
  snapshot: ClusterSnapshot,
  { units, files, destroyed, pins: changedPins }: PreviewRequest,
): ClusterSnapshot {
  const wanted = new Map(snapshot.units);
  for (const name of destroyed) wanted.delete(name);
  for (const unit of units) wanted.set(unit.name, unit);
  const pins = new Map(snapshot.pins);
  for (const [unit, pin] of changedPins ?? []) {
    if (pin === null) pins.delete(unit);
    else pins.set(unit, { ...pin, unit, modRevision: snapshot.revision + 1 });
  }
  return { ...snapshot, units: wanted, pins, files: new Map([...files, ...snapshot.files]) };
}

/** Repeats dry runs and applies their changes until the plan is empty. */
function runUntilSettled(
  snapshot: ClusterSnapshot,
  cache: UnitSpecCache,
  checkAllFor: ReadonlySet<string>,
): DryRun {
  let outcome = dryRun(buildModel(snapshot, cache), { checkAllFor });
  for (let plans = 1; plans < maxPlans && outcome.plan.changes.length > 0; plans += 1) {
    const { changes, relocations } = outcome.plan;
    const next = carryOut(outcome.model.snapshot, changes);
    outcome = dryRun(buildModel(next, cache), { relocations, checkAllFor });
  }
  return outcome;
}

/** Returns the snapshot as it would be after the changes are written and all stops are done. */
function carryOut(snapshot: ClusterSnapshot, changes: readonly PlacementChange[]): ClusterSnapshot {
  const assignments = new Map(snapshot.assignments);
  const placements = new Map(snapshot.placements);
  const states = new Map(snapshot.states);
  const pins = new Map(snapshot.pins);
  const modRevision = snapshot.revision + 1;
  for (const { unit, assign, withdraw, placement, pin } of changes) {
    if (pin === null) pins.delete(unit);
    else if (pin !== undefined) pins.set(unit, { ...pin, unit, modRevision });
    const byMachine = new Map(snapshot.assignments.get(unit));
    for (const { machine } of withdraw) byMachine.delete(machine);
    for (const each of assign) byMachine.set(each.machine, { ...each, modRevision });
    for (const stored of byMachine.values()) {
      if (stored.isLeaving === true) byMachine.delete(stored.machine);
    }
    setOrDelete(assignments, unit, byMachine);
    // A copy that has its new file has given up the ports and resources of the old one.
    const reported = [...(states.get(unit) ?? [])].flatMap(([machine, state]) => {
      const hash = byMachine.get(machine)?.hash;
      return hash === undefined ? [] : [[machine, { ...state, hash }] as const];
    });
    setOrDelete(states, unit, new Map(reported));
    if (placement === null) placements.delete(unit);
    else {
      const machines = placement.machines.filter(({ machine }) => byMachine.has(machine));
      placements.set(unit, { ...placement, machines, modRevision });
    }
  }
  const runs = new Map(snapshot.runs);
  for (const change of changes) if (change.runs !== undefined) runs.set(change.unit, change.runs);
  return { ...snapshot, assignments, placements, states, pins, runs };
}

function setOrDelete<T>(
  map: Map<string, ReadonlyMap<string, T>>,
  name: string,
  inner: ReadonlyMap<string, T>,
): void {
  if (inner.size === 0) map.delete(name);
  else map.set(name, inner);
}

/** Distinguishes machines that would get the unit from those that already have it. */
function markNewMachines(
  explanation: UnitExplanation,
  { assignments }: ClusterSnapshot,
): UnitExplanation {
  const current = assignments.get(explanation.unit);
  const isNew = ({ machine, verdict }: PlacementVerdict): boolean => {
    const stored = current?.get(machine);
    return verdict === 'holds' && (stored === undefined || !isHolder(stored));
  };
  const machines = explanation.machines.map((each): PlacementVerdict => {
    return isNew(each) ? { ...each, verdict: 'takes' } : each;
  });
  return { ...explanation, machines };
}

function sideEffects(before: DryRun, after: DryRun, requested: Set<string>): PlacementSideEffect[] {
  const names = new Set(
    [before, after].flatMap(({ model }) => [...model.snapshot.assignments.keys()]),
  );
  const effects: PlacementSideEffect[] = [];
  for (const name of names) {
    if (requested.has(name)) continue;
    const was = placesOf(before, name);
    const is = placesOf(after, name);
    if (was.size === is.size && was.keys().every((machine) => is.has(machine))) continue;
    const leaves = [...was.keys()].filter((machine) => !is.has(machine)).sort();
    const takes = [...is.keys()].filter((machine) => !was.has(machine)).sort();
    const reason =
      (takes[0] === undefined ? undefined : is.get(takes[0])) ??
      after.unplaced.get(name)?.reason ??
      'it is not wanted there any more';
    effects.push({ unit: name, leaves, takes, reason });
  }
  return effects.sort((a, b) => (a.unit < b.unit ? -1 : 1));
}

/** Maps each machine that holds the unit to the reason of its assignment. */
function placesOf({ model }: DryRun, name: string): Map<string, string> {
  const stored = holderAssignmentsOf(model.snapshot, name);
  return new Map(stored.map(({ machine, reason }) => [machine, reason]));
}

/**
 * Simulates the moves by which units get their new file without downtime.
 * @param model - a cluster in which they were updated in place; it is mutated
 * @param before - the cluster with their old files
 * @returns `moved` is the snapshot after the moves, or null if there are none
 */
function simulateRollingMoves(
  model: Model,
  before: ClusterSnapshot,
  names: readonly string[],
): {
  readonly moved: ClusterSnapshot | null;
  readonly ways: ReadonlyMap<string, LoneInstanceRestart>;
} {
  const ways = new Map<string, LoneInstanceRestart>();
  const moved = new Map<string, ReadonlyMap<string, Assignment>>();
  for (const name of names.toSorted()) {
    const unit = model.specs.get(name);
    const copy = holderOf(before, name);
    const from = copy && model.hosts.get(copy.machine);
    if (unit === undefined || copy === undefined || !isRestarted(model, copy)) continue;
    const { isGlobal, availability, isBlueGreen } = unit.requirements;
    if (isBlueGreen) ways.set(name, { order: 'blue-green', reason: 'it has Strategy=blue-green' });
    if (isBlueGreen || from?.placed.has(name) !== true) continue;
    const way = hasSibling(model, name)
      ? null
      : chooseRestartStrategy(model, unit, from, copy.hash);
    if (way !== null) ways.set(name, { order: way.order, reason: way.reason });
    const hasToMove = availability.maxUnavailable.amount === 0 || way?.order === 'successor-first';
    if (isGlobal || !hasToMove || !isRunning({ snapshot: before }, name, from.id)) continue;
    const group = affinityGroupOf(model, unit, from);
    if (moveOrderFor(group) !== 'successor-first') continue;
    for (const each of group) removeUnit(from, each.name);
    const to = findMoveTarget(model, group, from);
    for (const each of group) {
      addUnit(to ?? from, each);
      const stored = model.snapshot.assignments.get(each.name)?.get(from.id);
      if (to === null || stored === undefined) continue;
      const reason = 'it gets its new content there';
      moved.set(each.name, new Map([[to.id, { ...stored, machine: to.id, reason }]]));
    }
  }
  if (moved.size === 0) return { moved: null, ways };
  const { snapshot } = model;
  const states = new Map([...snapshot.states].filter(([name]) => !moved.has(name)));
  const assignments = new Map([...snapshot.assignments, ...moved]);
  return { moved: { ...snapshot, states, assignments }, ways };
}

/** Whether another instance is assigned. If it is down, it is updated first, and then serves. */
function hasSibling({ instances, snapshot }: Model, name: string): boolean {
  for (const other of instances.get(templateOf(name) ?? '') ?? []) {
    const isLaunched = snapshot.units.get(other)?.desiredState === 'launched';
    if (other !== name && isLaunched && snapshot.assignments.has(other)) return true;
  }
  return false;
}

function isRestarted({ snapshot: { units, files } }: Model, copy: Assignment): boolean {
  const unit = units.get(copy.unit);
  if (unit?.desiredState !== 'launched' || copy.desiredState !== 'launched') return false;
  return fileChangeNeedsRestart(files.get(copy.hash) ?? '', files.get(unit.hash) ?? '');
}
