import type { Assignment } from '@muster/core/model/assignment';
import type { Rebalance } from '@muster/core/model/move';
import type { UnitState } from '@muster/core/model/unit-state';
import { runtimeOptionsHash } from '@muster/core/unit-file/compare';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import { buildModel } from '../planner/incremental-model.ts';
import { planNextMoves } from '../moves/mover.ts';
import type { Plan } from '../placement/plan.ts';
import { Rebalancer } from '../moves/rebalancer.ts';
import type { PlannedCluster } from './planned-cluster.ts';

/** A cluster in memory with a leader and agents. The test decides when each of them acts. */
export class MovingCluster {
  readonly cluster: PlannedCluster;
  /** machine → units that run there. */
  readonly running = new Map<string, Set<string>>();
  /** A unit for each time that it has come up, in that order. */
  readonly started: string[] = [];
  /** Units that fail wherever they are started from now on. */
  readonly broken = new Set<string>();
  /** Units that end with status 0 as soon as they are started from now on. */
  readonly ending = new Set<string>();
  /** Units fail there. */
  badMachine: string | null = null;
  /** How many more passes the leader makes before the agents act. */
  hurry = 0;
  /** Units with this word in their file fail. */
  badWord: string | null = null;
  /** Units fail if they are started with the credential that was set at this revision. */
  badValue: number | null = null;
  /** Whether a copy with `Check=` fails it. A new run is pending until its agent acts again. */
  isUnhealthy: (copy: Assignment, text: string) => boolean = () => false;
  /** `unit machine` → the invocation id of a copy with `Check=`. */
  readonly #runs = new Map<string, string>();
  /** `unit machine` of the copies whose present run has passed its check. */
  readonly #passed = new Set<string>();
  /** `unit machine` → the file and the number of restarts with which the unit was last started. */
  readonly #contents = new Map<string, string>();
  /** When the leader plans again, in boot-clock ms; null: only when something changes. */
  wakeAt: number | null = null;
  /** `finish` lets no time pass beyond this one, in boot-clock ms. */
  endsAt = Infinity;
  #rebalancer = new Rebalancer();

  /** @param cluster - its launched units are taken to run */
  constructor(cluster: PlannedCluster) {
    this.cluster = cluster;
    for (const [unit, byMachine] of cluster.assignments) {
      for (const { machine, desiredState } of byMachine.values()) {
        if (desiredState === 'launched') this.#runningOn(machine).add(unit);
      }
    }
  }

  /** A user requests a rebalance. */
  begin(more: Partial<Rebalance> = {}): this {
    const asked = { origin: { by: 'kim' }, limit: null, atOnce: 1, moved: 0, moves: [] };
    this.cluster.rebalance = { ...asked, ...more, modRevision: this.cluster.revision++ };
    return this;
  }

  /** Another leader takes over. It knows only what is stored. */
  changeLeader(): void {
    this.#rebalancer = new Rebalancer();
    this.cluster.relocations = new Map();
    this.cluster.observedConditions = new Map();
    this.cluster.arrivals = new Map();
  }

  /** The leader makes one pass. @returns whether it has written anything */
  lead(): boolean {
    const { cluster } = this;
    const plan = cluster.plan();
    if (plan.findsFailure) {
      cluster.carryOut(plan);
      return this.lead();
    }
    const model = buildModel(cluster.snapshot(), new Map());
    const { step, wakeAt } = this.#rebalancer.step(model, plan, { now: cluster.now, at: 7 });
    const isMoving = writeMoves(cluster, plan);
    const times = [plan.wakeAt, wakeAt].filter((time) => time !== null);
    this.wakeAt = times.length === 0 ? null : Math.min(...times);
    if (step !== null) {
      const modRevision = cluster.revision++;
      cluster.rebalance = step.type === 'remove' ? null : { ...step.record, modRevision };
    }
    cluster.carryOut(plan);
    return step !== null || isMoving || plan.changes.length + plan.changeWrites.length > 0;
  }

  /** An agent carries out its assignments and reports the states. */
  act(machine: string): void {
    const { cluster, ending } = this;
    const running = this.#runningOn(machine);
    const assigned = new Set<string>();
    for (const [unit, byMachine] of cluster.assignments) {
      const assignment = byMachine.get(machine);
      if (assignment === undefined) continue;
      assigned.add(unit);
      const { isLeaving, role, desiredState } = assignment;
      const isBroken = this.#isBroken(assignment);
      const wasRunning = running.has(unit);
      if (isLeaving === true) running.delete(unit);
      else if (role === 'holder' && desiredState === 'launched') {
        const isOrdered = (assignment.restartOf ?? '') === this.#runs.get(`${unit} ${machine}`);
        if ((this.#hasChanged(assignment) || isOrdered) && running.delete(unit)) {
          cluster.state(unit, machine, 'activating', { subState: 'start' });
          continue;
        }
        if (!running.has(unit) && !isBroken && !ending.has(unit)) {
          running.add(unit);
          this.started.push(unit);
        }
      }
      const isUp = running.has(unit);
      const hasFailed = !isUp && isLeaving !== true && isBroken;
      const hasEnded = !isUp && isLeaving !== true && ending.has(unit);
      cluster.state(unit, machine, isUp ? 'active' : hasFailed ? 'failed' : 'inactive', {
        result: hasEnded ? 'success' : null,
        ...(isUp ? this.#checkOf(assignment, wasRunning) : {}),
      });
    }
    for (const [unit, byMachine] of cluster.states) {
      if (assigned.has(unit)) continue;
      running.delete(unit);
      byMachine.delete(machine);
      if (byMachine.size === 0) cluster.states.delete(unit);
    }
  }

  #checkOf(copy: Assignment, wasRunning: boolean): Partial<UnitState> {
    const text = this.cluster.files.get(copy.hash) ?? '';
    if (!text.includes('\nCheck=')) return {};
    const key = `${copy.unit} ${copy.machine}`;
    if (!wasRunning) this.#runs.set(key, `run-${this.cluster.revision}`);
    const verdict = this.isUnhealthy(copy, text) ? 'failing' : 'passing';
    const status = wasRunning ? verdict : 'pending';
    if (!wasRunning) this.#passed.delete(key);
    if (status === 'passing') this.#passed.add(key);
    const check = { status, hasPassed: this.#passed.has(key) } as const;
    const fault = { code: 'refused', question: 'connect to port 80', answer: 'refused' };
    return {
      check: status === 'failing' ? { ...check, fault } : check,
      invocationId: this.#runs.get(key) ?? 'run-0',
    };
  }

  /** Whether the unit has to be restarted, because its file or its counter has changed. */
  #hasChanged({ unit, machine, hash, restarts, credentialRevision = 0 }: Assignment): boolean {
    const key = `${unit} ${machine}`;
    const content = runtimeOptionsHash(parseUnitFile(this.cluster.files.get(hash) ?? ''));
    const [before, now] = [this.#contents.get(key), `${content} ${restarts} ${credentialRevision}`];
    this.#contents.set(key, now);
    return before !== undefined && before !== now;
  }

  #isBroken({ unit, hash, machine, credentialRevision = 0 }: Assignment): boolean {
    if (credentialRevision === this.badValue) return true;
    if (machine === this.badMachine) return true;
    const text = this.cluster.files.get(hash) ?? '';
    return this.broken.has(unit) || (this.badWord !== null && text.includes(this.badWord));
  }

  /**
   * The leader and all agents act in turn, and time passes, until nothing changes any more.
   * @param look - is called after each step
   */
  finish(look: () => void = () => undefined): void {
    for (let i = 0, quiet = 0; i < 500; i += 1) {
      quiet = this.lead() ? 0 : quiet + 1;
      // The leader can be faster than the agents.
      for (let more = 0; more < this.hurry; more += 1) this.lead();
      look();
      const isProbing = this.#isProbing();
      for (const machine of this.cluster.machines.keys()) {
        this.act(machine);
        look();
      }
      if (isProbing || this.#isProbing()) quiet = 0;
      if (quiet < 2) continue;
      if (this.wakeAt === null || this.wakeAt > this.endsAt) return;
      this.cluster.now = Math.max(this.cluster.now, this.wakeAt);
    }
    throw new Error(`it has no end: ${JSON.stringify(this.cluster.rebalance)}`);
  }

  #isProbing(): boolean {
    const states = [...this.cluster.states.values()].flatMap((each) => [...each.values()]);
    return states.some(({ check }) => check?.status === 'pending');
  }

  /** Like `finish`. @returns where the unit runs after each change: `m1 m2`, or `none` */
  history(unit: string): string[] {
    const seen: string[] = [];
    this.finish(() => {
      const now = this.copies(unit).join(' ') || 'none';
      if (seen.at(-1) !== now) seen.push(now);
    });
    return seen;
  }

  /** Machines on which the unit runs; sorted. */
  copies(unit: string): string[] {
    return [...this.running]
      .flatMap(([machine, units]) => (units.has(unit) ? [machine] : []))
      .sort();
  }

  #runningOn(machine: string): Set<string> {
    const known = this.running.get(machine) ?? new Set();
    this.running.set(machine, known);
    return known;
  }
}

/**
 * Decides the next moves of drains and rolling updates after a plan was made, and writes them.
 * @returns whether anything was written
 */
export function writeMoves(cluster: PlannedCluster, plan: Plan): boolean {
  const { moves, maintenance } = planNextMoves(buildModel(cluster.snapshot(), new Map()), plan, 7);
  if (moves !== null) {
    cluster.moves = moves.length === 0 ? null : { moves, modRevision: cluster.revision++ };
  }
  for (const record of maintenance) {
    cluster.maintenance.set(record.machine, { ...record, modRevision: cluster.revision++ });
  }
  return moves !== null || maintenance.length > 0;
}
