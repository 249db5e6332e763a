import { backoffMs } from '@muster/core';
import type { Clock, Log, Unsubscribe } from '@muster/core';
import { get, NoAnswerError, oneKey } from './store.ts';
import type { Store } from './store.ts';

/** The connection to one member of etcd. A call makes one attempt. */
export interface Member extends Store {
  readonly endpoint: string;
}

export interface MemberConnections<M extends Member> {
  /** Not empty. Without `own`, the first one is used first. */
  readonly all: readonly M[];
  /** The one among them that runs on this machine. */
  readonly own?: M | undefined;
}

export interface MemberChoiceOptions<M extends Member> extends MemberConnections<M> {
  readonly clock: Clock;
  readonly log?: Log | undefined;
  /** Any key that this client may read. */
  readonly probeKey: string;
}

interface Search {
  /** Boot-clock ms. */
  readonly beganAt: number;
  readonly over: AbortController;
}

/** After another member has answered, the one in use has this long to answer as well. */
const graceMs = 250;
/**
 * If a member answers later than that, it or the network is only slow. For a while the grace is
 * then the deadline of a call, or slow calls would be taken from one member to the next.
 */
const slow = { graceMs: 2000, forMs: 60_000 };
/** A member that has a call and answers nothing for this long is in doubt. */
export const memberSilenceMs = 500;
/**
 * If no member answers for this long, etcd is down. Its election takes up to 2 s, and as long again
 * after a split vote.
 */
const electionMs = 4000;
const maxProbePauseMs = 500;
/** How often a machine that uses another member asks whether its own one is well again. */
const returnEveryMs = 5000;

/**
 * Decides which member of etcd this process uses: its own while that is well, and otherwise the
 * same one until it fails. A member is well if it answers a linearizable read, which needs a leader
 * and a majority. While calls are answered, no member is asked anything.
 */
export class MemberChoice<M extends Member> {
  readonly #options: MemberChoiceOptions<M>;
  readonly #onLeave = new Set<(isLost: boolean) => void>();
  #members: MemberConnections<M>;
  #current: M;
  #search: Search | null = null;
  /** Aborts when `#current` is replaced. */
  #use = new AbortController();
  #turn = 0;
  /** Boot-clock ms at which the member in use has last answered after the usual grace. */
  #slowAt = -Infinity;

  constructor(options: MemberChoiceOptions<M>) {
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

  /** Returns the members that are not in use, one after the other. null: there is none. */
  nextOther(): M | null {
    const others = this.all.filter((member) => member !== this.#current);
    this.#turn += 1;
    return others[this.#turn % others.length] ?? null;
  }

  /**
   * Calls the listener once, when another member is used. `isLost` says that the former one has
   * failed, so that its open calls will not be answered.
   */
  onLeave(listener: (isLost: boolean) => void): Unsubscribe {
    this.#onLeave.add(listener);
    return () => this.#onLeave.delete(listener);
  }

  /** Reports that a member has failed or is silent. If it is in use, all members are asked. */
  doubt(member: M): void {
    if (member !== this.#current || this.all.length === 1) return;
    if (this.#search !== null || this.#use.signal.aborted) return;
    this.#search = { beganAt: this.#options.clock.monotonic(), over: new AbortController() };
    void this.#find(this.#search);
  }

  /** Waits until a doubt is resolved. @returns false: etcd is down, or this choice was closed */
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

  /** Continues with other connections, if possible to the same endpoint. */
  replace(members: MemberConnections<M>): void {
    this.#members = members;
    const same = members.all.find(({ endpoint }) => endpoint === this.#current.endpoint);
    this.#change(same ?? firstOf(members), { isLost: false });
  }

  close(): void {
    this.#endSearch();
    this.#use.abort();
  }

  /** Asks all members until one is well, however long that takes. */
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

  /** @returns false: it was not well before the signal aborted, nor in the probe under way */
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
      await member.txn({ success: [get(oneKey(this.#options.probeKey))] });
      return true;
    } catch (error) {
      // Any other member would refuse this client as well.
      return !(error instanceof NoAnswerError);
    }
  }

  async #returnTo(own: M, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    const answersAtOnce = async (): Promise<boolean> => {
      const askedAt = clock.monotonic();
      return (await this.#isWell(own)) && clock.monotonic() - askedAt < memberSilenceMs;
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

function firstOf<M extends Member>({ all, own }: MemberConnections<M>): M {
  const first = own ?? all[0];
  if (first === undefined) throw new Error('etcd needs at least one endpoint');
  return first;
}
