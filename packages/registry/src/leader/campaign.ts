import type { LeaderCampaign, Leadership } from '@muster/core/interfaces/leadership';
import type { Leader } from '@muster/core/model/cluster';
import { backoffMs } from '@muster/core/runtime/backoff';
import { StoreUntrustedError } from '@muster/core/runtime/errors';
import { linkSignals } from '@muster/core/runtime/signals';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import { encodeLeader, parseLeader } from '../records/codec.ts';
import { grantLeaderLease, recordLostTerm } from './leader-lease.ts';
import { EtcdLeadership } from './leadership.ts';
import { newNonce } from '../store/nonce.ts';
import { sleepUntilAborted } from '../store/sleep.ts';
import { singleKeyRange, put, get, getKey, readKey } from '../store/store.ts';
import type { Store, StoredKey } from '../store/store.ts';
import type { StoreContext } from '../view/store-context.ts';
import { recordOrNull } from '../records/kind.ts';

export interface LeaderCandidate {
  readonly machine: string;
  readonly apiUrl: string | null;
  /** The TTL of the leader's lease. The default is 3, and etcd's minimum is about 2. */
  readonly ttlSeconds?: number;
  /** The TTL after a lost term, and for `Leadership.useLease`. Without it, the lease stays as it is. */
  readonly extendedTtlSeconds?: number;
}

interface CampaignOptions extends StoreContext {
  readonly candidate: LeaderCandidate;
  /** Aborts when the registry is closed. This ends campaigns and leadership. */
  readonly closing: AbortSignal;
}

const defaultTtlSeconds = 3;
const maxRetryMs = 2000;
/** A candidate also polls the `leader` key this often, in case its watch misses the removal. */
const pollMs = 30_000;
const untrustedRetryMs = 5000;

/**
 * Elects the leader: the candidate that creates the `leader` key wins. Waiting candidates write
 * nothing, except that they have lost a term.
 */
export class LeaderElector implements LeaderCampaign {
  readonly #options: CampaignOptions;
  /** The lease of this candidate's previous attempt or leadership, which has ended. */
  #formerLease: string | null = null;
  /** Identifies the previous leadership after it has moved to another lease. */
  #formerFence = 0;
  /** The monotonic time in ms at which the previous leadership was lost, until that is stored. */
  #lostAt: number | null = null;

  constructor(options: CampaignOptions) {
    this.#options = options;
  }

  async lead(stop: AbortSignal): Promise<Leadership | null> {
    const { signal, unlink } = linkSignals([stop, this.#options.closing]);
    return this.#campaign(signal).finally(unlink);
  }

  async #campaign(signal: AbortSignal): Promise<Leadership | null> {
    const { clock, log } = this.#options;
    let failures = 0;
    while (!signal.aborted) {
      try {
        const leadership = await this.#attempt(signal);
        failures = 0;
        if (leadership !== null) return leadership;
      } catch (error) {
        failures += 1;
        if (failures === 1)
          log.warn({ err: error }, 'cannot campaign for leadership, will try again');
        const isUntrusted = error instanceof StoreUntrustedError;
        const pauseMs = isUntrusted ? untrustedRetryMs : backoffMs(failures, 100, maxRetryMs);
        await clock.sleep(pauseMs, signal);
      }
    }
    return null;
  }

  /** Tries once to become leader. Returns null if the caller has to try again. */
  async #attempt(signal: AbortSignal): Promise<Leadership | null> {
    const { store, keys, identity, candidate } = this.#options;
    await identity.verify();
    if (this.#lostAt !== null) {
      const term = { machine: candidate.machine, fence: this.#formerFence, lostAt: this.#lostAt };
      await recordLostTerm(this.#options, term);
      this.#lostAt = null;
    }
    const success = [getKey(keys.leader), get(keys.range('lostTerm'), { limit: 1 })];
    const { gets, revision } = await store.txn({ success });
    const present = gets[0]?.keys[0];
    if (present !== undefined) {
      // The key may be on a lease that this candidate has given up but an etcd election extended.
      const { lease, createRevision } = present;
      const isOwn = lease === this.#formerLease || createRevision === this.#formerFence;
      if (isOwn && lease !== null) await store.revokeLease(lease);
      else await this.#waitWhileLed(present, revision, signal);
      return null;
    }
    if (signal.aborted) return null;
    return this.#tryToWin(gets[1]?.keys[0] !== undefined);
  }

  async #tryToWin(isAfterLostTerm: boolean): Promise<Leadership | null> {
    const { store, keys, identity, clock, log, candidate } = this.#options;
    const { ttlSeconds = defaultTtlSeconds, extendedTtlSeconds = 0 } = candidate;
    const ttls = { ttlSeconds, extendedTtlSeconds };
    const isExtended = isAfterLostTerm && extendedTtlSeconds > ttlSeconds;
    const granted = await grantLeaderLease(this.#options, ttls, isExtended);
    const nonce = newNonce();
    const record = { ...candidate, at: clock.now() };
    const value = encodeLeader(record, nonce);
    const lease = granted.id;
    this.#formerLease = lease;
    const taken = await store.txn({
      compare: [identity.fence(), { target: 'create', key: keys.leader, equals: 0 }],
      success: [put(keys.leader, value, lease)],
      failure: [getKey(keys.leader)],
    });
    const stored = taken.gets[0]?.keys[0];
    // An attempt whose response was lost may have been applied.
    const isOurs = taken.succeeded || stored?.value.includes(nonce) === true;
    if (!isOurs) {
      await store.revokeLease(lease);
      return null;
    }
    const fence = stored?.createRevision ?? taken.revision;
    this.#formerFence = fence;
    log.info({ fence }, 'won leadership');
    const leadership = new EtcdLeadership({
      ...this.#options,
      fence,
      lease: granted,
      record,
      ttls,
      onLost: () => (this.#lostAt = clock.monotonic()),
    });
    leadership.start();
    return leadership;
  }

  /** Resolves when the `leader` key was removed, or when it is time to read it again. */
  async #waitWhileLed(present: StoredKey, revision: number, signal: AbortSignal): Promise<void> {
    const { store, keys, clock, log } = this.#options;
    const parsed = parseLeader(present);
    const leader = parsed.type === 'parsed' ? parsed.record.machine : parsed.problem;
    log.debug({ leader }, 'another machine leads');
    const gone = new AbortController();
    const wake = (): void => gone.abort();
    const watch = store.watch([{ range: singleKeyRange(keys.leader), from: revision + 1 }], {
      opened: () => undefined,
      events: (_, events) => {
        if (events.some(({ type }) => type === 'delete')) wake();
      },
      // If the watch fails, the next attempt finds out whether etcd is reachable.
      failed: wake,
    });
    await sleepUntilAborted(clock, pollMs, [signal, gone.signal]);
    watch.close();
  }
}

/** Returns the current leader, or null if there is none or its record does not parse. */
export async function readLeader(store: Store, keys: EtcdKeyBuilder): Promise<Leader | null> {
  const stored = await readKey(store, keys.leader);
  return recordOrNull(stored && parseLeader(stored));
}
