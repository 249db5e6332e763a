import type { Revision } from '@muster/core/model/unit';
import { backoffMs } from '@muster/core/runtime/backoff';
import type { Clock, Unsubscribe } from '@muster/core/runtime/clock';
import { MemberSelector, memberSuspectAfterMs } from './member-choice.ts';
import type { MemberConnection, MemberSelectorOptions } from './member-choice.ts';
import { MemberUnavailableError } from './store.ts';
import type {
  LeaseGrant,
  RaftLogPosition,
  LeaseRenewal,
  Store,
  Txn,
  TxnResult,
  Watch,
  WatchListener,
  WatchRange,
} from './store.ts';

const maxAttempts = 3;
/** An attempt that takes this long had the raised timeout of a slow member, and is the last. */
const longAttemptMs = 3500;

/**
 * Combines the members of etcd into one store. Every call goes to the member that `MemberSelector`
 * picks, and is retried if that one fails. With several members a call outlasts an election, so an
 * error means an outage.
 */
export class FailoverStore<M extends MemberConnection> implements Store {
  protected readonly choice: MemberSelector<M>;
  readonly #clock: Clock;
  readonly #closing = new AbortController();
  /** The monotonic time in ms of each member's last response to a call. */
  readonly #answeredAt = new WeakMap<M, number>();

  constructor(options: MemberSelectorOptions<M>) {
    this.choice = new MemberSelector(options);
    this.#clock = options.clock;
  }

  txn(txn: Txn): Promise<TxnResult> {
    return this.call((member) => member.txn(txn));
  }

  grantLease(ttlSeconds: number): Promise<LeaseGrant> {
    return this.call((member) => member.grantLease(ttlSeconds));
  }

  /**
   * A renewal cannot wait for a failover. If the current member is suspected to be down, the
   * renewal also goes to a second one. Retries are left to the caller.
   */
  async renewLease(lease: string, deadlineMs: number, attempt = 0): Promise<LeaseRenewal> {
    const { choice } = this;
    const { current } = choice;
    if (attempt > 0) choice.doubt(current);
    const other = choice.isInDoubt ? choice.nextOther() : null;
    const renewal = current.renewLease(lease, deadlineMs).catch((error: unknown) => {
      if (error instanceof MemberUnavailableError) choice.doubt(current);
      throw error;
    });
    if (other === null) return renewal;
    return Promise.any([renewal, other.renewLease(lease, deadlineMs)]).catch(() => renewal);
  }

  leaseLeft(lease: string): ReturnType<Store['leaseLeft']> {
    return this.call((member) => member.leaseLeft(lease));
  }

  revokeLease(lease: string): Promise<void> {
    return this.call((member) => member.revokeLease(lease));
  }

  logPosition(key: string): Promise<RaftLogPosition> {
    return this.call((member) => member.logPosition(key));
  }

  compact(revision: Revision): Promise<void> {
    return this.call((member) => member.compact(revision));
  }

  /**
   * Opening a watch is retried like a call. An open watch fails at a failover, because its owner
   * has to check that the new member belongs to the same store.
   */
  watch(ranges: readonly WatchRange[], listener: WatchListener): Watch {
    const { choice } = this;
    let inner: Watch;
    let release: Unsubscribe;
    let isOpen = false;
    let isClosed = false;
    const open = (attempt: number): void => {
      const member = choice.current;
      const fail = (error: Error): void => {
        release();
        inner.close();
        if (error instanceof MemberUnavailableError) choice.doubt(member);
        if (isOpen || choice.all.length === 1) return listener.failed(error);
        void this.#mayRepeat(member, error, attempt).then((mayRepeat) => {
          if (isClosed) return;
          if (mayRepeat) open(attempt + 1);
          else listener.failed(error);
        });
      };
      const unsubscribe = choice.onLeave(() => fail(leftError(member)));
      const endSilence = this.#doubtIfSilent(member);
      release = () => {
        unsubscribe();
        endSilence();
      };
      inner = member.watch(ranges, {
        opened: (revision) => {
          isOpen = true;
          endSilence();
          listener.opened(revision);
        },
        events: (range, events, revision) => listener.events(range, events, revision),
        failed: fail,
      });
    };
    open(1);
    return {
      close: () => {
        isClosed = true;
        release();
        inner.close();
      },
      pause: () => inner.pause(),
      resume: () => inner.resume(),
    };
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.choice.close();
    await Promise.all(this.choice.all.map((member) => member.close()));
  }

  /** Runs a call with failover. `act` must be idempotent, as a timed-out attempt may be applied. */
  protected async call<T>(act: (member: M) => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt += 1) {
      const member = this.choice.current;
      const sentAt = this.#clock.monotonic();
      try {
        const hasAlternative = this.choice.all.length > 1 && attempt < maxAttempts;
        return await (hasAlternative ? this.#attempt(member, act) : act(member));
      } catch (error) {
        const isLast =
          member === this.choice.current && this.#clock.monotonic() - sentAt > longAttemptMs;
        if (!(await this.#mayRepeat(member, error, isLast ? maxAttempts : attempt))) throw error;
      }
    }
  }

  /** Makes one attempt, which fails without waiting for its timeout if the member is found down. */
  async #attempt<T>(member: M, act: (member: M) => Promise<T>): Promise<T> {
    const endSilence = this.#doubtIfSilent(member);
    let unsubscribe: Unsubscribe | undefined;
    try {
      const answer = await new Promise<T>((resolve, reject) => {
        unsubscribe = this.choice.onLeave((isLost) => {
          if (isLost) reject(leftError(member));
        });
        act(member).then(resolve, reject);
      });
      this.#answeredAt.set(member, this.#clock.monotonic());
      return answer;
    } finally {
      unsubscribe?.();
      endSilence();
    }
  }

  /** Waits until a retry is due. Returns false if the call must not be retried. */
  async #mayRepeat(member: M, error: unknown, attempt: number): Promise<boolean> {
    if (!(error instanceof MemberUnavailableError)) return false;
    const { choice } = this;
    choice.doubt(member);
    if (attempt === maxAttempts || !(await choice.settled())) return false;
    const { signal } = this.#closing;
    if (member === choice.current) await this.#clock.sleep(backoffMs(attempt, 50, 500), signal);
    return !signal.aborted;
  }

  /**
   * Suspects the member if it stops responding before the returned function is called. A member
   * that responds to other calls is only busy.
   */
  #doubtIfSilent(member: M): () => void {
    const clock = this.#clock;
    const over = new AbortController();
    const silentMs = (): number => clock.monotonic() - (this.#answeredAt.get(member) ?? -Infinity);
    const observe = async (): Promise<void> => {
      do await clock.sleep(memberSuspectAfterMs, over.signal);
      while (!over.signal.aborted && silentMs() < memberSuspectAfterMs);
      if (!over.signal.aborted) this.choice.doubt(member);
    };
    void observe();
    // Without a reason, Node would create an exception with a stack trace.
    return () => over.abort('over');
  }
}

function leftError({ endpoint }: MemberConnection): MemberUnavailableError {
  return new MemberUnavailableError(`etcd at ${endpoint} is no longer used; another member is`);
}
