import { isDeepStrictEqual } from 'node:util';
import type { EtcdIdentityRecord } from '@muster/core/interfaces/local-state';
import { isSameRestore, evaluateRestoreNotice } from '@muster/core/recovery/notice';
import type {
  NoticeReceiverState,
  RestoreNoticeOutcome,
  EtcdAvailability,
} from '@muster/core/recovery/notice';
import { Mutex } from '@muster/core/runtime/concurrency';
import { readMembership } from '@muster/host/config/membership';
import { writeMembership } from '@muster/host/state-files/membership-file';
import type { EtcdIdentityFile } from '@muster/host/state-files/store-identity-file';
import { lastActedOnRevision } from '@muster/registry/view/store-identity';
import type { MemberContext } from '../members/member-context.ts';
import { storeIdentityAfterRestore } from './accept-restored-store.ts';
import { restoreNoticeFile, stepDownMarkerFile, steppedDownMessage } from './notice-files.ts';
import type { VerifiedNotice } from './notice-files.ts';

interface FollowOptions extends MemberContext {
  readonly knownStore: Pick<EtcdIdentityFile, 'handOver'>;
  readonly known: () => Promise<EtcdIdentityRecord | null>;
  /** Makes this musterd use other servers of the same store. */
  readonly useServers: (servers: readonly string[]) => Promise<void>;
  /** Ends this musterd, so that the next one uses the restored store. */
  readonly restart: () => void;
  readonly onStepDown: () => void;
}

/**
 * Applies restore notices one at a time. A notice can switch this machine to the restored store,
 * stop a server that the restore has left out (it "steps down"), or update the list of servers.
 */
export class RestoreNoticeHandler {
  readonly #options: FollowOptions;
  readonly #mutex = new Mutex();
  #isLoaded = false;
  #own: VerifiedNotice | null = null;
  #steppedDownFor: VerifiedNotice | null = null;
  /** The store identity that was saved for the next musterd. Null unless a restart is pending. */
  #handedOver: EtcdIdentityRecord | null = null;

  constructor(options: FollowOptions) {
    this.#options = options;
  }

  /** The message of a server that has stepped down. Null otherwise, and until `facts` has run. */
  get refusal(): string | null {
    return this.#steppedDownFor && steppedDownMessage(this.#steppedDownFor);
  }

  /** Returns the facts that are needed to evaluate a notice, except for the store's liveness. */
  async facts(): Promise<
    Omit<NoticeReceiverState, 'store'> & { readonly notice: VerifiedNotice | null }
  > {
    const { state, membership } = this.#options;
    if (!this.#isLoaded) {
      const own = await restoreNoticeFile(state).load();
      const mark = await stepDownMarkerFile(state).load();
      // A concurrent call may have loaded the files first, and a newer notice may have come since.
      this.#own ??= own;
      this.#steppedDownFor ??= mark;
      this.#isLoaded = true;
    }
    const known = this.#handedOver ?? (await this.#options.known());
    const restore = known?.restore ?? null;
    const own = this.#own;
    const isCurrent =
      own?.cluster === known?.clusterId && isSameRestore(own?.restore ?? null, restore);
    return {
      role: membership.role,
      cluster: known?.clusterId ?? null,
      restore,
      revision: known === null ? 0 : lastActedOnRevision(known),
      notice: this.#steppedDownFor ?? (isCurrent ? own : null),
      // If the saved notice is about another store, an operator has made this machine leave that.
      left: isCurrent ? null : (own?.restore ?? null),
    };
  }

  /** Queues a notice. `store` is called only when it is processed, so its result is current. */
  take(notice: VerifiedNotice, store: () => EtcdAvailability): Promise<RestoreNoticeOutcome> {
    return this.#mutex.run(() => this.#take(notice, store));
  }

  async #take(
    notice: VerifiedNotice,
    storeState: () => EtcdAvailability,
  ): Promise<RestoreNoticeOutcome> {
    const facts = await this.facts();
    const store = storeState();
    const outcome =
      this.#handedOver === null ? evaluateRestoreNotice(notice, { ...facts, store }) : 'unsure';
    if (outcome === 'follow') await this.#follow(notice);
    else if (outcome === 'step-down') await this.#stepDown(notice);
    else if (outcome === 'update') await this.#update(notice, facts.notice, store);
    return outcome;
  }

  /** Switches to the restored store. If the process dies midway, the next notice completes that. */
  async #follow(notice: VerifiedNotice): Promise<void> {
    const { state, knownStore, known, log, restart } = this.#options;
    const { cluster: clusterId, restore, servers } = notice;
    if (restore === null) return;
    const membership = await readMembership(state);
    if (membership === null || typeof membership === 'string') {
      throw new Error(membership ?? 'this machine has left its cluster');
    }
    await writeMembership(state, { ...membership, servers });
    const identity = storeIdentityAfterRestore(await known(), { clusterId, restore });
    await knownStore.handOver(identity);
    this.#handedOver = identity;
    log.warn(
      { restore: restore.id, servers },
      'the cluster was restored: musterd restarts to follow it, and units keep running',
    );
    this.#own = notice;
    await restoreNoticeFile(state).save(notice).finally(restart);
  }

  /** Takes this server out of service. If the marker cannot be saved, a restart ends that. */
  async #stepDown(notice: VerifiedNotice): Promise<void> {
    const { state, onStepDown } = this.#options;
    const before = this.#steppedDownFor;
    this.#steppedDownFor = notice;
    await stepDownMarkerFile(state)
      .save(notice)
      .finally(() => before === null && onStepDown());
  }

  async #update(
    notice: VerifiedNotice,
    before: VerifiedNotice | null,
    store: EtcdAvailability,
  ): Promise<void> {
    const isNews = before === null || !isEquivalentNotice(notice, before);
    if (this.#steppedDownFor !== null) return isNews ? this.#stepDown(notice) : undefined;
    if (store !== 'works') await this.#options.useServers(notice.servers);
    if (!isNews) return;
    await restoreNoticeFile(this.#options.state).save(notice);
    this.#own = notice;
  }
}

/** Whether two notices differ only in when they were made. */
export function isEquivalentNotice(a: VerifiedNotice, b: VerifiedNotice): boolean {
  return isDeepStrictEqual([a.restore, a.isHeld, a.servers], [b.restore, b.isHeld, b.servers]);
}
