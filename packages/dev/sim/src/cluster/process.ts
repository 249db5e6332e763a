import type { Clock } from '@muster/core/runtime/clock';

/** Whether a process dies before it makes a call, or while the call is under way. */
export type DeathAt = 'before' | 'after';

/**
 * One run of musterd. Answers and callbacks reach the process only while it runs. A stopped process
 * gets them when it continues. A killed one never does, so none of its code runs any more.
 */
export class SimProcess {
  readonly name: string;
  readonly #onDeath: () => void;
  #isStopped = false;
  #isDead = false;
  #waiting: (() => void)[] = [];
  #death: { callsLeft: number; readonly at: DeathAt } | null = null;

  constructor(name: string, onDeath: () => void) {
    this.name = name;
    this.#onDeath = onDeath;
  }

  get isDead(): boolean {
    return this.#isDead;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** SIGSTOP. */
  suspend(): void {
    this.#isStopped = true;
  }

  /** SIGCONT. */
  resume(): void {
    this.#isStopped = false;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const wake of waiting) wake();
  }

  /** SIGKILL. */
  kill(): void {
    if (this.#isDead) return;
    this.#isDead = true;
    this.#waiting = [];
    this.#onDeath();
  }

  /** Sends SIGKILL when the process has made `calls` more calls and makes the next one. */
  killAtCall(calls: number, at: DeathAt): void {
    this.#death = { callsLeft: calls, at };
  }

  /** Makes a call from the process to the outside, and waits for the answer. */
  async call<T>(act: () => Promise<T>): Promise<T> {
    const death = this.#death;
    const isLast = death !== null && death.callsLeft-- <= 0;
    if (isLast && death.at === 'before') this.kill();
    if (this.#isDead) return never();
    const answer = act();
    if (isLast) this.kill();
    try {
      const value = await answer;
      await this.#running();
      return value;
    } catch (error) {
      await this.#running();
      throw error;
    }
  }

  /** Calls back into the process as soon as it runs. Callbacks keep their order. */
  callBack(act: () => void): void {
    if (this.#isDead) return;
    if (this.#isStopped) this.#waiting.push(act);
    else act();
  }

  #running(): Promise<void> {
    if (this.#isDead) return never();
    if (!this.#isStopped) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push(resolve));
  }
}

function never<T>(): Promise<T> {
  return new Promise(() => undefined);
}

/** Wraps a call. It may refuse or delay the call, or make the call and withhold its answer. */
export type CallWrapper = <T>(method: string, act: () => Promise<T>) => Promise<T>;

export interface PortOptions {
  readonly wrapCall?: CallWrapper;
  /** Methods that return a value, not a promise. */
  readonly synchronous?: readonly string[];
  /** Called after each successful call, even if the process does not get the answer. */
  readonly onCall?: (method: string, args: readonly unknown[]) => void;
}

/**
 * Returns an interface of the machine as one process sees it. Its calls return, and its callbacks
 * (`on…`) come, only while the process runs.
 */
export function ofProcess<T extends object>(
  process: SimProcess,
  port: T,
  { wrapCall = (_, act) => act(), synchronous = [], onCall }: PortOptions = {},
): T {
  return new Proxy(port, {
    get(target, name): unknown {
      const member: unknown = Reflect.get(target, name, target);
      const method = String(name);
      if (typeof member !== 'function') return member;
      if (synchronous.includes(method)) {
        return (...args: unknown[]): unknown => Reflect.apply(member, target, args);
      }
      if (/^on[A-Z]/.test(method)) {
        return (listener: unknown): unknown =>
          Reflect.apply(member, target, [wrapListener(process, listener)]);
      }
      const makeCall = async (args: readonly unknown[]): Promise<unknown> => {
        const value: unknown = await Reflect.apply(member, target, args);
        onCall?.(method, args);
        return value;
      };
      return (...args: unknown[]): Promise<unknown> =>
        process.call(() => wrapCall(method, () => makeCall(args)));
    },
  });
}

function wrapListener(process: SimProcess, listener: unknown): unknown {
  if (typeof listener !== 'function') return listener;
  return (...args: unknown[]): void =>
    process.callBack(() => void Reflect.apply(listener, null, args));
}

/** Returns the machine's clock for one process. A stopped process does not return from `sleep`. */
export function clockOf(process: SimProcess, clock: Clock): Clock {
  return {
    now: () => clock.now(),
    monotonic: () => clock.monotonic(),
    sleep: (ms, signal) => process.call(() => clock.sleep(ms, signal)),
  };
}
