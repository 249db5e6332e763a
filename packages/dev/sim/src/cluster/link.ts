import type { Revision } from '@muster/core/model/unit';
import type { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { MemberConnection } from '@muster/registry/store/member-choice';
import { MemberUnavailableError } from '@muster/registry/store/store';
import type {
  Store,
  Txn,
  TxnResult,
  Watch,
  WatchListener,
  WatchRange,
} from '@muster/registry/store/store';
import type { Network } from './network.ts';
import type { SimProcess } from './process.ts';
import type { Route } from './route.ts';

/** The same deadline as in the real client, `registry/src/etcd/connect.ts`. */
const callDeadlineMs = 2_000;

export interface LinkOptions {
  readonly machine: string;
  readonly process: SimProcess;
  /** The simulated etcd, with the connection of this process. */
  readonly store: Store;
  readonly clock: VirtualClock;
  readonly network: Network;
  readonly route: Route;
  /**
   * Called when the comparison of a transaction fails, even if the process does not get the answer.
   */
  readonly onRefused: (keys: readonly string[]) => void;
}

/** A call to the store. */
interface Call<T> {
  readonly act: () => Promise<T>;
  /** Keys that it writes. */
  readonly writes?: readonly string[];
  /** Without a leader a read waits for one. Other calls get no answer. */
  readonly isRead?: boolean;
  /** The answer of a member that wrongly believes that it leads. Absent: it has none. */
  readonly actDeposed?: (revision: Revision) => Promise<T | typeof lost>;
}

type Renewal = Awaited<ReturnType<Store['renewLease']>>;

const lost = Symbol('lost');

/**
 * Connects a process to one endpoint of etcd. On the simulated network, calls and events may be late
 * or lost.
 */
export function linkTo(options: LinkOptions): MemberConnection {
  const { process, store, route } = options;
  const send = <T>(call: Call<T>, deadlineMs = callDeadlineMs): Promise<T> =>
    process.call(() => attempt(options, deadlineMs, call));
  return {
    endpoint: route.endpoint,
    txn: (txn) => send(transaction(options, txn)),
    grantLease: (ttlSeconds) => send({ act: () => store.grantLease(ttlSeconds) }),
    renewLease: (lease, ms) => send(renewal(store, lease, ms), ms),
    leaseLeft: (lease) => send({ act: () => store.leaseLeft(lease) }),
    revokeLease: (lease) => send({ act: () => store.revokeLease(lease) }),
    logPosition: (key) => send({ act: () => store.logPosition(key), isRead: true }),
    compact: (revision) => send({ act: () => store.compact(revision) }),
    watch: (ranges, listener) => new LinkedWatch(options, ranges, listener).open(),
    close: () => Promise.resolve(),
  };
}

function transaction({ store, onRefused }: LinkOptions, txn: Txn): Call<TxnResult> {
  const writes = txn.success.flatMap((op) => (op.type === 'get' ? [] : [op.key]));
  const act = async (): Promise<TxnResult> => {
    const result = await store.txn(txn);
    if (!result.succeeded) onRefused(writes);
    return result;
  };
  return { act, writes, isRead: writes.length === 0 };
}

/** A leader renews a lease without asking the others, so one that is cut off still confirms it. */
function renewal(store: Store, lease: string, deadlineMs: number): Call<Renewal> {
  return {
    act: () => store.renewLease(lease, deadlineMs),
    actDeposed: async (revision) => {
      const left = await store.leaseLeft(lease);
      return left === null ? lost : { ttlSeconds: left.grantedSeconds, revision, sentAfterMs: 0 };
    },
  };
}

/**
 * Makes one call. If there is no answer before the deadline, the call may still have been applied.
 */
async function attempt<T>(options: LinkOptions, deadlineMs: number, call: Call<T>): Promise<T> {
  const { clock, network, machine, route } = options;
  const until = clock.monotonic() + deadlineMs;
  const outcome = network.drawOutcome(machine);
  if (network.refuses || route.refuses()) {
    await pause(clock, Math.min(outcome.requestMs, deadlineMs));
    throw unavailable('it refuses connections');
  }
  const answer = carry(options, { ...outcome, until }, call);
  // The call may fail after the deadline, when no code handles the error any more.
  answer.catch(() => undefined);
  if (outcome.requestMs + outcome.answerMs < deadlineMs) {
    const value = await answer;
    if (value !== lost) return value;
  }
  await pause(clock, until - clock.monotonic());
  throw unavailable(`no answer within ${deadlineMs} ms`);
}

async function carry<T>(
  { clock, network, machine, route }: LinkOptions,
  outcome: ReturnType<Network['drawOutcome']> & { readonly until: number },
  call: Call<T>,
): Promise<T | typeof lost> {
  const { writes = [] } = call;
  const act = (): Promise<T | typeof lost> => serve(route, call, outcome.until - outcome.answerMs);
  const arriveLater = (): void => {
    if (route.serves()) void call.act().catch(() => undefined);
  };
  await pause(clock, outcome.requestMs);
  if (outcome.isRequestLost) return lost;
  if (!network.carries(machine, 'to-store') || !route.carries()) {
    // The kernel sends the request again later, although the client has given up.
    if (route.carries()) network.hold(machine, arriveLater);
    else route.hold(arriveLater);
    return lost;
  }
  if (writes.length > 0 && network.catch(machine, writes, arriveLater) === 'held') return lost;
  // A client repeats a call when its connection breaks, although the first one may have been
  // applied.
  if (outcome.isSentTwice) await act().catch(() => undefined);
  const result = await act().then(
    (value): { value: T | typeof lost } => ({ value }),
    (error: unknown) => ({ error }),
  );
  await pause(clock, outcome.answerMs);
  const isCarried = network.carries(machine, 'from-store') && route.carries();
  if (outcome.isAnswerLost || !isCarried) return lost;
  if ('error' in result) throw result.error;
  return result.value;
}

/** Does what the endpoint does with a call that has arrived. @param until - a read waits so long */
async function serve<T>(route: Route, call: Call<T>, until: number): Promise<T | typeof lost> {
  if (route.serves()) return call.act();
  if (call.isRead === true) {
    const end = await route.untilServes(until);
    if (end === 'leader changed') throw unavailable(end);
    return end === 'serves' ? call.act() : lost;
  }
  const revision = route.deposedAt();
  return revision === null || call.actDeposed === undefined ? lost : call.actDeposed(revision);
}

/**
 * A watch whose events pass through the simulated network. Some events may be missing without an
 * error, as has been seen with a real etcd.
 */
class LinkedWatch implements Watch {
  readonly #options: LinkOptions;
  readonly #ranges: readonly WatchRange[];
  readonly #listener: WatchListener;
  readonly #queue: (() => void)[] = [];
  #inner: Watch | null = null;
  #isOver = false;
  #isPaused = false;
  /** Virtual ms at which the last event arrives. Later events must not overtake it. */
  #busyUntil = 0;
  readonly #removers: (() => void)[] = [];

  constructor(options: LinkOptions, ranges: readonly WatchRange[], listener: WatchListener) {
    this.#options = options;
    this.#ranges = ranges;
    this.#listener = listener;
  }

  open(): Watch {
    const { clock, network, machine, store, process, route } = this.#options;
    const watch = {
      fail: (reason: string) => this.#fail(unavailable(reason)),
      flush: () => this.#flush(),
    };
    this.#removers.push(network.addWatch(machine, watch));
    const outcome = network.drawOutcome(machine);
    clock.after(outcome.requestMs, () => {
      if (this.#isOver || process.isDead) return;
      if (route.refuses()) return watch.fail('it refuses connections');
      if (outcome.isRequestLost || !network.carries(machine, 'to-store') || !route.carries())
        return this.#failIn(5_000);
      if (!route.acceptsWatches()) return watch.fail('no leader');
      this.#removers.push(route.addWatch(watch));
      this.#inner = store.watch(this.#ranges, {
        opened: (revision) => this.#schedule(() => this.#listener.opened(revision)),
        events: (range, events, revision) => {
          if (network.drawBreak(machine)) return this.#fail(unavailable('the connection broke'));
          const times = network.drawDeliveries(machine);
          for (let time = 0; time < times; time += 1) {
            this.#schedule(() => this.#listener.events(range, events, revision));
          }
        },
        failed: (error) => this.#schedule(() => this.#fail(error)),
      });
    });
    return this;
  }

  close(): void {
    this.#isOver = true;
    this.#queue.length = 0;
    for (const remove of this.#removers) remove();
    this.#inner?.close();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#flush();
  }

  #schedule(deliver: () => void): void {
    const { clock, network, machine } = this.#options;
    const at = clock.monotonic() + network.drawOutcome(machine).answerMs;
    this.#busyUntil = Math.max(at, this.#busyUntil);
    clock.after(this.#busyUntil - clock.monotonic(), () => {
      this.#queue.push(deliver);
      this.#flush();
    });
  }

  /** Delivers the events that have arrived, unless the connection is cut or the watch hangs. */
  #flush(): void {
    const { network, machine, process, route } = this.#options;
    const isFree = (): boolean =>
      network.deliversEvents(machine) && route.carries() && route.acceptsWatches();
    while (!this.#isOver && !this.#isPaused && isFree()) {
      const deliver = this.#queue.shift();
      if (deliver === undefined) return;
      process.callBack(() => {
        if (!this.#isOver) deliver();
      });
    }
  }

  #failIn(ms: number): void {
    this.#options.clock.after(ms, () => this.#fail(unavailable('a watch was not opened in time')));
  }

  #fail(error: Error): void {
    if (this.#isOver) return;
    this.close();
    this.#options.process.callBack(() => this.#listener.failed(error));
  }
}

function pause(clock: VirtualClock, ms: number): Promise<void> {
  return new Promise((resolve) => clock.after(ms, resolve));
}

function unavailable(why: string): MemberUnavailableError {
  return new MemberUnavailableError(`the simulated etcd does not answer: ${why}`);
}
