import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import { Runs } from '../changes/runs.ts';
import { mayRepeat } from './last-job.ts';
import type { LastJob } from './last-job.ts';
import type { Invariant, Violation } from './invariants.ts';
import { aftermathMs, reactionMs, Reasons } from './reasons.ts';
import type { CheckerOptions } from './reasons.ts';
import type { AssignmentChange, Assignment } from '../world.ts';

/** A machine without news from etcd may follow a removed assignment for this long. */
const unawareMs = 20_000;

/** An assignment that changed less than this ago may not have reached the machine yet. */
const flightMs = 250;

/** Checks the invariants at every event, from what the machines run and what the store contains. */
export class Checker {
  readonly #options: CheckerOptions;
  readonly #reasons: Reasons;
  readonly runs: Runs;
  readonly violations: Violation[] = [];
  checks = 0;
  starts = 0;
  moves = 0;
  /** Machine → unit → when the unit came up. */
  readonly up = new Map<string, Map<string, number>>();
  /** `machine/unit` → systemd's ActiveState. */
  readonly #states = new Map<string, string>();
  /** `machine/unit` → when the unit last went down. */
  readonly lastUp = new Map<string, number>();
  /** `machine/unit` → when the unit was last started without muster. */
  readonly startedByHost = new Map<string, number>();
  /** `machine/unit` that were assigned by a leader with a possibly outdated snapshot. */
  readonly #assignedFromOutdated = new Set<string>();
  /** `machine/unit` whose program was missing while the unit could fail over. */
  readonly lackedProgram = new Set<string>();
  readonly #lastJobs = new Map<string, LastJob>();
  /** `boot/unit` → revision of the newest assignment that the agent has carried out. */
  readonly #answered = new Map<string, number>();
  /** Machines that shut down: systemd ends all their units. */
  readonly shuttingDown = new Set<string>();
  /** Machine → when it last lost its power or rebooted. */
  readonly #rebootedAt = new Map<string, number>();

  constructor(options: CheckerOptions) {
    this.#options = options;
    this.#reasons = new Reasons(options);
    this.runs = new Runs(options);
  }

  /** Returns when the unit came up on the machine; null: it is down. */
  upSince(machine: string, unit: string): number | null {
    return this.up.get(machine)?.get(unit) ?? null;
  }

  /** Returns the machines on which the unit is up, sorted. */
  machinesOf(unit: string): string[] {
    return [...this.up].flatMap(([id, units]) => (units.has(unit) ? [id] : [])).sort();
  }

  /** Whether the unit has ended without a request in this boot, and is still down. */
  isDownByItself(machine: string, unit: string): boolean {
    return this.#lastJobs.get(`${machine}/${unit}`)?.isDownByItself === true;
  }

  isActive(machine: string, unit: string): boolean {
    return this.#states.get(`${machine}/${unit}`) === 'active';
  }

  /** Whether the unit is up and has passed its check, or is a oneshot that has finished well. */
  isReady(machine: string, unit: string): boolean {
    const { world } = this.#options;
    const state = this.#states.get(`${machine}/${unit}`);
    if (state === 'active') return !this.runs.isNotYetAvailable(machine, unit);
    return state === 'inactive' && world.isOneshot(machine, unit);
  }

  stateChanged(machine: string, unit: string, activeState: string): void {
    const { now } = this.#options;
    const units = this.up.get(machine) ?? new Map<string, number>();
    this.up.set(machine, units);
    const key = `${machine}/${unit}`;
    this.#states.set(key, activeState);
    this.runs.stateChanged(machine, unit, activeState);
    const isUp = activeState !== 'inactive' && activeState !== 'failed';
    if (isUp === units.has(unit)) return;
    if (!isUp) {
      units.delete(unit);
      this.lastUp.set(key, now());
      const lastJob = this.#lastJobs.get(key);
      if (lastJob !== undefined && lastJob.job !== 'stop') lastJob.isDownByItself = true;
      return;
    }
    units.set(unit, now());
    this.starts += 1;
    const lastJob = this.#lastJobs.get(key);
    if (lastJob !== undefined) {
      lastJob.isDownByItself = false;
      lastJob.hasRun = true;
    }
    this.#checkCopies(machine, unit);
  }

  jobRequested(machine: string, unit: string, job: string): void {
    const key = `${machine}/${unit}`;
    const since = this.up.get(machine)?.get(unit);
    const before = this.#lastJobs.get(key);
    if (job !== 'start' && since !== undefined) this.#checkStop(machine, unit, { job, since });
    if (job !== 'stop') this.#checkStartAllowed(machine, unit, before);
    if (job !== 'stop' && before !== undefined) this.#checkStart(machine, unit, before);
    this.#lastJobs.set(key, {
      job,
      at: this.#options.now(),
      isSaved: false,
      hasRun: since !== undefined,
      isDownByItself: false,
      hadFault: this.#options.faults.hasFault(machine),
      wasOutdated: this.#mayBeOutdated(machine, unit) && !this.#isOnlyVersion(key),
    });
  }

  checkpointSaved(machine: string, { unit, answers, pending, bootId }: UnitCheckpoint): void {
    const key = `${machine}/${unit}`;
    const lastJob = this.#lastJobs.get(key);
    if (lastJob !== undefined && pending === null) lastJob.isSaved = true;
    if (answers === 0) return;
    const boot = `${bootId}/${unit}`;
    const newest = this.#answered.get(boot) ?? 0;
    this.check('I9', answers >= newest, [machine, unit], () => {
      return `${machine} reported assignment ${answers} of ${unit} as carried out, after ${newest}`;
    });
    this.#answered.set(boot, Math.max(newest, answers));
  }

  /** Called when a machine has lost its power or rebooted. */
  rebooted(machine: string): void {
    this.#rebootedAt.set(machine, this.#options.now());
    this.shuttingDown.delete(machine);
    for (const key of this.#lastJobs.keys()) {
      if (key.startsWith(`${machine}/`)) this.#lastJobs.delete(key);
    }
  }

  /** Called for each transaction. @param by - the process that wrote it; null: a lease ended */
  committed(changes: readonly AssignmentChange[], by: string | null): void {
    if (changes.length === 0) return;
    const { world } = this.#options;
    this.check('I5', by !== null && world.leader === by, [by ?? '-'], () => {
      const leader = world.leader ?? 'nobody';
      return `${by ?? 'nobody'} changed assignments (${changes.map((c) => `${c.machine}/${c.unit}`).join(', ')}) while ${leader} led`;
    });
    for (const change of changes) {
      if (change.after === null) this.#checkRemoved(change, changes);
      else if (change.after.role === 'holder') this.#checkNewHolder(change, change.after);
    }
  }

  /** S1: called when a record ends with its lease. A graceful stop of musterd keeps the states. */
  recordEnded(path: string): void {
    const { world, faults } = this.#options;
    const [kind, machine = '', unit = ''] = path.split('/');
    if (kind !== 'state' || !world.parked.has(machine)) return;
    // A fault may have interrupted the graceful stop.
    const wasCutShort = [machine, 'store', 'way'].some((at) =>
      faults.hadAbruptFault(at, reactionMs),
    );
    if (wasCutShort) return;
    this.check('S1', world.absentSince.get(machine) !== null, [machine, unit], () => {
      return `the state of ${unit} on ${machine} ended, although musterd was stopped gracefully`;
    });
  }

  report(invariant: Invariant, about: readonly string[], seen: string): void {
    this.violations.push({ invariant, at: this.#options.now(), seen, about });
  }

  check(invariant: Invariant, holds: boolean, about: readonly string[], seen: () => string): void {
    this.checks += 1;
    if (!holds) this.report(invariant, about, seen());
  }

  /** I1, checked at each start. */
  #checkCopies(machine: string, unit: string): void {
    const { world, now } = this.#options;
    if (world.isGlobal(unit)) return;
    const assignment = world.assignments.get(`${machine}/${unit}`);
    for (const other of this.machinesOf(unit)) {
      if (other === machine) continue;
      const theirs = world.assignments.get(`${other}/${unit}`);
      // A released copy may get the unit back, and is restarted while the other one is stopped.
      const isRestart =
        theirs === undefined &&
        this.lastUp.get(`${machine}/${unit}`) === now() &&
        (this.upSince(other, unit) ?? Infinity) < now();
      // A machine that was absent may follow its old assignment for a moment.
      const isExplained =
        !world.isLeaseBound(unit) &&
        (isRestart ||
          this.#reasons.isSuccessor(unit, machine, other) ||
          this.#mayBeOutdated(machine, unit) ||
          this.#assignedFromOutdated.has(`${machine}/${unit}`) ||
          (assignment !== undefined && this.#reasons.wasAbsent(other, assignment.roleSince)) ||
          (theirs !== undefined && this.#reasons.wasAbsent(machine, theirs.roleSince)));
      this.check('I1', isExplained, [unit], () => {
        const since =
          assignment === undefined
            ? 'unassigned'
            : `${now() - assignment.roleSince} ms after it was assigned`;
        return `${unit} starts on ${machine} (${since}) while it is up on ${other}, which was not absent when the leader decided this`;
      });
    }
  }

  /** I2, for the agent: it stops a unit only because of a changed assignment. */
  #checkStop(machine: string, unit: string, { job, since }: { job: string; since: number }): void {
    const { world } = this.#options;
    const key = `${machine}/${unit}`;
    const assignment = world.assignments.get(key);
    const lastJob = this.#lastJobs.get(key);
    const wasRemoved = assignment === undefined || (world.removedAt.get(key) ?? -Infinity) >= since;
    const isChanged =
      assignment !== undefined &&
      assignment.interruptedAt > since - (this.#isOnlyVersion(key) ? 0 : flightMs);
    // The unit was started by hand before the agent saw that it has to stop.
    const isLate = this.startedByHost.has(key) && this.#mayBeOutdated(machine, unit);
    // After a crash, the agent repeats a job that is not in its checkpoint.
    const isRepeated =
      lastJob !== undefined && mayRepeat(lastJob) && (lastJob.job === job || lastJob.wasOutdated);
    if (this.mayHaveLostLease(machine, unit) || this.shuttingDown.has(machine)) return;
    this.check('I2', wasRemoved || isChanged || isLate || isRepeated, [unit], () => {
      return `the agent on ${machine} requested a ${job} of ${unit}, which is up, although its assignment has not changed`;
    });
  }

  /** Whether the lease may have stopped or started the unit then: with `OnPartition=stop`. */
  mayHaveLostLease(machine: string, unit: string, at = this.#options.now()): boolean {
    const { world, faults } = this.#options;
    const lastFaultAt = Math.max(faults.lastFaultAt(machine), faults.lastFaultAt('store'));
    return world.isLeaseBound(unit) && lastFaultAt >= at - reactionMs;
  }

  /** Whether a fault may have hidden the last change of the assignment from the machine. */
  #mayBeOutdated(machine: string, unit: string): boolean {
    const { world, faults } = this.#options;
    const key = `${machine}/${unit}`;
    const changedAt = world.assignments.get(key)?.changedAt ?? world.removedAt.get(key) ?? Infinity;
    return faults.hadFault(machine, reactionMs) && faults.lastFaultAt(machine) >= changedAt;
  }

  /** Whether the machine has had no other version of the assignment for a long time. */
  #isOnlyVersion(key: string): boolean {
    const { world } = this.#options;
    const assignment = world.assignments.get(key);
    if (assignment === undefined || assignment.changedAt !== assignment.createdAt) return false;
    return (world.removedAt.get(key) ?? -Infinity) < assignment.createdAt - reactionMs;
  }

  /** I9: an agent does not start a unit whose assignment was removed long ago. */
  #checkStartAllowed(machine: string, unit: string, before: LastJob | undefined): void {
    const { world, faults, now } = this.#options;
    const key = `${machine}/${unit}`;
    const bootedAt = this.#rebootedAt.get(machine) ?? -Infinity;
    // Before it registers, a machine may start its cached assignments without the store.
    const isRegistered = (world.registeredAt.get(machine) ?? -Infinity) > bootedAt;
    const isHealed = before?.isDownByItself === true && world.mayBeHealed(unit);
    if (world.assignments.has(key) || !isRegistered || isHealed || faults.mayBeOutdated(machine))
      return;
    const sinceMs = now() - (world.removedAt.get(key) ?? -Infinity);
    this.check('I9', sinceMs < unawareMs, [machine, unit], () => {
      return `the agent on ${machine} started ${unit}, whose assignment was removed ${sinceMs} ms before`;
    });
  }

  /** E1, checked at the second start in a boot. */
  #checkStart(machine: string, unit: string, before: LastJob): void {
    const { world } = this.#options;
    const key = `${machine}/${unit}`;
    const assignment = world.assignments.get(key);
    const isRequestedAgain =
      (assignment !== undefined && assignment.changedAt > before.at - flightMs) ||
      (world.removedAt.get(key) ?? -Infinity) >= before.at;
    const isToStayUp =
      assignment !== undefined && world.specOf(unit, assignment.hash)?.kind === 'always';
    const isHealed = isToStayUp && before.isDownByItself;
    // The lease guard refuses a start until it knows the lease. Such a start does not count.
    const wasRefused = world.isLeaseBound(unit) && before.job === 'start' && !before.hasRun;
    const wasFenced = this.mayHaveLostLease(machine, unit, this.lastUp.get(key));
    const isRepeated = mayRepeat(before) || wasRefused || wasFenced;
    this.check('E1', isRequestedAgain || isHealed || isRepeated, [unit], () => {
      return `the agent on ${machine} started ${unit} again in this boot; nothing has changed since the last ${before.job}`;
    });
  }

  /** Whether the unit may have failed, and moves for `Reschedule=on-failure` or a missing program. */
  #mayHaveFailed(machine: string, unit: string, { hash }: Assignment): boolean {
    const spec = this.#options.world.specOf(unit, hash);
    const isMovable = spec !== null && !spec.isSticky && !spec.isGlobal && !spec.isOnce;
    const isRescheduled =
      spec?.kind === 'rescheduled' || (isMovable && this.lackedProgram.has(`${machine}/${unit}`));
    return isRescheduled && this.up.get(machine)?.has(unit) !== true;
  }

  /** I2 and I3, for the leader: it removes an assignment only for a reason. */
  #checkRemoved(
    { machine, unit, before }: AssignmentChange,
    all: readonly AssignmentChange[],
  ): void {
    const { world, now } = this.#options;
    if (before === null || this.#reasons.isUnwanted(unit)) return;
    if (this.#reasons.isForgotten(machine)) return;
    if (before.role === 'released') {
      if (this.up.get(machine)?.has(unit) !== true) return;
      const isElsewhere = world.assignmentsOf(unit).some(({ machine: other, assignment }) => {
        return assignment.role === 'holder' && this.#ranOn(other, unit, assignment);
      });
      this.check('I3', isElsewhere || this.#reasons.wasRequested(unit, before), [unit], () => {
        return `${unit} was removed from ${machine}, where it was released, before it was up elsewhere`;
      });
      return;
    }
    const wasMoved = all.some((c) => c.unit === unit && c.after !== null);
    const hasEnded =
      before.isLeaving || (world.isLeaseBound(unit) && this.#reasons.wasAbsent(machine, now()));
    const isCaused =
      hasEnded ||
      wasMoved ||
      this.#reasons.moveBetween(unit, [machine]) !== null ||
      this.#reasons.wasRequested(unit, before) ||
      this.#reasons.hasRelatedMoved(unit, before) ||
      this.#mayHaveFailed(machine, unit, before);
    this.check('I2', isCaused, [unit], () => {
      return `${unit} was removed from ${machine} at ${now()} without a request since it came there`;
    });
  }

  /** I2: a unit gets another machine only on request, or if its machine is absent. */
  #checkNewHolder({ machine, unit, before }: AssignmentChange, after: Assignment): void {
    if (before?.role === 'holder' || after.isLeaving) return;
    const { world } = this.#options;
    if (world.isGlobal(unit)) return;
    this.moves += 1;
    this.#checkMachineId(machine, unit, after);
    const leader = world.leader?.split('.')[0] ?? '';
    const isOutdated = this.#options.faults.mayBeOutdated(leader);
    if (isOutdated) this.#assignedFromOutdated.add(`${machine}/${unit}`);
    else this.#assignedFromOutdated.delete(`${machine}/${unit}`);
    for (const { machine: other, assignment } of world.assignmentsOf(unit)) {
      if (other === machine) continue;
      const isAway =
        this.#reasons.wasAbsent(other, this.#options.now()) || this.shuttingDown.has(other);
      const isExplained =
        isAway ||
        this.#reasons.isSuccessor(unit, machine, other) ||
        (!world.isLeaseBound(unit) && isOutdated);
      this.check(
        'I2',
        isExplained || this.#reasons.wasRequested(unit, assignment),
        [unit, other],
        () => {
          return `${unit} was assigned to ${machine}, although ${other} has it (${assignment.role}) and was not absent`;
        },
      );
    }
  }

  /** I4, for `MachineID=`, which the leader always knows. */
  #checkMachineId(machine: string, unit: string, { hash }: Assignment): void {
    const { world } = this.#options;
    const spec = world.specOf(unit, hash);
    if (spec === null) return;
    const isRight = spec.machineId === null || spec.machineId === machine;
    this.check('I4', isRight, [unit], () => {
      return `${unit} was assigned to ${machine} and has MachineID=${spec.machineId ?? ''}`;
    });
  }

  /** Whether the unit is or was recently up, has finished, or only has to be loaded. */
  #ranOn(machine: string, unit: string, assignment: Assignment): boolean {
    const { now, world } = this.#options;
    if (this.up.get(machine)?.has(unit) === true || assignment.desiredState === 'loaded')
      return true;
    const last = this.lastUp.get(`${machine}/${unit}`) ?? -Infinity;
    const isOneshot = world.specOf(unit, assignment.hash)?.kind === 'oneshot';
    return last >= (isOneshot ? assignment.roleSince : now() - aftermathMs);
  }
}
