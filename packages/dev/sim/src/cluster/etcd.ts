import type { Revision } from '@muster/core/model/unit';
import type { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { MemoryStore } from '@muster/registry/memory/memory-store';
import { SimMember } from './member.ts';
import type { Random } from '../random.ts';
import type { Say } from '../trace.ts';

export interface SimEtcdOptions {
  /** The machines that have a member. Empty: etcd runs beside the machines, and none affects it. */
  readonly servers: readonly string[];
  readonly clock: VirtualClock;
  readonly store: MemoryStore;
  readonly random: Random;
  readonly say: Say;
  readonly count: (what: string) => void;
  /** Called when etcd loses its majority, or has had no leader for `shortElectionMs`. @returns ends the outage */
  readonly onOutage: () => () => void;
}

/** A time in which etcd has no leader. */
export interface Vacancy {
  /** Virtual ms. */
  readonly since: number;
  /** null: it has no leader yet. */
  endedAt: number | null;
  /** How many elections have begun. A handover needs none. */
  elections: number;
}

/** muster promises that no machine notices an election that is over within this time. */
export const shortElectionMs = 2_500;
/** A new leader of etcd adds its election timeout to the ttl of every lease. */
export const leaseExtensionMs = 1_000;

const electionMs = [1_000, 2_000] as const;
const splitVoteChance = 0.15;
/** How often a paused leader revokes leases before it learns that it was replaced. */
const staleRevokeChance = 0.4;
/** A leader checks once in each election timeout whether it has heard from a majority. */
const stepDownMs = [1_000, 2_000] as const;
/** A member that starts refuses connections for this long. */
const startMs = [200, 1_500] as const;

/**
 * The members of etcd 3.5 and their elections. All members share one store: this class only decides
 * which of them can serve it. Its methods do nothing to the members for a machine that has none.
 */
export class SimEtcd {
  readonly #options: SimEtcdOptions;
  readonly members: readonly SimMember[];
  /** Servers whose cable is cut. They still reach their own member. */
  readonly #unplugged = new Set<string>();
  readonly #listeners = new Set<() => void>();
  /** Lease → virtual ms at which it ends by its last renewal. */
  readonly #leaseEnds = new Map<string, number>();
  #leader: SimMember | null;
  /** The last leader, while it has lost its majority and has not noticed that yet. */
  #deposed: { member: SimMember; until: number; revision: Revision } | null = null;
  /** The election that is under way. An older one finds another object here, and does nothing. */
  #election: object | null = null;
  #endOutage: (() => void) | null = null;
  /** Grows with each new leader. */
  term = 1;
  /** The present or the last time without a leader. null: there was none. */
  vacancy: Vacancy | null = null;

  constructor(options: SimEtcdOptions) {
    this.#options = options;
    this.members = options.servers.map((id) => new SimMember(id));
    this.#leader = this.members.length === 0 ? null : options.random.pick(this.members);
  }

  /** The machine whose member leads. null: there is none. */
  get leader(): string | null {
    return this.#leader?.id ?? null;
  }

  /** Without a leader, nothing is written and no lease expires. */
  get hasLeader(): boolean {
    return this.members.length === 0 || this.#leader !== null;
  }

  isServer(machine: string): boolean {
    return this.#memberOf(machine) !== undefined;
  }

  /** Whether packets get from the machine to the member's machine and back. */
  connects(machine: string, { id }: SimMember): boolean {
    return machine === id || (!this.#unplugged.has(machine) && !this.#unplugged.has(id));
  }

  /** Whether the member belongs to a majority, which has a leader or is electing one. */
  isInMajority(member: SimMember): boolean {
    return this.#voters().includes(member);
  }

  serves(member: SimMember): boolean {
    return this.#leader !== null && this.#isConnected(member);
  }

  /** Returns the last revision of a member that wrongly believes that it leads; null: it does not. */
  deposedAt(member: SimMember): Revision | null {
    const deposed = this.#deposed;
    const believes = deposed?.member === member && this.#options.clock.monotonic() < deposed.until;
    return believes ? deposed.revision : null;
  }

  /** Calls the listener when a member or the leader has changed. @returns removes the listener */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  powerOff(machine: string): void {
    this.#memberOf(machine)?.end('off');
    this.#review();
  }

  /** Stops the member cleanly: it closes its connections, and a leader hands over at once. */
  shutDown(machine: string): void {
    const member = this.#memberOf(machine);
    if (member === undefined) return;
    const handsOver = member === this.#leader && member.state === 'running';
    member.end('refusing');
    if (handsOver && this.#voters().length > 0) {
      this.#options.count('etcd: handovers');
      this.#appoint();
    }
    this.#review();
  }

  boot(machine: string): void {
    const { clock, random } = this.#options;
    const member = this.#memberOf(machine);
    if (member === undefined) return;
    member.end('refusing');
    const { run } = member;
    clock.after(random.between(...startMs), () => {
      if (member.run !== run) return;
      member.state = 'running';
      this.#review();
    });
    this.#review();
  }

  /** SIGSTOP. @returns sends SIGCONT */
  pause(machine: string): () => void {
    const member = this.#memberOf(machine);
    if (member?.state !== 'running') return () => undefined;
    const { run } = member;
    const known = new Map(member === this.#leader ? this.#leaseEnds : []);
    member.state = 'paused';
    this.#review();
    return () => {
      if (member.run === run) member.state = 'running';
      if (member.run === run && known.size > 0 && this.serves(member)) this.#revokeExpired(known);
      this.#review();
    };
  }

  /** Notes that the leader has granted or renewed a lease. */
  renewed(lease: string, ttlMs: number): void {
    const now = this.#options.clock.monotonic();
    for (const [other, endsAt] of this.#leaseEnds) if (endsAt < now) this.#leaseEnds.delete(other);
    this.#leaseEnds.set(lease, now + ttlMs);
  }

  /** Cuts the cable of a server. @returns mends it */
  unplug(machine: string): () => void {
    this.#unplugged.add(machine);
    this.#review();
    return () => {
      this.#unplugged.delete(machine);
      this.#review();
    };
  }

  /** Causes an election although all members stay, as a slow disk of the leader does. */
  depose(): void {
    if (this.#leader !== null) this.#vacate();
    this.#review();
  }

  /** A former leader continues, and goes by the leases as it knew them when it was paused. */
  #revokeExpired(known: ReadonlyMap<string, number>): void {
    const { clock, random, store, count } = this.#options;
    if (!random.chance(staleRevokeChance)) return;
    count('etcd: former leaders that revoke leases');
    for (const [lease, endsAt] of known) {
      if (endsAt > clock.monotonic()) continue;
      store
        .connect('etcd')
        .revokeLease(lease)
        .catch(() => undefined);
    }
  }

  #memberOf(machine: string): SimMember | undefined {
    return this.members.find(({ id }) => id === machine);
  }

  #isConnected({ id, state }: SimMember): boolean {
    return state === 'running' && !this.#unplugged.has(id);
  }

  /** Returns the members that reach each other. Empty: they are no majority. */
  #voters(): SimMember[] {
    const connected = this.members.filter((member) => this.#isConnected(member));
    return connected.length > this.members.length / 2 ? connected : [];
  }

  /** Draws the consequences of a change of the members. */
  #review(): void {
    const { clock, random, store } = this.#options;
    if (this.members.length === 0) return;
    const voters = this.#voters();
    const leader = this.#leader;
    if (leader !== null && !voters.includes(leader)) {
      const until = clock.monotonic() + random.between(...stepDownMs);
      this.#deposed = { member: leader, until, revision: store.revision };
      this.#vacate();
    }
    const deposed = this.#deposed?.member;
    if (deposed !== undefined && (deposed.hasEnded || voters.includes(deposed))) {
      this.#deposed = null;
    }
    if (voters.length === 0) this.#election = null;
    else if (this.#leader === null && this.#election === null) this.#elect();
    for (const listener of Array.from(this.#listeners)) listener();
  }

  #vacate(): void {
    const { clock, say, count, onOutage } = this.#options;
    say('etcd', `has lost its leader ${this.leader ?? '-'}`);
    const lacksMajority = this.#voters().length === 0;
    if (lacksMajority) count('etcd: losses of the majority');
    this.#leader = null;
    const vacancy: Vacancy = { since: clock.monotonic(), endedAt: null, elections: 0 };
    this.vacancy = vacancy;
    clock.after(lacksMajority ? 0 : shortElectionMs, () => {
      if (vacancy.endedAt === null) this.#endOutage = onOutage();
    });
  }

  #elect(): void {
    const { clock, random, say, count } = this.#options;
    const election = {};
    this.#election = election;
    if (this.vacancy !== null) this.vacancy.elections += 1;
    count('etcd: elections');
    clock.after(random.between(...electionMs), () => {
      if (this.#election !== election) return;
      this.#election = null;
      if (random.chance(splitVoteChance)) say('etcd', 'has a split vote');
      else this.#appoint();
      this.#review();
    });
  }

  #appoint(): void {
    const { clock, random, store, say } = this.#options;
    this.#leader = random.pick(this.#voters());
    this.term += 1;
    store.renewAll(leaseExtensionMs);
    say('etcd', `is led by ${this.#leader.id}`);
    if (this.vacancy !== null) this.vacancy.endedAt ??= clock.monotonic();
    this.#endOutage?.();
    this.#endOutage = null;
  }
}
