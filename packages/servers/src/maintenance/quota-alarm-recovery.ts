import type { Revision } from '@muster/core/model/unit';
import { isDatabaseFull } from '@muster/core/recovery/server-health';
import { messageOf } from '@muster/core/runtime/errors';
import { etcdPauseWarning } from '@muster/core/status/maintenance-turn';
import type { MemberStatus } from '@muster/registry/members/etcd-maintenance';
import type { MaintenanceTurnOptions } from './turns.ts';

/** The minimum interval between disarming the alarm twice, or two useless defragmentations. */
const repeatMs = 10 * 60_000;

const remedy =
  'destroy units, or raise ETCD_QUOTA_BACKEND_BYTES in etcd.env and restart muster-etcd on one server at a time';

export interface QuotaRecoveryOptions extends Pick<
  MaintenanceTurnOptions,
  'endpoint' | 'admin' | 'view' | 'local' | 'clock' | 'log'
> {
  readonly quotaBytes: () => Promise<number>;
  /** The longest that a member is expected to take for its defragmentation. */
  readonly defragmentTimeoutMs: number;
}

type EndpointStatus = MemberStatus & { readonly endpoint: string };

/** A defragmentation: the member's status before it, its end time, and its error if it failed. */
type Attempt = MemberStatus & {
  readonly at: number;
  readonly problem: string | null;
  /** Whether the previous defragmentation was at the same etcd revision. */
  readonly isRepeated: boolean;
};

/**
 * Frees space in an etcd that has raised its quota alarm. Such an etcd grants no lease and stores
 * no turn, so every server runs this. They coordinate by reading the same sizes: the first member
 * by id whose database is too large is defragmented by its own server, and the others wait.
 */
export class QuotaAlarmRecovery {
  readonly #options: QuotaRecoveryOptions;
  #compacted: Revision = 0;
  /** Maps each condition that this server waits on to when it was first seen, in boot-clock ms. */
  #since = new Map<string, number>();
  /** This server's last attempt to defragment each member, by member id. */
  readonly #tried = new Map<string, Attempt>();
  #disarmedAt = 0;
  /** The reason why the last step was blocked, or null if it was not. */
  why: string | null = null;

  constructor(options: QuotaRecoveryOptions) {
    this.#options = options;
  }

  /** Forgets the state of the recovery. Call it whenever etcd has no quota alarm. */
  reset(): void {
    this.#since.clear();
    this.#tried.clear();
    this.why = null;
  }

  /**
   * Takes the next step of the recovery: compacts, defragments a member or disarms the alarm.
   * @param isConfirmed - an operator accepts that units with `OnPartition=stop` may stop
   * @returns the blocker, or null if the recovery makes progress or waits for another server
   */
  async relieve(isConfirmed: boolean, signal: AbortSignal): Promise<string | null> {
    const why = await this.#step(isConfirmed, signal);
    if (why !== null && why !== this.why) this.#options.log.warn({ why }, 'etcd is full');
    this.why = why;
    return why;
  }

  async #step(isConfirmed: boolean, signal: AbortSignal): Promise<string | null> {
    const { admin, endpoint: own, view, clock, defragmentTimeoutMs } = this.#options;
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
    // A member does not respond while it is defragmented, so wait before treating it as dead.
    const silent = members.filter(({ clientUrl }, i) => clientUrl !== null && statuses[i] === null);
    const busy = silent.filter(({ id }) => !hasLasted(`${id} is silent`, defragmentTimeoutMs));
    if (busy.length > 0) return null;
    const quotaBytes = await this.#options.quotaBytes();
    const next = answers.find((status) => isDatabaseFull({ member: { ...status, quotaBytes } }));
    if (next === undefined) return this.#disarm();
    // Wait for the background compaction to finish, because it shortens the defragmentation.
    if (!hasLasted(`${next.id} uses ${next.usedBytes}`, 1)) return null;

    const voters = members.filter(({ isLearner }) => !isLearner).length;
    const others = answers.filter((each) => each !== next && !each.isLearner);
    if (!next.isLearner && others.length <= voters / 2 && !isConfirmed) {
      const risk = etcdPauseWarning((await view()).snapshot(), 'defragment', next.usedBytes);
      if (risk !== null) return `${risk}; "musterctl servers maintain" frees it all the same`;
    }
    if (next.endpoint !== own) {
      // If the musterd of a voter does not act, the other servers step in, one after the other.
      const rank = answers.findIndex(({ endpoint }) => endpoint === own) + 1;
      const isOverdue = hasLasted(`${next.id} is next`, rank * defragmentTimeoutMs);
      if (next.isLearner && isOverdue)
        return `only its own musterd can defragment the learner at ${next.endpoint}; see "journalctl -u musterd" there`;
      if (next.isLearner || !(isOverdue || isConfirmed)) return null;
    }
    return this.#defragment(next, others[0], signal);
  }

  async #defragment(
    member: EndpointStatus,
    newLeader: EndpointStatus | undefined,
    signal: AbortSignal,
  ): Promise<string | null> {
    const { admin, endpoint: own, local, clock, log, defragmentTimeoutMs } = this.#options;
    const { id, endpoint, usedBytes, revision } = member;
    const at = clock.monotonic();
    const tried = this.#tried.get(id);
    if (tried?.problem != null) {
      if (at - tried.at < defragmentTimeoutMs) return tried.problem;
    } else if (tried !== undefined && usedBytes > 0.95 * tried.usedBytes) {
      // The last defragmentation freed little. Retry sooner if keys were deleted since (the
      // revision is higher), or if that attempt may have run before the compaction had finished.
      const mayHelp = revision > tried.revision || !tried.isRepeated;
      if (at - tried.at < (mayHelp ? defragmentTimeoutMs : repeatMs))
        return `the member at ${endpoint} stays above 80 % of its quota; ${remedy}`;
    }
    if (newLeader !== undefined) await admin.maintenance.resign(endpoint, newLeader.id);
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

  async #ask(endpoint: string | null): Promise<EndpointStatus | null> {
    if (endpoint === null) return null;
    const status = await this.#options.admin.maintenance.status(endpoint).catch(() => null);
    return status && { ...status, endpoint };
  }
}
