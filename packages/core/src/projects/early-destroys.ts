import { currentFactsOf } from '../data/directories.ts';
import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { movesUnderWay } from '../model/move.ts';
import type { Handover, HandoverStep, ProjectRevision } from '../model/project.ts';
import type { Unit } from '../model/unit.ts';
import { isServing } from '../status/condition.ts';
import { isMarkedForRollback, rollingUpdateOf } from '../status/failed-change.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';
import { templateOrName, templateOf } from '../unit-file/unit-name.ts';
import {
  describeBudgetExcess,
  makeInstanceCounter,
  handoversOf,
  computeHandoverDowntime,
  handoverWorkload,
} from './handovers.ts';
import type { HandoverDowntime } from './handovers.ts';
import { renamedUnitsOf } from './renamed-units.ts';
import type { RolloutScope } from './rollout-scope.ts';
import { reportedUnitProgress, renamedUnitPreparation, unitProgress } from './unit-progress.ts';

/** Which dropped units a rollout destroys before the new units are up. */
interface EarlyDestroyPlan {
  /** The units to destroy now. */
  readonly going: ReadonlySet<string>;
  /** For each new unit that has no room yet, the reason why nothing is destroyed for it now. */
  readonly waiting: ReadonlyMap<string, string>;
  /** For each global unit, a machine that was cleared for it but does not have it yet. */
  readonly awaited: ReadonlyMap<string, string>;
}

/**
 * How many instances of a handover's workload are up. Its steps do not show an old instance that is
 * down but not in the way, nor one that a superseded revision has destroyed.
 */
interface Capacity {
  readonly size: number;
  up: number;
  /** One of the old instances that are down. */
  readonly oldDown: string | undefined;
}

/**
 * Finds the dropped units to destroy before the new ones are up: those whose room or data a new
 * unit needs, and instances that are down and would use up `MaxUnavailable=` forever.
 * @param notYetAvailable - the units of the rollout that have not been up for `MinReadySec=`
 */
export function planEarlyDestroys(
  snapshot: ClusterSnapshot,
  revision: ProjectRevision,
  scope: RolloutScope,
  notYetAvailable: ReadonlySet<string>,
): EarlyDestroyPlan {
  const decision = new Decision(snapshot, revision, scope, notYetAvailable);
  for (const handover of handoversOf(revision)) decision.advance(handover);
  for (const unit of scope.toDestroy) decision.consider(unit);
  return decision;
}

class Decision implements EarlyDestroyPlan {
  readonly going = new Set<string>();
  readonly waiting = new Map<string, string>();
  readonly awaited = new Map<string, string>();
  readonly #snapshot: ClusterSnapshot;
  readonly #revision: ProjectRevision;
  readonly #scope: RolloutScope;
  readonly #notYetAvailable: ReadonlySet<string>;
  readonly #unwritten: ReadonlySet<string>;
  readonly #toDestroy: ReadonlyMap<string, Unit>;
  #sizeOf: ((unit: string) => number) | undefined;

  constructor(
    snapshot: ClusterSnapshot,
    revision: ProjectRevision,
    scope: RolloutScope,
    notYetAvailable: ReadonlySet<string>,
  ) {
    this.#snapshot = snapshot;
    this.#revision = revision;
    this.#scope = scope;
    this.#notYetAvailable = notYetAvailable;
    this.#unwritten = new Set(snapshot.projects.get(revision.project)?.unwritten);
    this.#toDestroy = new Map(scope.toDestroy.map((unit) => [unit.name, unit]));
  }

  /** Takes as many handover steps as `MaxUnavailable=` allows, first those without downtime. */
  advance({ steps }: Handover): void {
    const open = steps.filter(({ ends }) => ends.some((name) => this.#toDestroy.has(name)));
    const { needRoom, down, failed } = this.#successorsOf(steps, open);
    if (needRoom.length === 0 && down.length === 0) return;
    // These old units are unplaced too, and would take the room that is freed, so they go first.
    for (const { ends } of open.filter(({ starts }) => starts.length === 0)) this.#end(ends);
    const ranked = open
      .filter(({ starts }) => starts.length > 0 && needRoom.length > 0)
      .map((step) => ({ step, ...this.#budgetOf(step) }))
      .sort((a, b) => Math.sign(a.cost) - Math.sign(b.cost));
    let blocker = failed === undefined ? null : `${failed} has failed`;
    const oldDown = open
      .flatMap(({ ends, starts }) => (starts.length === 0 ? [] : ends))
      .filter((name) => this.#isDown(name));
    const capacity = this.#capacityOf(open);
    for (const { step, ...budget } of ranked) {
      const others = oldDown.filter((name) => !step.ends.includes(name) && !this.going.has(name));
      blocker ??=
        this.#unsetCredential(step) ??
        describeBudgetExcess(step, budget) ??
        budgetBlocker(budget, budget.cost === 0 ? down : [...down, ...others]) ??
        capacityBlocker(step, budget, { ...capacity, up: capacity.up + this.#downOthersIn(step) });
      if (blocker !== null) break;
      this.#end(step.ends);
      down.push(...step.starts.slice(0, 1));
      capacity.up -= budget.cost;
    }
    for (const name of needRoom) this.waiting.set(name, blocker ?? 'its place is being freed');
  }

  /** Counts the units of a step that are down, and whose template loses no healthy instance by it. */
  #downOthersIn({ ends }: HandoverStep): number {
    const groups = [...Map.groupBy(ends, templateOrName).values()];
    return groups.filter((names) => names.every((name) => this.#isDown(name))).flat().length;
  }

  #capacityOf(open: readonly HandoverStep[]): Capacity {
    const ends = open.flatMap((step) => step.ends);
    const { size, old, wanted } = handoverWorkload(this.#snapshot, this.#revision, ends);
    return {
      size,
      up: [...old, ...wanted].filter((name) => !this.#isDown(name)).length,
      oldDown: old.find((name) => !this.going.has(name) && this.#isDown(name)),
    };
  }

  /** Decides whether to destroy a dropped unit early that is not part of a handover. */
  consider(unit: Unit): void {
    const { name } = unit;
    const renamedUnits = renamedUnitsOf(this.#snapshot, name).filter((renamed) =>
      this.#revision.units.has(renamed),
    );
    if (renamedUnits.length > 0) this.#destroyIfReplaced(name, renamedUnits);
    else if (this.#revision.dropped.get(name) !== 'first' && this.#usesUpBudget(unit))
      this.going.add(name);
  }

  /**
   * Classifies the new units of a handover. Any instance may take freed room, so they are counted:
   * an unplaced one is in `needRoom` if an open step will free room for it, and else in `down`.
   */
  #successorsOf(
    steps: readonly HandoverStep[],
    open: readonly HandoverStep[],
  ): { needRoom: string[]; down: string[]; failed: string | undefined } {
    const [snapshot, { units: wanted }] = [this.#snapshot, this.#revision];
    const groups = new Set(steps.flatMap(({ starts }) => starts.map(templateOrName)));
    // An unwritten unit waits for another unit, which may still fail, so it needs no room yet.
    const isMember = (name: string): boolean =>
      groups.has(templateOrName(name)) && !this.#unwritten.has(name);
    const later = open.flatMap(({ starts }) => starts).filter(isMember);
    const places = Map.groupBy(later, templateOrName);
    const [isOpen, isLater] = [new Set(open), new Set(later)];
    const cleared = Map.groupBy(
      steps.flatMap((step) =>
        isOpen.has(step) ? [] : step.starts.map((name) => ({ name, step })),
      ),
      ({ name }) => name,
    );
    const listed = [...wanted].filter(([, { desiredState }]) => desiredState !== 'inactive');
    const names = [...listed.map(([name]) => name), ...this.#scope.changed.map(({ name }) => name)];
    const found = { needRoom: [] as string[], down: [] as string[] };
    let failed: string | undefined;
    for (const name of [...new Set(names.filter(isMember))].sort().reverse()) {
      const unit = snapshot.units.get(name);
      const state = unit && unitProgress(snapshot, unit).state;
      const freed = (cleared.get(name) ?? []).map(({ step }) => step);
      if (state === 'failed') failed = name;
      if (unit !== undefined && unitFactsIn(snapshot, name, unit.hash).isGlobal) {
        if (isLater.has(name)) found.needRoom.push(name);
        if (this.#isArriving(unit, freed)) found.down.unshift(name);
      } else if (state === 'waiting') {
        // The unit keeps its old file until its turn comes, and that file may have failed too.
        if (isLater.has(name)) found.needRoom.push(name);
        else if (freed.length > 0 || (unit?.desiredState === 'launched' && !this.#serves(name)))
          found.down.unshift(name);
      } else if (state === 'unplaced' && places.get(templateOrName(name))?.pop() !== undefined) {
        found.needRoom.push(name);
      } else if (this.#notYetAvailable.has(name)) found.down.unshift(name);
    }
    return { ...found, failed };
  }

  /** Whether a global unit has a copy that is not yet available, or none on a cleared machine. */
  #isArriving(unit: Unit, freed: readonly HandoverStep[]): boolean {
    const { assignments, machines } = this.#snapshot;
    const copies = assignments.get(unit.name);
    const missing = freed.find(
      ({ machine = '' }) => machines.has(machine) && !copies?.has(machine),
    );
    if (missing?.machine !== undefined) this.awaited.set(unit.name, missing.machine);
    if (missing !== undefined || unit.desiredState === 'inactive') return true;
    // The new copy may be what made the machine vanish, so the handover waits.
    if (freed.some(({ machine }) => machine !== undefined && !machines.has(machine))) return true;
    return copies !== undefined && this.#notYetAvailable.has(unit.name);
  }

  /** Reports a credential that a new unit lacks, unless an old unit already runs without it. */
  #unsetCredential({ ends, starts }: HandoverStep): string | null {
    const { credentials } = this.#snapshot;
    const namedBy = (unit: string) => currentFactsOf(this.#snapshot, unit).credentials;
    const inUse = new Set(ends.flatMap(namedBy).map(({ name }) => name));
    for (const unit of starts) {
      const unset = namedBy(unit).find(
        ({ name, isOptional }) => !isOptional && !credentials.has(name) && !inUse.has(name),
      );
      if (unset !== undefined)
        return `${unset.name} is not set: musterctl secret set ${unset.name}`;
    }
    return null;
  }

  /** Destroys an old unit once its renamed units are prepared. `unitsWaitingForOrder` staggers instances. */
  #destroyIfReplaced(name: string, renamedUnits: readonly string[]): void {
    const snapshot = this.#snapshot;
    const ready = renamedUnits
      .flatMap((renamed) => snapshot.units.get(renamed) ?? [])
      .filter(({ desiredState }) => desiredState !== 'inactive');
    // The old unit keeps running until the renamed units have their images and credentials.
    const isPrepared = (renamed: Unit): boolean =>
      renamedUnitPreparation(snapshot, renamed) === null;
    if (ready.length === 0 || !ready.every(isPrepared)) return;
    const step = { ends: [name], starts: ready.map((renamed) => renamed.name) };
    const budget = this.#budgetOf(step);
    const down = [...this.#toDestroy.keys()].filter(
      (other) =>
        other !== name &&
        templateOrName(other) === templateOrName(name) &&
        (this.going.has(other) || this.#isDown(other)),
    );
    const blocker =
      budget.cost === 0
        ? null
        : (describeBudgetExcess(step, budget) ?? budgetBlocker(budget, down));
    if (blocker === null) this.going.add(name);
    else for (const renamed of step.starts) this.waiting.set(renamed, blocker);
  }

  /** Whether a dropped instance of a template that stays is down, and can be spared. */
  #usesUpBudget(unit: Unit): boolean {
    const { name, desiredState } = unit;
    const [snapshot, template] = [this.#snapshot, templateOf(name) ?? ''];
    if (desiredState !== 'launched' || !this.#revision.units.has(template)) return false;
    if (movesUnderWay(snapshot.moves).some(({ units }) => units.includes(name))) return false;
    const { state } = reportedUnitProgress(snapshot, unit);
    if (state !== 'failed' && state !== 'unplaced') return false;
    const copies = [...(snapshot.states.get(name)?.values() ?? [])];
    if (!copies.some(({ check }) => check?.status === 'failing')) return true;
    // An unhealthy instance may recover, and even gets requests if no other instance is up.
    const isSibling = (other: string): boolean => templateOf(other) === template;
    const kept = [...this.#revision.units.keys()].filter(isSibling);
    if (this.#serves(name) || !kept.some((other) => this.#serves(other))) return false;
    const ending = this.#scope.destroyed.filter((other) => snapshot.states.has(other));
    const { allowed } = this.#budgetOf({ ends: [name], starts: kept.slice(0, 1) });
    return [...this.going, ...ending].filter(isSibling).length < Math.max(1, allowed);
  }

  #budgetOf(step: HandoverStep): HandoverDowntime {
    const wanted = { units: this.#revision.units, files: this.#snapshot.files };
    this.#sizeOf ??= makeInstanceCounter(this.#snapshot, wanted);
    return computeHandoverDowntime(this.#snapshot, wanted, step, this.#sizeOf);
  }

  #end(names: readonly string[]): void {
    for (const name of names) if (this.#toDestroy.has(name)) this.going.add(name);
  }

  #serves(name: string): boolean {
    return [...(this.#snapshot.states.get(name)?.values() ?? [])].some(isServing);
  }

  /** Whether a unit is down, or about to be stopped for a restart, rollback, move or reboot. */
  #isDown(name: string): boolean {
    const [snapshot, unit] = [this.#snapshot, this.#snapshot.units.get(name)];
    if (unit?.desiredState !== 'launched') return false;
    const failures = rollingUpdateOf(snapshot, name)?.failures ?? [];
    const copies = [...(snapshot.assignments.get(name)?.values() ?? [])];
    if (copies.some((copy) => isMarkedForRollback(failures, copy))) return true;
    // Other moves check the budget again when they begin.
    if (snapshot.rebalance?.moves.some(({ units }) => units.includes(name)) === true) return true;
    const { state, machines } = reportedUnitProgress(snapshot, unit);
    if (machines.some((id) => snapshot.maintenance.get(id)?.task?.state === 'rebooting'))
      return true;
    return this.#serves(name) ? state === 'changing' : state !== 'done';
  }
}

/** Says why a step has to wait while these units are down, or null if it need not. */
function budgetBlocker(
  { cost, allowed }: HandoverDowntime,
  down: readonly string[],
): string | null {
  if ((down.length + 1) * Math.max(1, cost) <= Math.max(1, allowed)) return null;
  return `${down[0]} has to be up first (MaxUnavailable=)`;
}

/** Says why a step would leave too few instances up, or null if it would not. */
function capacityBlocker(
  { starts: [first = ''] }: HandoverStep,
  { cost, allowed }: HandoverDowntime,
  { size, up, oldDown }: Capacity,
): string | null {
  const needed = size - up + cost;
  if (cost === 0 || needed <= allowed) return null;
  const stop = oldDown === undefined ? '' : `, or stop ${oldDown} if it stays down`;
  return `only ${up} of ${size} instances are up, so no other one may end: write MaxUnavailable=${needed} into ${templateOrName(first)}${stop}`;
}
