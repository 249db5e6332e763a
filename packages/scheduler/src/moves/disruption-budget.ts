import { takesTurns } from '@muster/core/model/rolling-update';
import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { maxUnavailableCount } from '@muster/core/options/availability';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { hasClients, healthStatusOn, isLaunched, isRunning } from '../hosts/unit-status.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { isDownOn, isUp, isUpOn } from '../model/is-up.ts';
import type { Model } from '../model/model.ts';
import { allMoves, movingUnits, unitsStoppedBy } from '../model/stored-moves.ts';
import { copyKey } from '../hosts/copy-key.ts';
import { proxyStopBlocker, routedCopyStopBlocker } from './ingress-machines.ts';
import { missingSuccessorsOf } from './handover-gaps.ts';
import { isSchedulable } from '../hosts/host.ts';

/** Why units may not go down now. */
export interface BudgetRefusal {
  readonly reason: string;
  /** Whether waiting cannot help, as with `MaxUnavailable=0`. */
  readonly isFinal: boolean;
}

interface Group {
  readonly size: number;
  /** The unit names, or the copy keys of a global unit, that are down or about to be stopped. */
  readonly down: Set<string>;
}

/** The instances of a template, split to save work. Those that are not launched may be missing. */
export interface TemplateInstances {
  /** The instances that are known to be launched and up. */
  readonly up: ReadonlySet<string>;
  /** The instances whose state still has to be checked. */
  readonly others: Iterable<string>;
}

const none: ReadonlySet<string> = new Set();

/** A group's size, how many members run on one machine, and which others are down. */
interface Around {
  readonly size: number;
  readonly here: number;
  readonly down: string[];
}

const noMoves = (): string[] => [];
const stopFirstMoves = (snapshot: ClusterSnapshot): string[] => unitsStoppedBy(allMoves(snapshot));

/** For each kind of decision, the units of stored moves that count as down although they are up. */
const chargedMoves = {
  // Also for rollbacks, and restarts of copies whose files were replaced.
  update: stopFirstMoves,
  reboot: stopFirstMoves,
  // A new value must not reach further copies while one of them is starting on another machine.
  credential: movingUnits,
  'drain-forecast': movingUnits,
  // These advance the stored moves in the same pass, and charge those that still count.
  move: noMoves,
  // Global units never move.
  'global-update': noMoves,
  // A forecast asks what is possible once the current moves are over.
  forecast: noMoves,
} satisfies Record<string, (snapshot: ClusterSnapshot) => Iterable<string>>;

/**
 * Enforces `MaxUnavailable=`, like a disruption budget in Kubernetes. Every member of a group that
 * is down counts, whatever the reason. A group is all launched instances of a template, all copies
 * of a global unit, or a single unit.
 */
export class DisruptionBudget {
  readonly #model: Model;
  readonly #ledger: Set<string>;
  readonly #stopping: ReadonlySet<string>;
  readonly #instancesOf: (template: string) => TemplateInstances;
  readonly #groups = new Map<string, Group>();

  /**
   * Opens the budget for one kind of decision. All kinds count the units that are down, and those
   * that a rename has destroyed and not replaced yet.
   * @param ledger - what this pass has disrupted (`PlanState.disrupted`). Spending adds to it.
   * @param instancesOf - may name instances that are known to be up, which saves checking them
   */
  constructor(
    model: Model,
    purpose: keyof typeof chargedMoves,
    ledger: Set<string>,
    instancesOf = (template: string): TemplateInstances => ({
      up: none,
      others: model.instances.get(template) ?? [],
    }),
  ) {
    this.#instancesOf = instancesOf;
    this.#model = model;
    this.#ledger = ledger;
    this.#stopping = new Set([...chargedMoves[purpose](model.snapshot), ...ledger]);
  }

  /** Returns why the unit may not be stopped, or null. A unit that is down is never refused. */
  refusal({ name, requirements }: UnitSpec): BudgetRefusal | null {
    const { size, down } = this.#groupOf(name);
    const { maxUnavailable } = requirements.availability;
    const allowed = maxUnavailableCount(maxUnavailable, size);
    // Allow one idle oneshot at a time, so that a faulty file does not reach all of them at once.
    const most = isRunningAnywhere(this.#model, name) ? allowed : Math.max(1, allowed);
    if (isDownEverywhere(this.#model, name)) return null;
    if (down.has(name)) return { reason: `${name} is being changed`, isFinal: false };
    if (down.size < most) return null;
    if (most === 0) return { reason: 'MaxUnavailable=0 does not let it be down', isFinal: true };
    const [first = '', ...others] = [...down].sort();
    const more = others.length === 0 ? ' is' : ` and ${others.length} more are`;
    const reason = `${first}${more} down or about to be restarted (${formatMaxUnavailable(requirements)})`;
    return { reason, isFinal: false };
  }

  /**
   * Returns why a unit that stays on a machine may not go down for its reboot, or null. Without
   * `MaxUnavailable=`, all instances on that machine may go down, unless another one is down.
   * @param leaving - units that will have left the machine by then
   */
  rebootRefusal(unit: UnitSpec, machine: string, leaving: ReadonlySet<string>): string | null {
    const { name, requirements } = unit;
    if (!hasClients(this.#model, name, machine)) return null;
    const forRoutes =
      routedCopyStopBlocker(this.#model, name, machine) ??
      proxyStopBlocker(this.#model, unit, machine);
    if (forRoutes !== null) return forRoutes;
    const { maxUnavailable } = requirements.availability;
    const isGiven = maxUnavailable.isDefault !== true;
    if (requirements.isGlobal && !isGiven) {
      if (requirements.check === null) return null;
      const { size, down } = this.#copiesAround(name, machine);
      return size > 1 && down.length === size - 1 ? 'no other copy of it is up' : null;
    }
    if (maxUnavailable.amount === 0) return 'MaxUnavailable=0 does not let it be down';
    const { size, here, down } = requirements.isGlobal
      ? this.#copiesAround(name, machine)
      : this.#instancesAround(name, machine, leaving);
    const most = isGiven ? maxUnavailableCount(maxUnavailable, size) : here;
    if (here + down.length <= most) return null;
    if (here > most) return `MaxUnavailable= does not let ${here} instances be down`;
    return `${down.sort()[0]} is down`;
  }

  #instancesAround(name: string, machine: string, leaving: ReadonlySet<string>): Around {
    const { size, down } = this.#groupOf(name);
    const names = this.#model.instances.get(templateOf(name) ?? '') ?? [name];
    const staying = [...names].filter((each) => !leaving.has(each));
    const here = new Set(staying.filter((each) => hasClients(this.#model, each, machine)));
    const others = [...down].filter((each) => !here.has(each) && !leaving.has(each));
    return { size, here: here.size, down: others };
  }

  #copiesAround(name: string, machine: string): Around {
    const copies = [...(this.#model.snapshot.assignments.get(name)?.values() ?? [])];
    const others = copies.filter(
      (copy) => copy.machine !== machine && copy.desiredState === 'launched',
    );
    const down = others.filter((copy) => !isUpOn(this.#model, name, copy.machine));
    return {
      size: copies.length,
      here: 1,
      down: down.map((copy) => `its copy on ${copy.machine}`),
    };
  }

  /** Returns the members of this unit's group that count as down. */
  downWith(name: string): ReadonlySet<string> {
    return this.#groupOf(name).down;
  }

  /** Like `downWith`, but only those that muster itself takes down, as in a move or a rename. */
  spentWith(name: string): string[] {
    const missing = missingSuccessorsOf(this.#model, name);
    return [...this.downWith(name)].filter(
      (each) => this.#stopping.has(each) || missing.includes(each),
    );
  }

  /** The number of launched units in this unit's group. */
  sizeOf(name: string): number {
    return this.#groupOf(name).size;
  }

  /** Counts the unit as down from now on. */
  spend({ name }: Pick<UnitSpec, 'name'>): void {
    this.#groupOf(name).down.add(name);
    this.#ledger.add(name);
  }

  /** Stops counting the unit as down. */
  spare(name: string): void {
    this.#groupOf(name).down.delete(name);
  }

  /** Counts a copy of a global unit as down, or returns false if the budget does not allow that. */
  spendCopy({ name, requirements }: UnitSpec, machine: string): boolean {
    const { size, down } = this.#copiesOf(name);
    if (isDownOn(this.#model, name, machine)) return true;
    const most = maxUnavailableCount(requirements.availability.maxUnavailable, size);
    if (!isUpOn(this.#model, name, machine) || down.size >= most) return false;
    down.add(copyKey(name, machine));
    this.#ledger.add(copyKey(name, machine));
    return true;
  }

  hasCopyDown(name: string): boolean {
    return this.#copiesOf(name).down.size > 0;
  }

  /** Omits copies on machines without an agent, which get no turn and must not block others. */
  #copiesOf(name: string): Group {
    return this.#groups.getOrInsertComputed(copyKey(name, null), () => {
      const model = this.#model;
      const copies = holderAssignmentsOf(model.snapshot, name).filter((copy) =>
        isSchedulable(model.hosts.get(copy.machine)),
      );
      const down = copies.flatMap(({ machine, desiredState }) => {
        const isMissing = desiredState === 'launched' && !isUpOn(model, name, machine);
        return isMissing || this.#stopping.has(copyKey(name, machine))
          ? copyKey(name, machine)
          : [];
      });
      return { size: copies.length, down: new Set(down) };
    });
  }

  /** A loaded unit may be down at any time, so it counts only while an update restarts it. */
  #isLoadedInTurn(name: string): boolean {
    const unit = this.#stopping.has(name) ? this.#model.snapshot.units.get(name) : undefined;
    return unit !== undefined && takesTurns(unit);
  }

  #groupOf(name: string): Group {
    const template = templateOf(name);
    const known = this.#groups.get(template ?? name);
    if (known !== undefined) return known;
    const { up, others } =
      template === null ? { up: none, others: [name] } : this.#instancesOf(template);
    const members = [...others].filter(
      (each) => isLaunched(this.#model, each) || this.#isLoadedInTurn(each),
    );
    const down = members.filter((each) => this.#stopping.has(each) || !isUp(this.#model, each));
    const missing = template === null ? [] : missingSuccessorsOf(this.#model, name);
    const size = up.size + members.length + missing.length;
    const group = { size, down: new Set([...down, ...missing]) };
    if (up.size > 0) for (const each of this.#stopping) if (up.has(each)) group.down.add(each);
    this.#groups.set(template ?? name, group);
    return group;
  }
}

/** Opens a budget that predicts what could happen later. A decision to stop a unit needs the ledger. */
export function forecastBudget(
  model: Model,
  purpose: 'forecast' | 'drain-forecast' = 'forecast',
): DisruptionBudget {
  return new DisruptionBudget(model, purpose, new Set());
}

/** Returns a view of the budget that is never charged, so that each unit is checked on its own. */
export function readOnlyBudget(
  budget: DisruptionBudget,
): Pick<DisruptionBudget, 'refusal' | 'spend'> {
  return { refusal: (unit) => budget.refusal(unit), spend: () => undefined };
}

/** Formats `MaxUnavailable=` as it appears in a unit file, for messages. */
export function formatMaxUnavailable({ availability }: UnitSpec['requirements']): string {
  const { amount, isPercent } = availability.maxUnavailable;
  return `MaxUnavailable=${amount}${isPercent ? '%' : ''}`;
}

/** Whether every copy is certainly down or unhealthy, so that stopping the unit costs nothing. */
function isDownEverywhere(model: Model, name: string): boolean {
  const machines = [...(model.snapshot.assignments.get(name)?.keys() ?? [])];
  return machines.every(
    (id) =>
      !model.hosts.has(id) ||
      isDownOn(model, name, id) ||
      healthStatusOn(model, name, id) === 'failing',
  );
}

function isRunningAnywhere(model: Model, name: string): boolean {
  const machines = [...(model.snapshot.states.get(name)?.keys() ?? [])];
  return machines.some((id) => isRunning(model, name, id));
}
