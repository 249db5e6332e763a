import type { Checker } from './checker.ts';
import type { CheckerOptions } from './reasons.ts';
import { mostDown } from '../specs.ts';
import type { Spec } from '../specs.ts';
import { conditionIn } from '../world.ts';
import type { Assignment } from '../world.ts';

/**
 * A unit that went down by itself counts after this time. Its machine looks at the units once a
 * second. The report then takes some milliseconds to the store and to the leader.
 */
const reportMs = 1_250;
/**
 * After a fault of a machine or of the store, the leader may know only old reports for this long. A
 * machine without power counts as present until its lease of 8 s ends, and musterd replaces a
 * silent watch after the same time.
 */
const silenceMs = 10_000;
/** A record that is in the store for this long has reached the leader. */
const flightMs = 250;

/** Units that `MaxUnavailable=` limits together: instances of a template, or copies of a global unit. */
export interface Group {
  readonly size: number;
  /** Units or machines that are down, or about to be stopped, as far as the leader can know. */
  readonly down: readonly string[];
}

/** Counts which units are down, from what the machines run. */
export class DownUnits {
  readonly #options: CheckerOptions;
  readonly #checker: Checker;

  constructor(options: CheckerOptions, checker: Checker) {
    this.#options = options;
    this.#checker = checker;
  }

  /** Returns the group to which the unit belongs. */
  groupOf(unit: string): Group {
    const { world, now } = this.#options;
    if (world.isGlobal(unit)) {
      const copies = world.assignmentsOf(unit).filter(({ machine, assignment }) => {
        const isPresent = world.absentSince.get(machine) === null && !world.parked.has(machine);
        return isPresent && assignment.role === 'holder' && !assignment.isLeaving;
      });
      const isDown = ({ machine, assignment }: (typeof copies)[number]): boolean =>
        // The leader may have decided while this machine was still absent.
        (world.registeredAt.get(machine) ?? -Infinity) < now() - flightMs &&
        (this.isAboutToStop(machine, unit, assignment) ||
          (!this.isWell(machine, unit) && this.#isKnown(unit, machine)));
      return { size: copies.length, down: copies.filter(isDown).map(({ machine }) => machine) };
    }
    const names = this.instancesOf(unit);
    return { size: names.length, down: names.filter((name) => this.#isDown(name)) };
  }

  /** Returns the launched instances of the unit's template, or the unit alone. */
  instancesOf(unit: string): readonly string[] {
    const template = unit.slice(0, unit.indexOf('@') + 1);
    return [...this.#options.world.units].flatMap(([name, { desiredState }]) => {
      const isInGroup = name === unit || (template !== '' && name.startsWith(template));
      return isInGroup && desiredState === 'launched' ? [name] : [];
    });
  }

  /**
   * Returns how many units of the group may be down at once. If their files differ, it is the
   * highest number, because the order in which they are stopped is not known.
   */
  mostDown(unit: string, size: number): number {
    const { world } = this.#options;
    const specs = this.instancesOf(unit).flatMap((name) => {
      const present = world.assignmentsOf(name).map(({ assignment: { hash } }) => hash);
      return [world.contentOf(name), ...present.map((hash) => world.specOf(name, hash))];
    });
    return Math.max(0, ...specs.flatMap((spec) => (spec === null ? [] : [mostDown(spec, size)])));
  }

  /**
   * Returns how many instances without a machine do not count as down: one for each that the project
   * is to destroy, if it keeps another one that has a machine.
   */
  spare(unit: string): number {
    const { world } = this.#options;
    const { project, revisions } = world.changes;
    const wanted = revisions.get(project?.revision ?? 0)?.units;
    const hasMachine = (name: string): boolean =>
      world.assignmentsOf(name).some(({ machine }) => world.absentSince.get(machine) === null);
    const instances = this.instancesOf(unit);
    const kept = instances.filter((name) => wanted?.has(name) === true);
    if (!kept.some(hasMachine)) return 0;
    return Math.min(
      instances.length - kept.length,
      instances.filter((name) => !hasMachine(name)).length,
    );
  }

  /** Whether muster may not stop one more unit of the group. */
  isSpent(unit: string, spec: Spec): boolean {
    const { size, down } = this.groupOf(unit);
    return down.length >= mostDown(spec, size);
  }

  /**
   * Whether the leader may still know this copy as one that is up, although it has ended since it
   * was assigned.
   */
  mayLookUp(machine: string, unit: string, { roleSince }: Assignment): boolean {
    const { faults, now } = this.#options;
    // When systemd restarts a unit that has crashed, only its run ends.
    const servedUntil = this.#checker.runs.servedUntil(machine, unit);
    const lastUp = Math.max(
      this.#checker.lastUp.get(`${machine}/${unit}`) ?? -Infinity,
      servedUntil,
    );
    if (lastUp < roleSince) return false;
    return (
      lastUp >= now() - reportMs || this.#isLeaderBehind() || faults.hadFault(machine, silenceMs)
    );
  }

  /** Whether the leader may not know yet that this copy has come up. */
  mayLookDown(machine: string, unit: string): boolean {
    const { world, faults, now } = this.#options;
    if (this.#checker.runs.isNotYetAvailable(machine, unit) || this.isUnhealthy(machine, unit))
      return true;
    const run = this.#checker.runs.last(machine, unit);
    const hasCheck = world.specsOf(unit).some(({ check }) => check !== null);
    const reportedAt = hasCheck ? world.reportedAt.get(`${machine}/${unit}`) : undefined;
    const since = reportedAt ?? run?.activeAt ?? this.#checker.upSince(machine, unit) ?? Infinity;
    return since >= now() - (faults.hadFault(machine, silenceMs) ? silenceMs : reportMs);
  }

  /** Whether the store says that the copy is active, but does not pass its check. */
  isUnhealthy(machine: string, unit: string): boolean {
    const condition = conditionIn(this.#options.world.states.get(`${machine}/${unit}`));
    return condition === 'failing' || condition === 'pending';
  }

  /** Whether the copy is ready, and has not become unhealthy since. */
  isWell(machine: string, unit: string): boolean {
    return this.#checker.isReady(machine, unit) && !this.isUnhealthy(machine, unit);
  }

  #isLeaderBehind(): boolean {
    const { world, faults } = this.#options;
    const leader = world.leader?.split('.')[0] ?? '';
    // A write that arrives late was decided from old reports.
    const hadFault = [leader, 'store', 'way'].some((where) => faults.hadFault(where, silenceMs));
    return hadFault || faults.mayBeOutdated(leader);
  }

  /**
   * Whether the leader may have seen that the unit was destroyed, but not yet that it was submitted
   * again. That leader does not count it as down.
   */
  #mayLookDestroyed(unit: string): boolean {
    const { world, now } = this.#options;
    const desired = world.units.get(unit);
    if (desired === undefined || desired.createdAt <= now() - flightMs) return false;
    return world
      .assignmentsOf(unit)
      .every(({ assignment }) => assignment.incarnation !== desired.incarnation);
  }

  #isDown(unit: string): boolean {
    if (this.#mayLookDestroyed(unit)) return false;
    const { world, now } = this.#options;
    const places = world.assignmentsOf(unit);
    const up = places.filter(({ machine }) => this.isWell(machine, unit));
    if (up.length === 0) {
      if (places.length > 0) return this.#isKnown(unit, null);
      // The leader may not know yet that the unit was destroyed and created again.
      if (world.lastRequestAt(unit) > now() - flightMs) return false;
      return this.#checker.machinesOf(unit).length > 0 || this.#isKnown(unit, null);
    }
    return up.every(({ machine, assignment }) => this.isAboutToStop(machine, unit, assignment));
  }

  /** Whether the leader has decided to stop or restart this copy, and the copy still runs. */
  isAboutToStop(machine: string, unit: string, assignment: Assignment): boolean {
    if (assignment.isLeaving) return true;
    const since = this.#checker.upSince(machine, unit);
    if (since === null || assignment.role !== 'holder') return false;
    const begunWith = assignment.contents.findLast((content) => content.since <= since)?.hash;
    const isOld =
      begunWith !== undefined && this.#options.world.needsRestart(unit, begunWith, assignment.hash);
    return isOld || since < assignment.restartedAt;
  }

  /** Whether the leader can know that the unit is down. @param where - null: everywhere */
  #isKnown(unit: string, where: string | null): boolean {
    const { world, faults, now } = this.#options;
    if (this.#isLeaderBehind()) return false;
    const machines = where === null ? [...this.#checker.up.keys()] : [where];
    const reportedUp = machines.filter((machine) => {
      return conditionIn(world.states.get(`${machine}/${unit}`)) === 'active';
    });
    if (reportedUp.length === 0) {
      return machines.every((machine) => {
        return (world.reportedAt.get(`${machine}/${unit}`) ?? -Infinity) < now() - flightMs;
      });
    }
    return reportedUp.every((machine) => {
      // When systemd restarts a unit that has crashed, only its run ends.
      const { lastUp, runs } = this.#checker;
      const servedUntil = runs.servedUntil(machine, unit);
      const since = Math.max(lastUp.get(`${machine}/${unit}`) ?? -Infinity, servedUntil);
      return since < now() - reportMs && !faults.hadFault(machine, silenceMs);
    });
  }
}
