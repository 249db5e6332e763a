import type { CheckerOptions } from '../checks/reasons.ts';
import type { Spec } from '../specs.ts';

/** One run of a unit's program on a machine. Its times are virtual ms; null: it has not happened. */
export interface Run {
  readonly machine: string;
  /** The file with which it has begun. */
  readonly spec: Spec;
  readonly since: number;
  activeAt: number | null;
  /** When it was no longer active. */
  endedAt: number | null;
  lastPassAt: number | null;
  lastFailureAt: number | null;
}

/** The real runs and answers of the programs, whatever musterd reports. */
export class Runs {
  readonly #options: CheckerOptions;
  /** By `machine/unit`, oldest first. */
  readonly #runs = new Map<string, Run[]>();

  constructor(options: CheckerOptions) {
    this.#options = options;
  }

  began(machine: string, spec: Spec): Run {
    const key = `${machine}/${spec.unit}`;
    const times = { activeAt: null, endedAt: null, lastPassAt: null };
    const run = { machine, spec, since: this.#options.now(), ...times, lastFailureAt: null };
    this.#runs.set(key, [...(this.#runs.get(key) ?? []), run]);
    return run;
  }

  stateChanged(machine: string, unit: string, activeState: string): void {
    const run = this.last(machine, unit);
    if (run === null) return;
    if (activeState === 'active') run.activeAt ??= this.#options.now();
    else if (run.activeAt !== null) run.endedAt ??= this.#options.now();
  }

  probed(run: Run, hasPassed: boolean): void {
    run[hasPassed ? 'lastPassAt' : 'lastFailureAt'] = this.#options.now();
  }

  last(machine: string, unit: string): Run | null {
    return this.#runs.get(`${machine}/${unit}`)?.at(-1) ?? null;
  }

  /** Returns the run that is active; null: there is none. */
  active(machine: string, unit: string): Run | null {
    const run = this.last(machine, unit);
    return run?.activeAt != null && run.endedAt === null ? run : null;
  }

  /** Whether the copy is active, and has a check that this run has never passed. */
  isNotYetAvailable(machine: string, unit: string): boolean {
    const run = this.active(machine, unit);
    return run !== null && !this.hasServed(run);
  }

  /** Whether the run has been active, and has passed its check or needed none. */
  hasServed({ machine, spec, activeAt, lastPassAt }: Run): boolean {
    if (activeAt === null || spec.kind === 'failing') return false;
    if (lastPassAt !== null || spec.check === null) return true;
    // A check can be removed without a restart.
    const { world } = this.#options;
    const contents = world.assignments.get(`${machine}/${spec.unit}`)?.contents ?? [];
    return contents.some(({ hash }) => {
      const other = world.specOf(spec.unit, hash);
      return other?.release === spec.release && other.check === null;
    });
  }

  /** Returns until when the copy had a run that has served: now, if it has one; -Infinity: never. */
  servedUntil(machine: string, unit: string): number {
    const run = this.#runs.get(`${machine}/${unit}`)?.findLast((each) => this.hasServed(each));
    return run === undefined ? -Infinity : (run.endedAt ?? this.#options.now());
  }

  /** Returns when any run of the copy last passed its check; -Infinity: never. */
  lastPassAt(machine: string, unit: string): number {
    const runs = this.#runs.get(`${machine}/${unit}`) ?? [];
    return Math.max(...runs.map(({ lastPassAt }) => lastPassAt ?? -Infinity));
  }

  /** Returns the runs that have served and whose unit's name begins like this. */
  served(stem: string): Run[] {
    const all = [...this.#runs.values()].flat();
    return all.filter((run) => run.spec.unit.startsWith(stem) && this.hasServed(run));
  }
}
