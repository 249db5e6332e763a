import type { Prober } from '@muster/core/interfaces/prober';
import type { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { SimMachine } from '../cluster/machine.ts';
import type { Random } from '../random.ts';
import type { Repertoire } from '../specs.ts';
import { changeNameOf } from './change-records.ts';
import type { Run, Runs } from './runs.ts';

/** An HTTP status, a refused connection, or no answer at all. */
type Answer = 200 | 404 | 500 | 'refused' | 'timeout';

interface ProgramsOptions {
  readonly clock: VirtualClock;
  readonly random: Random;
  readonly repertoire: Repertoire;
  readonly runs: Runs;
}

/** A program that flaps works for this long, and then fails for as long. */
const flapMs = 5_000;

/** Plays the programs of the units: they answer probes and crash as their `Spec.program` says. */
export class Programs {
  /** While true, no program flaps, so that the cluster can settle. */
  areCalm = false;
  readonly #options: ProgramsOptions;
  readonly #listensAt = new WeakMap<Run, number>();
  readonly #hung = new Set<Run>();
  /** The templates and units whose database is away. */
  readonly #withoutDatabase = new Set<string>();

  constructor(options: ProgramsOptions) {
    this.#options = options;
  }

  /** @param text - the unit file with which the program begins */
  ran(machine: Pick<SimMachine, 'id' | 'systemd'>, unit: string, text: string): void {
    const { clock, random, repertoire, runs } = this.#options;
    const spec = repertoire.specs.get(unit)?.find((each) => each.text === text);
    if (spec === undefined) return;
    const run = runs.began(machine.id, spec);
    this.#listensAt.set(run, run.since + (random.chance(0.7) ? 0 : random.between(0, 3_500)));
    if (spec.program !== 'crashes') return;
    clock.after(random.between(1_000, 9_000), () => {
      if (runs.active(machine.id, unit) === run) machine.systemd.exit(unit, 1);
    });
  }

  proberOf(machine: string): Prober {
    const { clock, runs } = this.#options;
    return {
      probe: async ({ unit, probe, timeoutMs }, signal) => {
        const path = probe.type === 'http' ? probe.path : '';
        const run = runs.active(machine, unit);
        const answer = run === null ? 'refused' : this.#answerOf(run, path);
        if (run !== null) runs.probed(run, answer === 200);
        if (answer === 200) return { type: 'passed' };
        if (answer === 'timeout') await clock.sleep(timeoutMs, signal);
        const code = typeof answer === 'number' ? 'status' : answer;
        return { type: 'failed', fault: { code, question: `GET ${path}`, answer: String(answer) } };
      },
    };
  }

  /** @returns ends the fault */
  hang(run: Run): () => void {
    this.#hung.add(run);
    return () => void this.#hung.delete(run);
  }

  /** @returns ends the fault */
  takeDatabaseAway(unit: string): () => void {
    this.#withoutDatabase.add(changeNameOf(unit));
    return () => void this.#withoutDatabase.delete(changeNameOf(unit));
  }

  #answerOf(run: Run, path: string): Answer {
    const { program, unit } = run.spec;
    const ms = this.#options.clock.monotonic() - (this.#listensAt.get(run) ?? 0);
    if (ms < 0) return 'refused';
    if (this.#hung.has(run)) return 'timeout';
    if (path !== '/up') return 404;
    const isFlapping = program === 'flaps' && !this.areCalm && ms % (2 * flapMs) >= flapMs;
    const isBad = program === 'never' || isFlapping;
    return isBad || this.#withoutDatabase.has(changeNameOf(unit)) ? 500 : 200;
  }
}
