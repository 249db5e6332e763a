import {
  processActivityOf,
  restartCountersFor,
  isActive,
  isDown,
  isHolder,
  templateOf,
  maxUnavailableCount,
  waitsForTurn,
} from '@muster/core';
import {
  hasClients,
  hasJobFinished,
  healthStatusOn,
  isFinishedOrSkipped,
  isRunning,
  upToDateState,
} from '../hosts/unit-status.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { isAddressUnpublished } from '../model/copy-address.ts';
import type { Model } from '../model/model.ts';
import { copyKey } from '../hosts/copy-key.ts';
import { proxyStopBlocker, routedCopyStopBlocker } from './entry-machines.ts';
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

/**
 * Enforces `MaxUnavailable=`, like a disruption budget in Kubernetes. Every member of a group that
 * is down counts, whatever the reason. A group is all launched instances of a template, all copies
 * of a global unit, or a single unit.
 */
export class DisruptionBudget {
  readonly #model: Model;
  readonly #stopping: ReadonlySet<string>;
  readonly #instancesOf: (template: string) => TemplateInstances;
  readonly #groups = new Map<string, Group>();

  /**
   * @param stopping - unit names or copy keys that count as down although they may be up
   * @param instancesOf - may name instances that are known to be up, which saves checking them
   */
  constructor(
    model: Model,
    stopping: ReadonlySet<string>,
    instancesOf = (template: string): TemplateInstances => ({
      up: none,
      others: model.instances.get(template) ?? [],
    }),
  ) {
    this.#instancesOf = instancesOf;
    this.#model = model;
    this.#stopping = stopping;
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

  /** The number of launched units in this unit's group. */
  sizeOf(name: string): number {
    return this.#groupOf(name).size;
  }

  /** Counts the unit as down from now on. */
  spend({ name }: Pick<UnitSpec, 'name'>): void {
    this.#groupOf(name).down.add(name);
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
    return true;
  }

  hasCopyDown(name: string): boolean {
    return this.#copiesOf(name).down.size > 0;
  }

  /** Omits copies on machines without an agent, which get no turn and must not block others. */
  #copiesOf(name: string): Group {
    const known = this.#groups.get(copyKey(name, null));
    if (known !== undefined) return known;
    const model = this.#model;
    const copies = [...(model.snapshot.assignments.get(name)?.values() ?? [])].filter(
      (copy) => isHolder(copy) && isSchedulable(model.hosts.get(copy.machine)),
    );
    const down = copies.flatMap(({ machine, desiredState }) => {
      const isMissing = desiredState === 'launched' && !isUpOn(model, name, machine);
      return isMissing || this.#stopping.has(copyKey(name, machine)) ? copyKey(name, machine) : [];
    });
    const group = { size: copies.length, down: new Set(down) };
    this.#groups.set(copyKey(name, null), group);
    return group;
  }

  #groupOf(name: string): Group {
    const template = templateOf(name);
    const known = this.#groups.get(template ?? name);
    if (known !== undefined) return known;
    const { units } = this.#model.snapshot;
    const { up, others } =
      template === null ? { up: none, others: [name] } : this.#instancesOf(template);
    const launched = [...others].filter((each) => units.get(each)?.desiredState === 'launched');
    const down = launched.filter((each) => this.#stopping.has(each) || !isUp(this.#model, each));
    const group = { size: up.size + launched.length, down: new Set(down) };
    if (up.size > 0) for (const each of this.#stopping) if (up.has(each)) group.down.add(each);
    this.#groups.set(template ?? name, group);
    return group;
  }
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

/**
 * Whether the machine reports the unit as down under its current assignment. A unit that is
 * starting does not count, because it may be a running oneshot.
 */
export function isDownOn(model: Model, name: string, machine: string): boolean {
  const state = upToDateState(model, name, machine);
  if (state === null || hasJobFinished(model, name, machine)) return false;
  // After a failed pull there is a problem, but the old container runs on.
  if (state.problem !== null) return !isActive(state);
  return isDown(state) || processActivityOf(state) === 'restarting';
}

/** Whether any copy of the unit counts as up for `MaxUnavailable=`. */
export function isUp(model: Model, name: string): boolean {
  const machines = [...(model.snapshot.states.get(name)?.keys() ?? [])];
  return machines.some(
    (id) =>
      isUpOn(model, name, id) && !hasToRestart(model, name, id) && !awaitsClients(model, name, id),
  );
}

/** Whether the unit drains its clients, and this copy's address is not published yet. */
function awaitsClients(model: Model, name: string, machine: string): boolean {
  const drains = model.specs.get(name)?.requirements.replacement.drainMs != null;
  return drains && isAddressUnpublished(model, name, machine);
}

function isRunningAnywhere(model: Model, name: string): boolean {
  const machines = [...(model.snapshot.states.get(name)?.keys() ?? [])];
  return machines.some((id) => isRunning(model, name, id));
}

/** Whether a user has changed the unit, so that this copy is about to be restarted. */
function hasToRestart({ snapshot }: Model, name: string, machine: string): boolean {
  const unit = snapshot.units.get(name);
  const stored = snapshot.assignments.get(name)?.get(machine);
  if (unit === undefined || stored === undefined || !isHolder(stored)) return false;
  if (stored.incarnation !== unit.createRevision) return true;
  if (waitsForTurn(unit, stored)) return false;
  return stored.hash !== unit.hash || stored.restarts < restartCountersFor(unit, machine).restarts;
}

/** Whether the copy runs or is down for a good reason, and its machine is not about to reboot. */
export function isUpOn(model: Model, name: string, machine: string): boolean {
  if (model.snapshot.maintenance.get(machine)?.task?.state === 'rebooting') return false;
  return isRunning(model, name, machine) || isFinishedOrSkipped(model, name, machine);
}
