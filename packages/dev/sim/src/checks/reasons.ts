import type { FaultHistory } from '../faults/fault-history.ts';
import type { Move } from '../move-records.ts';
import { split } from '../world.ts';
import type { Assignment, World } from '../world.ts';

export interface CheckerOptions {
  readonly now: () => number;
  readonly world: World;
  readonly faults: FaultHistory;
}

/** The leader may react to a machine's fault until this long after its end. */
export const reactionMs = 45_000;
/** A request, or a copy on another machine, can have consequences for this long. */
export const aftermathMs = 30_000;

/** Answers why the leader may move a unit, or remove it from a machine. */
export class Reasons {
  readonly #options: CheckerOptions;

  constructor(options: CheckerOptions) {
    this.#options = options;
  }

  /** Whether the leader may have seen a machine as absent at this time. */
  wasAbsent(machine: string, when: number): boolean {
    const { faults, world } = this.#options;
    return faults.lastFaultAt(machine) >= when - reactionMs || world.parked.has(machine);
  }

  /** Whether a user has had the machine forgotten, and it has not been back since. */
  isForgotten(machine: string): boolean {
    const { forgottenAt, absentSince } = this.#options.world;
    return (forgottenAt.get(machine) ?? -Infinity) >= (absentSince.get(machine) ?? Infinity);
  }

  isUnwanted(unit: string): boolean {
    const desired = this.#options.world.units.get(unit);
    return desired === undefined || desired.desiredState === 'inactive' || unit.includes('@.');
  }

  /** Whether a client has recently made a request that can move the unit. */
  wasRequested(unit: string, assignment: Assignment): boolean {
    const { world, faults, now } = this.#options;
    const requestedAt = world.lastRelatedRequestAt(unit);
    const isFresh = Math.max(requestedAt, faults.lastFaultAnywhere()) >= now() - aftermathMs;
    // A leader that lost events sees the request only when it reads all records again.
    const isLate = faults.mayBeOutdated(world.leader?.split('.')[0] ?? '');
    return requestedAt > assignment.changedAt - aftermathMs && (isFresh || isLate);
  }

  /** Whether a related unit has moved since, or has to move. */
  hasRelatedMoved(unit: string, assignment: Assignment): boolean {
    const { world, now } = this.#options;
    const group = world.groupOf(unit);
    const isMoving = [...world.units.keys()].some((name) => {
      return world.groupOf(name) === group && world.moves.moveOf(name, aftermathMs) !== null;
    });
    if (isMoving) return true;
    return [...world.assignments].some(([key, other]) => {
      const { machine, name } = split(key);
      if (name === unit || world.groupOf(name) !== group) return false;
      return other.roleSince >= assignment.roleSince || this.wasAbsent(machine, now());
    });
  }

  /** Whether the copy on `machine` takes over from the one on `other`, which runs on until then. */
  isSuccessor(unit: string, machine: string, other: string): boolean {
    const { world, now } = this.#options;
    const move = world.moves.moveOf(unit, aftermathMs);
    // The way back replaces the record of a failed move, while the old copy still runs.
    const isWayBack = move?.from === machine && move.to === other;
    if (isWayBack && world.assignments.get(`${other}/${unit}`)?.role === 'released') return true;
    if (move?.isSuccessorFirst !== true) return false;
    if (this.moveBetween(unit, [machine, other]) !== null) return true;
    // If the machine of the successor is absent, another one takes its place.
    return move.from === other && this.wasAbsent(move.to, now());
  }

  /** Returns the drain, rolling update or request that moves the unit between these machines. */
  moveBetween(unit: string, machines: readonly string[]): Move | null {
    const move = this.#options.world.moves.moveOf(unit, aftermathMs);
    if (move === null) return null;
    return machines.every((machine) => machine === move.from || machine === move.to) ? move : null;
  }
}
