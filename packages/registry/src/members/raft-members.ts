import { StoreUnavailableError } from '@muster/core/runtime/errors';
import type { Etcd3 } from 'etcd3';
import type { EtcdStore } from '../etcd/etcd-store.ts';

/** A member of etcd. */
export interface RaftMember {
  readonly id: string;
  /** The machine-id of the member's server. Absent if the member has never started. */
  readonly name?: string;
  readonly peerUrl: string;
  /** Null if the member was added, but has never started. */
  readonly clientUrl: string | null;
  /** A learner has a copy of the data, but no vote. */
  readonly isLearner: boolean;
}

/**
 * Lists and changes the members of etcd. etcd refuses a change for 5 s after the one before, and a
 * promotion until the learner has caught up.
 * @throws {StoreUnavailableError} from all methods but `answers`, also for these refusals
 */
export class EtcdMembershipClient {
  readonly #store: EtcdStore;

  constructor(store: EtcdStore) {
    this.#store = store;
  }

  async list(): Promise<readonly RaftMember[]> {
    const { members } = await this.#store.request('list its members', ({ cluster }) =>
      cluster.memberList({ linearizable: true }),
    );
    return members.map(({ ID, name, peerURLs, clientURLs, isLearner }) => ({
      id: ID,
      ...(name !== '' && { name }),
      peerUrl: peerURLs[0] ?? '',
      clientUrl: clientURLs[0] ?? null,
      isLearner,
    }));
  }

  /** Whether a member runs and knows etcd's leader. */
  async answers(member: RaftMember): Promise<boolean> {
    if (member.clientUrl === null) return false;
    const status = await this.#store
      .requestAt(member.clientUrl, 'report its status', (etcd) => etcd.maintenance.status())
      .catch(() => null);
    return status !== null && status.header.member_id === member.id && status.leader !== '0';
  }

  async addLearner(peerUrl: string): Promise<void> {
    await this.#store.request('add a member', ({ cluster }) =>
      cluster.memberAdd({ peerURLs: [peerUrl], isLearner: true }),
    );
  }

  async setPeerUrl(id: string, peerUrl: string): Promise<void> {
    await this.#store.request('change a member', ({ cluster }) =>
      cluster.memberUpdate({ ID: id, peerURLs: [peerUrl] }),
    );
  }

  async promote(id: string): Promise<void> {
    // Only the leader is asked: a follower would forward this without the user name, and fail.
    await this.#ask(await this.#leader(), 'promote a member', ({ cluster }) =>
      cluster.memberPromote({ ID: id }),
    );
  }

  /** Removes a member. If it is etcd's leader, another takes over first, to avoid an election. */
  async remove(id: string): Promise<void> {
    let leader = await this.#leader();
    const next = (await this.list()).find((member) => member.id !== id && !member.isLearner);
    if (leader.id === id && next !== undefined) {
      await this.#ask(leader, 'change its leader', ({ maintenance }) =>
        maintenance.moveLeader({ targetID: next.id }),
      );
      leader = next;
    }
    await this.#ask(leader, 'remove a member', ({ cluster }) => cluster.memberRemove({ ID: id }));
  }

  async #leader(): Promise<RaftMember> {
    const status = await this.#store.request('name its leader', (etcd) =>
      etcd.maintenance.status(),
    );
    const leader = (await this.list()).find(({ id }) => id === status.leader);
    if (leader === undefined) throw new StoreUnavailableError('etcd has no leader');
    return leader;
  }

  async #ask<T>(member: RaftMember, doing: string, call: (etcd: Etcd3) => Promise<T>): Promise<T> {
    if (member.clientUrl === null) {
      throw new StoreUnavailableError(`etcd at ${member.peerUrl} has not started yet`);
    }
    await using store = this.#store.at(member.clientUrl);
    return await store.request(doing, call);
  }
}
