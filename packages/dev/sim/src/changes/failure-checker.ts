import type { Checker } from '../checks/checker.ts';
import type { CheckerOptions } from '../checks/reasons.ts';
import { wayBackOf } from '../specs.ts';
import { conditionIn, split } from '../world.ts';
import type { Assignment, AssignmentChange, DesiredUnit } from '../world.ts';
import { changeNameOf } from './change-records.ts';
import type { Failure } from './change-records.ts';

/** A request that a fault has delayed is carried out or refused within this time. */
const lateRequestMs = 15_000;

/** A record that is in the store for this long has reached the leader. */
const flightMs = 250;

/** After a fault, a musterd may know only old records for this long. */
const silenceMs = 10_000;

/** Checks C3 and C4: which files copies get while a failure is stored. */
export class FailureChecker {
  /** Called when a failure comes into the store. */
  onStored: (failure: Failure) => void = () => undefined;
  readonly #options: CheckerOptions;
  readonly #checker: Checker;
  readonly #count: (what: string) => void;
  /** The failures that were stored after the last transaction, by `unit id`. */
  #stored = new Map<string, Failure>();
  /** Unit → the file of its last holder. */
  readonly #lastFiles = new Map<string, string>();
  /** A copy and the id of its change → when it has gone back. */
  readonly #rollbacks = new Map<string, readonly number[]>();
  /**
   * A last healthy version → whether no copy with it had a state when it was stored, so that none
   * could tell.
   */
  readonly #presumed = new Map<string, boolean>();
  /** Template or unit → when a failure of it was last removed. */
  readonly #heldUntil = new Map<string, number>();
  /** The names of the records after the last transaction. */
  #recorded = new Set<string>();
  /** When users have asked to try again. */
  readonly #retries: number[] = [];

  constructor(options: CheckerOptions, checker: Checker, count: (what: string) => void) {
    this.#options = options;
    this.#checker = checker;
    this.#count = count;
  }

  /** Called before a request to try again is sent. */
  retryRequested(): void {
    this.#retries.push(this.#options.now());
  }

  /** Called for each transaction. */
  committed(changes: readonly AssignmentChange[]): void {
    this.#noteFailures();
    this.#noteLastHealthyVersions();
    this.#checkNewRecords();
    for (const change of changes) {
      const { machine, unit, before, after } = change;
      const desired = this.#options.world.units.get(unit);
      if (desired === undefined || after === null || !runs(after)) continue;
      const copy = this.#copyOf(machine, unit);
      const had = before?.role === 'holder' ? before.hash : this.#lastFiles.get(copy);
      this.#lastFiles.set(copy, after.hash);
      // A released copy that holds the unit again has run all the time.
      const ranOn = before !== null && (runs(before) || before.role === 'released');
      if (ranOn && before.hash === after.hash) continue;
      if (before !== null && before.incarnation !== after.incarnation) continue;
      const isHalted = this.#options.world.changes.failureOfFile(unit, desired.hash) !== null;
      if (isHalted && (before === null || !runs(before)))
        this.#count('new copies while a failure is stored');
      if (after.hash === desired.hash) this.#checkNewFile(change, desired, had);
      else if (had === desired.hash) this.#checkWayBack(change, desired, after);
    }
  }

  /** C3 */
  #checkNewFile({ machine, unit, before }: AssignmentChange, desired: DesiredUnit, had?: string) {
    const { world } = this.#options;
    const { hash, isRolling } = desired;
    const failure = world.changes.failureOfFile(unit, hash);
    const spec = world.specOf(unit, hash);
    // A request that is not rolling forces its file.
    if (failure === null || spec === null || !isRolling) return;
    // The leader cannot tell which file an instance had before it was destroyed and created again.
    const isCreatedAgain =
      had === undefined &&
      world.changes.records.get(changeNameOf(unit))?.good.some(({ units }) => units.includes(unit));
    const keepsIt =
      wayBackOf(spec) === 'never'
        ? had === hash || isCreatedAgain === true
        : had === hash && before?.role === 'holder';
    this.#checker.check('C3', keepsIt || !this.#hasLastHealthyVersion(unit, hash), [unit], () => {
      return `${unit} gets release ${spec.release} on ${machine}, with which ${failure.unit} has failed`;
    });
  }

  #hasLastHealthyVersion(unit: string, hash: string): boolean {
    const { world } = this.#options;
    const lastHealthy = world.changes.records.get(changeNameOf(unit))?.good ?? [];
    const isAlike = (other: string): boolean => world.units.get(other)?.hash === hash;
    return lastHealthy.some((file) => file.hash !== hash && file.units.some(isAlike));
  }

  /** C4, for a copy that had the wanted file and gets another one. */
  #checkWayBack(change: AssignmentChange, desired: DesiredUnit, after: Assignment): void {
    const { machine, unit, before } = change;
    const { world, faults, now } = this.#options;
    const { runs: history } = this.#checker;
    const [bad, lastHealthy] = [desired, after].map(({ hash }) => world.specOf(unit, hash));
    if (bad == null || lastHealthy == null) return;
    const expect = (holds: boolean, what: string): void =>
      this.#checker.check('C4', holds, [unit], () => {
        return `${unit} goes back from release ${bad.release} to ${lastHealthy.release} on ${machine}, ${what}`;
      });
    const isRollback = before?.role === 'holder' && runs(before);
    const way = wayBackOf(bad);
    expect(isRollback ? way === 'at-once' : way !== 'never', 'which its file does not allow');
    // A retry can remove the failure while the leader's write is on its way.
    const heldUntil = this.#heldUntil.get(changeNameOf(unit)) ?? -Infinity;
    const isOnItsWay =
      heldUntil > now() - flightMs ||
      (heldUntil > -Infinity && faults.lastFaultAnywhere() >= heldUntil);
    expect(
      world.changes.failuresOf(unit).length > 0 || isOnItsWay,
      'although no failure is stored',
    );
    const served = history.served(changeNameOf(unit).replace(/@.*/, '@'));
    const wasUp = served.some(({ spec }) => spec.release === lastHealthy.release);
    expect(wasUp || this.#presumed.get(after.hash) === true, 'with which no instance was ever up');
    if (!isRollback) return;
    this.#count('rollbacks');
    const attempt = `${this.#copyOf(machine, unit)} ${desired.incarnation} ${desired.rollingId}`;
    const times = [...(this.#rollbacks.get(attempt) ?? []), now()];
    this.#rollbacks.set(attempt, times);
    const retries = this.#retries.filter((at) => at > Math.min(...times) - lateRequestMs).length;
    expect(
      times.length <= 1 + retries,
      `which makes ${times.length} times with ${retries} retries`,
    );
  }

  /** Each copy of a global unit is an instance of its own. */
  #copyOf(machine: string, unit: string): string {
    const { world } = this.#options;
    const incarnation = world.units.get(unit)?.incarnation;
    return `${world.isGlobal(unit) ? machine : ''}/${unit} ${incarnation}`;
  }

  /**
   * C3 and the rollbacks rely on the last healthy versions, so a file that is up has to become one.
   */
  #checkNewRecords(): void {
    const { world, faults, now } = this.#options;
    const before = this.#recorded;
    this.#recorded = new Set(world.changes.records.keys());
    for (const [name, { good }] of world.changes.records) {
      // After a fault, the leader may have decided from old states.
      if (before.has(name) || faults.lastFaultAnywhere() > now() - silenceMs) continue;
      const up = [...world.assignments].find(([key, copy]) => {
        const unit = split(key).name;
        const desired = world.units.get(unit);
        if (changeNameOf(unit) !== name || desired?.isRolling !== true) return false;
        const state = world.states.get(key);
        return (
          runs(copy) &&
          desired.desiredState === 'launched' &&
          copy.hash !== desired.hash &&
          Number(state?.['answers'] ?? 0) >= copy.revision &&
          conditionIn(state) === 'active' &&
          (world.reportedAt.get(key) ?? Infinity) < now() - flightMs
        );
      });
      if (up === undefined) continue;
      this.#count('changes that began with a file that was up');
      this.#checker.check('C3', good.length > 0, [split(up[0]).name], () => {
        return `the change of ${name} has no good file, although ${up[0]} is up with its old one`;
      });
    }
  }

  #noteLastHealthyVersions(): void {
    const { world, now } = this.#options;
    const lastHealthy = [...world.changes.records.values()].flatMap((one) =>
      one.good.map(({ hash }) => hash),
    );
    for (const hash of this.#presumed.keys())
      if (!lastHealthy.includes(hash)) this.#presumed.delete(hash);
    for (const hash of lastHealthy.filter((each) => !this.#presumed.has(each))) {
      const isKnown = [...world.assignments].some(([key, copy]) => {
        const answers = Number(world.states.get(key)?.['answers'] ?? 0) >= copy.revision;
        return (
          copy.hash === hash &&
          runs(copy) &&
          answers &&
          (world.reportedAt.get(key) ?? 0) < now() - flightMs
        );
      });
      this.#presumed.set(hash, !isKnown);
    }
  }

  #noteFailures(): void {
    const keyOf = ({ unit, id }: Failure): string => `${unit} ${id}`;
    const all = [...this.#options.world.changes.records.values()].flatMap((one) => one.failures);
    for (const failure of all) if (!this.#stored.has(keyOf(failure))) this.onStored(failure);
    const stored = new Map(all.map((failure) => [keyOf(failure), failure]));
    for (const [key, { unit }] of this.#stored)
      if (!stored.has(key)) this.#heldUntil.set(changeNameOf(unit), this.#options.now());
    this.#stored = stored;
  }
}

function runs({ role, desiredState, isLeaving }: Assignment): boolean {
  return role === 'holder' && desiredState === 'launched' && !isLeaving;
}
