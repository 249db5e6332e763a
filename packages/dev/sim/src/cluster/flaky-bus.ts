import { SystemdUnavailableError } from '@muster/core/runtime/errors';
import type { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { CallWrapper } from './process.ts';
import type { Random } from '../random.ts';

/** Faults of a machine's D-Bus connection. `refuse` and `loseAnswer` are probabilities per call. */
export interface BusFaults {
  readonly refuse: number;
  /** systemd carries out the call, but its answer is lost. */
  readonly loseAnswer: number;
  /** The longest delay of an answer. */
  readonly delayMs: number;
}

/** The connection between musterd and the systemd of its machine. */
export class FlakyBus {
  readonly #clock: VirtualClock;
  readonly #random: Random;
  #faults: BusFaults | null = null;

  constructor(clock: VirtualClock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  disturb(faults: BusFaults | null): void {
    this.#faults = faults;
  }

  readonly wrapCall: CallWrapper = async (method, act) => {
    const faults = this.#faults;
    if (faults === null) return act();
    const random = this.#random;
    if (random.chance(faults.refuse)) throw unavailable(method);
    const value = await act();
    const ms = random.next() ** 3 * faults.delayMs;
    await new Promise<void>((resolve) => this.#clock.after(ms, resolve));
    if (random.chance(faults.loseAnswer)) throw unavailable(method);
    return value;
  };
}

function unavailable(method: string): SystemdUnavailableError {
  return new SystemdUnavailableError(`the simulated systemd did not answer ${method}`);
}
