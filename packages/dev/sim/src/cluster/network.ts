import type { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { Random } from '../random.ts';

export type Direction = 'to-store' | 'from-store';

/** What happens to one call on its way to the store and back. */
interface CallOutcome {
  readonly requestMs: number;
  readonly answerMs: number;
  readonly isRequestLost: boolean;
  readonly isAnswerLost: boolean;
  readonly isSentTwice: boolean;
}

/** The faults of one machine's connection. Each value is a probability, except for the delay. */
export interface Noise {
  readonly loseRequest: number;
  readonly loseAnswer: number;
  readonly sendTwice: number;
  /** The longest additional delay in each direction. */
  readonly delayMs: number;
  readonly repeatEvent: number;
  /** For each event: the connection breaks, and the event is lost. */
  readonly breakWatch: number;
  readonly loseEvent: number;
}

/**
 * What a trap does with a write. `copied`: the write passes, and `release` delivers it once more.
 */
export type TrapResult = 'passes' | 'held' | 'copied';
/** Called for each write that is about to reach the store. `release` delivers a held write. */
export type Trap = (machine: string, keys: readonly string[], release: () => void) => TrapResult;

export interface OpenWatch {
  readonly fail: (reason: string) => void;
  readonly flush: () => void;
}

/** gRPC's keepalive closes a connection that has been silent for this time. */
export const silenceMs = 8_000;
/** The delay of a healthy connection in one direction. */
const healthyMs = { from: 0.2, to: 2 };

/** The connections between the machines and the store, with their current faults. */
export class Network {
  readonly #clock: VirtualClock;
  readonly #random: Random;
  readonly #cuts = new Map<string, Set<Direction>>();
  readonly #noises = new Map<string, Noise>();
  readonly #hangs = new Set<string>();
  readonly #watches = new Map<string, Set<OpenWatch>>();
  /** Machine → requests that arrive when its connection is repaired. */
  readonly #held = new Map<string, (() => void)[]>();
  readonly #traps = new Set<Trap>();
  #outage: 'refused' | 'silent' | null = null;
  /** Number of watch events that were lost without an error. */
  lostEvents = 0;

  constructor(clock: VirtualClock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  /** The store's machine answers, but no process listens there. */
  get refuses(): boolean {
    return this.#outage === 'refused';
  }

  get isStoreDown(): boolean {
    return this.#outage !== null;
  }

  /** Draws what happens to the next call of a machine. */
  drawOutcome(machine: string): CallOutcome {
    const random = this.#random;
    const delay = (): number => random.between(healthyMs.from, healthyMs.to);
    const noise = this.#noises.get(machine);
    if (noise === undefined) {
      return {
        requestMs: delay(),
        answerMs: delay(),
        isRequestLost: false,
        isAnswerLost: false,
        isSentTwice: false,
      };
    }
    return {
      requestMs: delay() + random.next() ** 3 * noise.delayMs,
      answerMs: delay() + random.next() ** 3 * noise.delayMs,
      isRequestLost: random.chance(noise.loseRequest),
      isAnswerLost: random.chance(noise.loseAnswer),
      isSentTwice: random.chance(noise.sendTwice),
    };
  }

  carries(machine: string, direction: Direction): boolean {
    return this.#outage === null && this.#cuts.get(machine)?.has(direction) !== true;
  }

  /** A request does not get through: it is kept until the connection is repaired, or it is lost. */
  hold(machine: string, arrive: () => void): void {
    if (this.#random.chance(0.5)) return;
    const held = this.#held.get(machine) ?? [];
    this.#held.set(machine, held);
    held.push(arrive);
  }

  /** @returns removes the trap */
  trap(trap: Trap): () => void {
    this.#traps.add(trap);
    return () => this.#traps.delete(trap);
  }

  /** Offers a write that is about to reach the store to the traps. */
  catch(machine: string, keys: readonly string[], release: () => void): TrapResult {
    for (const trap of Array.from(this.#traps)) {
      const result = trap(machine, keys, release);
      if (result !== 'passes') return result;
    }
    return 'passes';
  }

  /**
   * Whether watch events reach the machine now. If not, they wait, until the watch fails at last.
   */
  deliversEvents(machine: string): boolean {
    return this.carries(machine, 'from-store') && !this.#hangs.has(machine);
  }

  /** Draws whether the connection breaks now. Events on their way are then lost. */
  drawBreak(machine: string): boolean {
    const noise = this.#noises.get(machine);
    return noise !== undefined && noise.breakWatch > 0 && this.#random.chance(noise.breakWatch);
  }

  /** Draws how often an event is delivered: once, if the connection has no fault. */
  drawDeliveries(machine: string): number {
    const noise = this.#noises.get(machine);
    if (noise === undefined) return 1;
    if (this.#random.chance(noise.loseEvent)) {
      this.lostEvents += 1;
      return 0;
    }
    return this.#random.chance(noise.repeatEvent) ? 2 : 1;
  }

  /** @returns removes the watch */
  addWatch(machine: string, watch: OpenWatch): () => void {
    const watches = this.#watches.get(machine) ?? new Set();
    this.#watches.set(machine, watches);
    watches.add(watch);
    return () => watches.delete(watch);
  }

  cut(machine: string, directions: readonly Direction[]): void {
    this.#cuts.set(machine, new Set(directions));
    this.#clock.after(silenceMs, () => {
      if (this.#cuts.has(machine)) this.breakWatches(machine, 'the connection is silent');
    });
  }

  mend(machine: string): void {
    this.#cuts.delete(machine);
    this.#flush(machine);
  }

  disturb(machine: string, noise: Noise | null): void {
    if (noise === null) this.#noises.delete(machine);
    else this.#noises.set(machine, noise);
  }

  /** While its watches hang, a machine gets no events, and no error either. */
  hangWatches(machine: string, isHanging: boolean): void {
    if (isHanging) this.#hangs.add(machine);
    else this.#hangs.delete(machine);
    this.#flush(machine);
  }

  outage(kind: 'refused' | 'silent' | null): void {
    this.#outage = kind;
    const machines = [...new Set([...this.#watches.keys(), ...this.#held.keys()])];
    if (kind === null) return machines.forEach((machine) => this.#flush(machine));
    const fail = (): void => {
      if (this.#outage !== null) for (const m of machines) this.breakWatches(m, 'etcd is away');
    };
    if (kind === 'refused') fail();
    else this.#clock.after(silenceMs, fail);
  }

  breakWatches(machine: string, reason: string): void {
    for (const watch of Array.from(this.#watches.get(machine) ?? [])) watch.fail(reason);
  }

  #flush(machine: string): void {
    if (this.carries(machine, 'to-store')) {
      const held = this.#held.get(machine) ?? [];
      this.#held.delete(machine);
      for (const arrive of held) arrive();
    }
    for (const watch of Array.from(this.#watches.get(machine) ?? [])) watch.flush();
  }
}
