import type { Checker } from './checker.ts';
import type { DownUnits } from './down-units.ts';
import { aftermathMs, Reasons } from './reasons.ts';
import type { CheckerOptions } from './reasons.ts';
import type { Move } from '../move-records.ts';
import type { AssignmentChange } from '../world.ts';

/** A request that is younger than this may not have reached the leader. */
const flightMs = 250;

/**
 * `asked`: a request, failover or another rule ends the copy. `successor`: its new copy takes over.
 * Any other value is a reason of muster itself.
 */
type Cause = 'asked' | 'successor' | Move['asker'] | null;

/** Checks what the leader decides for drains, moves and rolling updates. */
export class MoveChecker {
  readonly #options: CheckerOptions;
  readonly #checker: Checker;
  readonly #reasons: Reasons;
  readonly #downUnits: DownUnits;

  constructor(options: CheckerOptions, checker: Checker, downUnits: DownUnits) {
    this.#options = options;
    this.#checker = checker;
    this.#reasons = new Reasons(options);
    this.#downUnits = downUnits;
  }

  /** Called for each transaction, after `Checker.committed`. */
  committed(changes: readonly AssignmentChange[]): void {
    this.#checkNewMoves();
    const causes = new Map(changes.map((change) => [change, this.#causeOf(change)]));
    for (const [change, cause] of causes) {
      if (cause === 'successor') this.#checkSuccessor(change);
      else if (cause !== null && cause !== 'asked') this.#checkBudget(change, cause);
    }
  }

  /** Returns why the change ends a copy that is up; null: it ends none. */
  #causeOf(change: AssignmentChange): Cause {
    const { machine, unit, before, after } = change;
    const { world } = this.#options;
    const desired = world.units.get(unit);
    if (desired?.desiredState !== 'launched' || !this.#checker.isActive(machine, unit)) return null;
    if (before === null || before.isLeaving) return null;
    if (before.desiredState !== 'launched') return 'asked';
    if (after !== null && !after.isLeaving) {
      if (!this.#isNewRestart(change)) return null;
      // A rollback, or a user's restart in a failed change.
      if (after.hash !== desired.hash || (desired.isFileOnly && after.hash === before.hash))
        return 'asked';
      // `rollout retry` restarts a failed copy on its machine, without a turn.
      if (after.hash === before.hash && world.changes.isLastRestartOf(unit, machine))
        return 'asked';
      // The copy of a destroyed unit ends at once, even if a rolling update was requested since.
      const isReplaced =
        before.incarnation !== desired.incarnation && after.incarnation === desired.incarnation;
      return desired.isRolling && !isReplaced ? 'rolling' : 'asked';
    }
    const move = this.#reasons.moveBetween(unit, [machine]);
    if (move === null || move.from !== machine) return 'asked';
    const requestedAt = Math.max(world.lastRequestAt(unit), world.lastRelatedRequestAt(unit));
    if (requestedAt > move.since - flightMs) return 'asked';
    if (move.isSuccessorFirst) return 'successor';
    const isForced = world.moves.closed.get(move.drained ?? '')?.isForced === true;
    return move.asker === 'user' || isForced ? 'asked' : move.asker;
  }

  /** I2: the leader begins a move only for a drain or a rolling update. */
  #checkNewMoves(): void {
    const { world, faults, now } = this.#options;
    for (const { asker, drained, units, since, from, to } of world.moves.underWay) {
      if (since !== now() || asker === 'user' || asker === 'rebalance') continue;
      const isOutdated = faults.mayBeOutdated(world.leader?.split('.')[0] ?? '');
      const isAsked =
        asker === 'drain'
          ? world.moves.wasDrained(drained ?? '', aftermathMs)
          : units.some((unit) => world.units.get(unit)?.isRolling === true);
      this.#checker.check('I2', isAsked || isOutdated, [from, ...units], () => {
        return `${units.join(' ')} moves from ${from} to ${to} for a ${asker} that nobody asked for`;
      });
    }
  }

  /** M1 */
  #checkSuccessor({ machine, unit }: AssignmentChange): void {
    const { world } = this.#options;
    const others = world.assignmentsOf(unit).filter((place) => place.machine !== machine);
    const isElsewhere = others.some(({ machine: other, assignment }) => {
      const isReady = this.#checker.isReady(other, unit);
      return isReady || this.#downUnits.mayLookUp(other, unit, assignment);
    });
    const isNotYetAvailable = others.some((other) =>
      this.#checker.runs.isNotYetAvailable(other.machine, unit),
    );
    this.#checker.check(isNotYetAvailable ? 'C1' : 'M1', isElsewhere, [unit], () => {
      return `${unit} has to end on ${machine}, and its new copy is not up`;
    });
  }

  /** Whether the change has the copy restarted, which was not about to end before. */
  #isNewRestart({ machine, unit, before, after }: AssignmentChange): boolean {
    const [wasStopping, isStopping] = [before, after].map((assignment) => {
      return assignment !== null && this.#downUnits.isAboutToStop(machine, unit, assignment);
    });
    return wasStopping === false && isStopping === true;
  }

  /** M2 */
  #checkBudget({ machine, unit }: AssignmentChange, reason: string): void {
    if (this.#downUnits.mayLookDown(machine, unit)) return;
    const { size, down } = this.#downUnits.groupOf(unit);
    const most = this.#downUnits.mostDown(unit, size) + this.#downUnits.spare(unit);
    this.#checker.check('M2', down.length <= most, [unit, ...down], () => {
      return `${unit} has to end on ${machine} (${reason}), so that ${down.length} of ${size} are down: ${down.join(', ')}`;
    });
  }
}
