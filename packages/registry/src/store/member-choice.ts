import { backoffMs } from '@muster/core/runtime/backoff';
import type { Clock, Unsubscribe } from '@muster/core/runtime/clock';
import type { Log } from '@muster/core/runtime/log';
import { MemberUnavailableError, getKey } from './store.ts';
import type { Store } from './store.ts';

/** The connection to one member of etcd. Its calls are not retried. */
export interface MemberConnection extends Store {
  readonly endpoint: string;
}

export interface MemberConnections<M extends MemberConnection> {
  /** Has at least one member. The first is used initially, unless `own` is set. */
  readonly all: readonly M[];
  /** The member that runs on this machine, if there is one. */
  readonly own?: M | undefined;
}

export interface MemberSelectorOptions<M extends MemberConnection> extends MemberConnections<M> {
  readonly clock: Clock;
  readonly log?: Log | undefined;
  /** Any key that this client may read. */
  readonly probeKey: string;
}

interface Search {
  /** When the search for a healthy member began, as monotonic time in ms. */
  readonly beganAt: number;
  readonly over: AbortController;
}

/** Once another member has responded, the current one gets this long to avoid a failover. */
const graceMs = 250;
/**
 * If the current member responds after the usual grace period, it or the network is only slow. The
 * grace period is then raised for a while, so that slow calls do not cause repeated failovers.
 */
const slow = { graceMs: 2000, forMs: 60_000 };
/** A member that has a pending call and sends no response for this long is suspected to be down. */
export const memberSuspectAfterMs = 500;
/**
 * If no member answers for this long, etcd is down. Its election takes up to 2 s, and as long again
 * after a split vote.
 */
const electionMs = 4000;
const maxProbePauseMs = 500;
/** How often a machine that has failed over checks whether its local member is healthy again. */
const returnEveryMs = 5000;

/**
 * Decides which member of etcd this process uses: the local one while that is healthy, and
 * otherwise the same one until it fails. A member is healthy if it serves a linearizable read,
 * which needs a leader and a quorum. No health checks are sent while calls succeed.
 */
export class MemberSelector<M extends MemberConnection> {
  readonly #options: MemberSelectorOptions<M>;
  readonly #onLeave = new Set<(isLost: boolean) => void>();
  #members: MemberConnections<M>;
  #current: M;
  #search: Search | null = null;
  /** Aborts when `#current` is replaced. */
  #use = new AbortController();
  #turn = 0;
  /** The monotonic time at which the current member last responded after the grace period. */
  #slowAt = -Infinity;

  constructor(options: MemberSelectorOptions<M>) {
    this.#options = options;
    this.#members = options;
    this.#current = firstOf(options);
  }

  get current(): M {
    return this.#current;
  }

  get all(): readonly M[] {
    return this.#members.all;
  }

  get isInDoubt(): boolean {
    return this.#search !== null;
  }

  /** Picks one of the members that are not in use, round-robin. Returns null if there is none. */
  nextOther(): M | null {
    const others = this.all.filter((member) => member !== this.#current);
    this.#turn += 1;
    return others[this.#turn % others.length] ?? null;
  }

  /**
   * Calls the listener once, at the next switch to another member. `isLost` says that the former
   * one has failed, so that its pending calls will get no response.
   */
  onLeave(listener: (isLost: boolean) => void): Unsubscribe {
    this.#onLeave.add(listener);
    return () => this.#onLeave.delete(listener);
  }

  /** Reports a failed or unresponsive member. If it is the current one, all members are probed. */
  doubt(member: M): void {
    if (member !== this.#current || this.all.length === 1) return;
    if (this.#search !== null || this.#use.signal.aborted) return;
    this.#search = { beganAt: this.#options.clock.monotonic(), over: new AbortController() };
    void this.#find(this.#search);
  }

  /** Waits until a healthy member is chosen. Returns false if etcd is down, or after `close`. */
  async settled(): Promise<boolean> {
    const { clock } = this.#options;
    const search = this.#search;
    if (search !== null) {
      const leftMs = search.beganAt + electionMs - clock.monotonic();
      if (leftMs > 0) await clock.sleep(leftMs, search.over.signal);
      if (!search.over.signal.aborted) return false;
    }
    return !this.#use.signal.aborted;
  }

  /** Switches to new connections, and stays with the same endpoint if possible. */
  replace(members: MemberConnections<M>): void {
    this.#members = members;
    const same = members.all.find(({ endpoint }) => endpoint === this.#current.endpoint);
    this.#change(same ?? firstOf(members), { isLost: false });
  }

  close(): void {
    this.#endSearch();
    this.#use.abort();
  }

  /** Probes all members until one is healthy, however long that takes. */
  async #find({ beganAt, over }: Search): Promise<void> {
    const { clock, log } = this.#options;
    const well: M[] = [];
    const from = this.#current;
    let lateAt = Infinity;
    await Promise.race(
      this.all.map(async (member) => {
        if (!(await this.#untilWell(member, over.signal))) return;
        if (member !== from) return void well.push(member);
        if (clock.monotonic() >= lateAt) this.#slowAt = clock.monotonic();
        if (!over.signal.aborted) this.#endSearch();
      }),
    );
    if (over.signal.aborted) return;
    const now = clock.monotonic();
    lateAt = now + graceMs;
    const isSlow = now - this.#slowAt < slow.forMs;
    // Calls that have waited for an election must not fail because of the longer grace.
    const slowGraceMs = Math.min(slow.graceMs, beganAt + electionMs - graceMs - now);
    await clock.sleep(Math.max(graceMs, isSlow ? slowGraceMs : 0), over.signal);
    const to = well.find((member) => member === this.#members.own) ?? well[0];
    if (over.signal.aborted || to === undefined) return;
    log?.info({ from: from.endpoint, to: to.endpoint }, 'a member of etcd fails; another is used');
    this.#change(to, { isLost: true });
  }

  /** Probes a member until it is healthy. Returns false if the signal aborts first. */
  async #untilWell(member: M, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#options;
    for (let failures = 1; !signal.aborted; failures += 1) {
      if (await this.#isWell(member)) return true;
      await clock.sleep(backoffMs(failures, 50, maxProbePauseMs), signal);
    }
    return false;
  }

  async #isWell(member: M): Promise<boolean> {
    try {
      await member.txn({ success: [getKey(this.#options.probeKey)] });
      return true;
    } catch (error) {
      // A refusal counts as healthy, because any other member would refuse this client as well.
      return !(error instanceof MemberUnavailableError);
    }
  }

  async #returnTo(own: M, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    const answersAtOnce = async (): Promise<boolean> => {
      const askedAt = clock.monotonic();
      return (await this.#isWell(own)) && clock.monotonic() - askedAt < memberSuspectAfterMs;
    };
    do await clock.sleep(returnEveryMs, signal);
    while (!signal.aborted && !(await answersAtOnce()));
    if (signal.aborted) return;
    log?.info({ to: own.endpoint }, "this machine's own member of etcd is well, and is used");
    this.#change(own, { isLost: this.isInDoubt });
  }

  #change(to: M, { isLost }: { readonly isLost: boolean }): void {
    const { own } = this.#members;
    this.#use.abort();
    this.#use = new AbortController();
    this.#current = to;
    this.#endSearch();
    if (own !== undefined && own !== to) void this.#returnTo(own, this.#use.signal);
    const listeners = [...this.#onLeave];
    this.#onLeave.clear();
    for (const listener of listeners) listener(isLost);
  }

  #endSearch(): void {
    this.#search?.over.abort();
    this.#search = null;
  }
}

function firstOf<M extends MemberConnection>({ all, own }: MemberConnections<M>): M {
  const first = own ?? all[0];
  if (first === undefined) throw new Error('etcd needs at least one endpoint');
  return first;
}
