import { messageOf } from '@muster/core';
import type { Clock, ClusterView, Log, Revision } from '@muster/core';
import { isDatabaseFull, pauseRisk } from '@muster/core/recovery';
import type { EtcdAdmin, MemberStatus } from '@muster/registry';
import type { LocalMember } from './local-member.ts';

/** An alarm that keeps coming back is disarmed no more often, and futile work repeated no sooner. */
const repeatMs = 10 * 60_000;

const remedy =
  'destroy units, or raise ETCD_QUOTA_BACKEND_BYTES in etcd.env and restart muster-etcd on one server at a time';

export interface FullEtcdOptions {
  /** The client URL of this server's member. */
  readonly endpoint: string;
  readonly admin: EtcdAdmin;
  readonly view: () => Promise<Pick<ClusterView, 'snapshot'>>;
  readonly local: LocalMember;
  readonly quotaBytes: () => Promise<number>;
  readonly clock: Clock;
  readonly log: Log;
  /** The longest that a member is expected to take for its defragmentation. */
  readonly patienceMs: number;
}

type Answer = MemberStatus & { readonly endpoint: string };

/** The status of a member before a defragmentation, when that ended, and why it has failed. */
type Attempt = MemberStatus & {
  readonly at: number;
  readonly problem: string | null;
  /** The attempt before it was at the same revision. */
  readonly isRepeated: boolean;
};

/**
 * Frees an etcd that has raised its quota alarm. It grants no lease and stores no turn then, so every
 * server runs this, and they agree by reading the same sizes: the first member by id whose file is
 * too large is defragmented by its own server, and the others wait for that.
 */
export class FullEtcd {
  readonly #options: FullEtcdOptions;
  #compacted: Revision = 0;
  /** What this server waits for, and since when, in boot-clock ms. */
  #since = new Map<string, number>();
  /** By member: this server's last attempt to defragment it. */
  readonly #tried = new Map<string, Attempt>();
  #disarmedAt = 0;
  #lastWhy: string | null = null;

  constructor(options: FullEtcdOptions) {
    this.#options = options;
  }

  /** What was in the way of the last step. */
  get why(): string | null {
    return this.#lastWhy;
  }

  /** Has to be called when there is no alarm. */
  reset(): void {
    this.#since.clear();
    this.#tried.clear();
    this.#lastWhy = null;
  }

  /**
   * Makes one step.
   * @param isConfirmed - an operator accepts that units with `OnPartition=stop` may stop
   * @returns what is in its way; null: it goes on, or waits only for another server's step
   */
  async relieve(isConfirmed: boolean, signal: AbortSignal): Promise<string | null> {
    const why = await this.#step(isConfirmed, signal);
    if (why !== null && why !== this.#lastWhy) this.#options.log.warn({ why }, 'etcd is full');
    this.#lastWhy = why;
    return why;
  }

  async #step(isConfirmed: boolean, signal: AbortSignal): Promise<string | null> {
    const { admin, endpoint: own, view, clock, patienceMs } = this.#options;
    const { revision } = await admin.roster.read();
    if (revision !== this.#compacted) await admin.store.compact(revision);
    this.#compacted = revision;
    const members = (await admin.members.list()).toSorted((a, b) =>
      BigInt(a.id) < BigInt(b.id) ? -1 : 1,
    );
    const statuses = await Promise.all(members.map(({ clientUrl }) => this.#ask(clientUrl)));
    const answers = statuses.filter((status) => status !== null);
    if (!answers.some(({ hasQuotaAlarm }) => hasQuotaAlarm)) return null;
    const [before, now] = [this.#since, clock.monotonic()];
    this.#since = new Map();
    const hasLasted = (condition: string, ms: number): boolean => {
      const since = before.get(condition) ?? now;
      this.#since.set(condition, since);
      return now - since >= ms;
    };
    // A member that is being defragmented is as silent as a dead one.
    const silent = members.filter(({ clientUrl }, i) => clientUrl !== null && statuses[i] === null);
    const busy = silent.filter(({ id }) => !hasLasted(`${id} is silent`, patienceMs));
    if (busy.length > 0) return null;
    const quotaBytes = await this.#options.quotaBytes();
    const next = answers.find((status) => isDatabaseFull({ member: { ...status, quotaBytes } }));
    if (next === undefined) return this.#disarm();
    // The compaction goes on in the background, and shortens the defragmentation.
    if (!hasLasted(`${next.id} uses ${next.usedBytes}`, 1)) return null;

    const voters = members.filter(({ isLearner }) => !isLearner).length;
    const others = answers.filter((each) => each !== next && !each.isLearner);
    if (!next.isLearner && others.length <= voters / 2 && !isConfirmed) {
      const risk = pauseRisk((await view()).snapshot(), 'defragment', next.usedBytes);
      if (risk !== null) return `${risk}; "musterctl servers maintain" frees it all the same`;
    }
    if (next.endpoint !== own) {
      // If the musterd of a voter does not act, the other servers step in, one after the other.
      const rank = answers.findIndex(({ endpoint }) => endpoint === own) + 1;
      const isOverdue = hasLasted(`${next.id} is next`, rank * patienceMs);
      if (next.isLearner && isOverdue)
        return `only its own musterd can defragment the learner at ${next.endpoint}; see "journalctl -u musterd" there`;
      if (next.isLearner || !(isOverdue || isConfirmed)) return null;
    }
    return this.#defragment(next, others[0], signal);
  }

  async #defragment(
    member: Answer,
    heir: Answer | undefined,
    signal: AbortSignal,
  ): Promise<string | null> {
    const { admin, endpoint: own, local, clock, log, patienceMs } = this.#options;
    const { id, endpoint, usedBytes, revision } = member;
    const at = clock.monotonic();
    const tried = this.#tried.get(id);
    if (tried?.problem != null) {
      if (at - tried.at < patienceMs) return tried.problem;
    } else if (tried !== undefined && usedBytes > 0.95 * tried.usedBytes) {
      // A full etcd may not count the last freed pages, but only a removal raises its revision.
      // The first attempt after a removal may have come before the end of its compaction.
      const mayHelp = revision > tried.revision || !tried.isRepeated;
      if (at - tried.at < (mayHelp ? patienceMs : repeatMs))
        return `the member at ${endpoint} stays above 80 % of its quota; ${remedy}`;
    }
    if (heir !== undefined) await admin.maintenance.resign(endpoint, heir.id);
    log.info({ member: endpoint }, 'defragmenting a member, because etcd is full');
    const work =
      endpoint === own
        ? local.defragment(member, signal)
        : admin.maintenance.defragment(endpoint).then(() => null);
    const problem = await work.catch(messageOf);
    signal.throwIfAborted();
    const isRepeated = tried?.revision === revision;
    this.#tried.set(id, { ...member, at: clock.monotonic(), problem, isRepeated });
    return problem;
  }

  async #disarm(): Promise<string | null> {
    const { admin, endpoint, clock, log } = this.#options;
    const last = [this.#disarmedAt, await admin.turns.disarmedAt()];
    const now = clock.now();
    if (last.some((at) => Math.abs(now - at) < repeatMs)) {
      // Another server may have disarmed this very alarm since it was read.
      const isStillRaised = (await this.#ask(endpoint))?.hasQuotaAlarm === true;
      return isStillRaised ? 'its alarm was disarmed less than 10 minutes ago' : null;
    }
    await admin.maintenance.disarmQuotaAlarm();
    this.#disarmedAt = now;
    log.info({}, 'etcd has room, and takes writes again');
    await admin.turns.noteDisarmed(now);
    return null;
  }

  async #ask(endpoint: string | null): Promise<Answer | null> {
    if (endpoint === null) return null;
    const status = await this.#options.admin.maintenance.status(endpoint).catch(() => null);
    return status && { ...status, endpoint };
  }
}
