import { setMaxListeners } from 'node:events';
import type { Clock } from '@muster/core/runtime/clock';
import { realTimer } from '@muster/core/runtime/timeout';
import { Random } from '@muster/sim/random';
import type { Member } from './member-parts.ts';
import { SimulatedMachine } from './simulated-machine.ts';
import type { Behaviour } from './simulated-systemd.ts';

/** A request of the measuring process to a process that simulates machines. */
export type Order =
  | {
      readonly type: 'begin';
      readonly endpoint: string;
      readonly prefix: string;
      readonly machines: readonly number[];
      readonly members: readonly Member[] | null;
      readonly ttlSeconds: number;
      readonly behaviour: Behaviour;
    }
  | { readonly type: 'behave'; readonly behaviour: Behaviour }
  /** Cuts the power of machines. Numbers of machines in other processes are ignored. */
  | { readonly type: 'die'; readonly machines: readonly number[] }
  | { readonly type: 'announce-program'; readonly machine: number }
  /** Returns this count for each machine of this process. */
  | { readonly type: 'runs' | 'routed-copies' }
  | { readonly type: 'watch-addresses' }
  /** Returns when the machines of this process saw that the unit's address was removed. */
  | { readonly type: 'removals'; readonly unit: string }
  /** Returns the durations in ms of the last starts of those units that ran in this process. */
  | { readonly type: 'starts'; readonly units: readonly string[] };

export type Answer =
  | { readonly type: 'done'; readonly times: readonly number[] }
  | { readonly type: 'failed'; readonly message: string };

/** Number of machines that register at the same time. This spreads their timers, as in reality. */
const atOnce = 10;
const readyMs = 60_000;

/** The clock of this process. Simulated machines are never suspended. */
export const clock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  sleep: realTimer.sleep,
};

const never = new AbortController().signal;

class Simulator {
  readonly #machines = new Map<number, SimulatedMachine>();
  readonly #behaviour: Behaviour = { startMs: 0, failing: 0 };

  async carryOut(order: Order): Promise<readonly number[]> {
    switch (order.type) {
      case 'begin':
        await this.#begin(order);
        return [];
      case 'behave':
        Object.assign(this.#behaviour, order.behaviour);
        return [];
      case 'die':
        await Promise.all(
          order.machines.map(async (number) => {
            await this.#machines.get(number)?.die();
            this.#machines.delete(number);
          }),
        );
        return [];
      case 'watch-addresses':
        for (const machine of this.#machines.values()) await machine.watchAddresses();
        return [];
      case 'announce-program':
        this.#machines.get(order.machine)?.announceProgram();
        return [];
      case 'runs':
        return [...this.#machines.values()].map(({ systemd }) => systemd.starts);
      case 'routed-copies':
        return [...this.#machines.values()].map((machine) => machine.routedCopies());
      case 'removals':
        return [...this.#machines.values()].flatMap(
          ({ removedAt }) => removedAt.get(order.unit) ?? [],
        );
      case 'starts':
        return order.units.flatMap((unit) =>
          [...this.#machines.values()].flatMap(({ systemd }) => systemd.startTook(unit) ?? []),
        );
    }
  }

  async #begin({
    endpoint,
    prefix,
    machines,
    members,
    ttlSeconds,
    behaviour,
  }: Extract<Order, { type: 'begin' }>): Promise<void> {
    Object.assign(this.#behaviour, behaviour);
    for (let i = 0; i < machines.length; i += atOnce) {
      const some = machines.slice(i, i + atOnce).map((number) => {
        const common = { endpoint, prefix, ttlSeconds, clock, behaviour: this.#behaviour };
        const options = {
          ...common,
          number,
          member: members?.[number],
          random: new Random(number),
        };
        const machine = new SimulatedMachine(options);
        this.#machines.set(number, machine);
        return machine;
      });
      await untilRegistered(some);
    }
  }
}

async function untilRegistered(machines: readonly SimulatedMachine[]): Promise<void> {
  const end = clock.monotonic() + readyMs;
  for (;;) {
    const missing = machines.filter((machine) => !machine.isRegistered());
    if (missing.length === 0) return;
    if (clock.monotonic() > end) {
      throw new Error(`${missing.length} of ${machines.length} machines were not registered`);
    }
    await clock.sleep(20, never);
  }
}

/** Serves orders from the parent process until that ends. */
export function serveSimulator(): void {
  setMaxListeners(0, never);
  // gRPC records a stack trace for each call, and this process has the calls of hundreds of machines.
  Error.stackTraceLimit = 0;
  const simulator = new Simulator();
  const answer = (message: Answer): void => void process.send?.(message);
  process.on('message', (order: Order) => {
    simulator.carryOut(order).then(
      (times) => answer({ type: 'done', times }),
      (error: unknown) => answer({ type: 'failed', message: String(error) }),
    );
  });
  // The parent process has ended, and nothing here needs a clean-up.
  process.on('disconnect', () => process.exit(0));
}
