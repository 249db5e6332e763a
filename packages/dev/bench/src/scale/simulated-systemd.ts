import type { LoadedUnit } from '@muster/core/interfaces/systemd';
import type { Clock } from '@muster/core/runtime/clock';
import type { Random } from '@muster/sim/random';
import { FakeSystemd } from '@muster/systemd/fake/fake';
import { Turns } from './turns.ts';

/** How the units of a simulated systemd behave. Changes apply from the next start on. */
export interface Behaviour {
  /** The average duration of a start. Single starts differ from it by up to a half. */
  startMs: number;
  /** The part of the starts (0 to 1) whose program fails at once. */
  failing: number;
}

export interface SimulatedSystemdOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly behaviour: Readonly<Behaviour>;
}

const turns = new Turns();

/** A systemd in memory whose units take time to start, and sometimes fail. */
export class SimulatedSystemd extends FakeSystemd {
  /** The number of starts and restarts that have ended. */
  starts = 0;
  readonly #options: SimulatedSystemdOptions;
  /** The last result of `listUnits`; null: something has changed since. */
  #list: readonly LoadedUnit[] | null = null;
  readonly #requestedAt = new Map<string, number>();
  readonly #tookMs = new Map<string, number>();

  constructor(options: SimulatedSystemdOptions) {
    super(options.clock, {
      state: () => this.#changed(),
      asked: () => this.#changed(),
    });
    this.#options = options;
    this.onJobEnd(({ unit, type }) => {
      this.#changed();
      if (type !== 'stop') this.starts += 1;
      const requestedAt = this.#requestedAt.get(unit);
      this.#requestedAt.delete(unit);
      if (type === 'start' && requestedAt !== undefined) {
        this.#tookMs.set(unit, performance.now() - requestedAt);
      }
    });
  }

  /** Returns the ms that the last start of a unit took; undefined: there was none. */
  startTook(unit: string): number | undefined {
    return this.#tookMs.get(unit);
  }

  override async start(name: string): Promise<void> {
    const { random, behaviour } = this.#options;
    this.script(name, {
      get startMs() {
        return behaviour.startMs * random.between(0.5, 1.5);
      },
      get exitCode() {
        return random.chance(behaviour.failing) ? 1 : null;
      },
    });
    this.#requestedAt.set(name, performance.now());
    await super.start(name);
  }

  override async removeFile(name: string): Promise<void> {
    this.#tookMs.delete(name);
    await super.removeFile(name);
  }

  /** Returns the same array while nothing changes, so that the agent can skip it. */
  override async listUnits(): Promise<readonly LoadedUnit[]> {
    await turns.next();
    this.#list ??= await super.listUnits();
    return this.#list;
  }

  override async findUnits(names: readonly string[]): Promise<readonly LoadedUnit[]> {
    await turns.next();
    return super.findUnits(names);
  }

  #changed(): void {
    this.#list = null;
  }
}
