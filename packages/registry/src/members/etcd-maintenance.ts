import type { Revision } from '@muster/core/model/unit';
import { AlarmAction, AlarmType } from 'etcd3';
import type { Etcd3 } from 'etcd3';
import type { EtcdStore } from '../etcd/etcd-store.ts';

const defragmentTimeoutMs = 10 * 60_000;

/** The status that a member of etcd reports about itself, even without a quorum. */
export interface MemberStatus {
  /** The member's id in decimal, as in `RaftMember.id`. */
  readonly id: string;
  readonly version: string;
  readonly isLearner: boolean;
  /** The id of etcd's leader. Null if the member knows of none. */
  readonly leader: string | null;
  /** The size of the database file, and the part of it that holds data. */
  readonly databaseBytes: number;
  readonly usedBytes: number;
  /** Whether the member reports the NOSPACE alarm, during which etcd refuses writes. */
  readonly hasQuotaAlarm: boolean;
  readonly revision: Revision;
  /** The member's raft term, and the index of the last entry that it knows to be committed. */
  readonly raftTerm: number;
  readonly raftIndex: number;
  /** The index of the last entry whose effect the member's responses show. */
  readonly appliedIndex: number;
}

/**
 * Makes maintenance calls to one member of etcd, given by its client URL. They need the role root.
 * @throws {StoreUnavailableError} from all methods
 */
export class EtcdMaintenance {
  readonly #store: EtcdStore;
  readonly #pending = new Map<string, Promise<MemberStatus>>();

  constructor(store: EtcdStore) {
    this.#store = store;
  }

  async status(endpoint: string): Promise<MemberStatus> {
    const status = await this.#store.requestAt(endpoint, 'report its status', ({ maintenance }) =>
      maintenance.status(),
    );
    return {
      id: status.header.member_id,
      version: status.version,
      isLearner: status.isLearner,
      leader: status.leader === '0' ? null : status.leader,
      databaseBytes: Number(status.dbSize),
      usedBytes: Number(status.dbSizeInUse),
      hasQuotaAlarm: status.errors.some((error) => error.includes('NOSPACE')),
      revision: Number(status.header.revision),
      raftTerm: Number(status.raftTerm),
      raftIndex: Number(status.raftIndex),
      appliedIndex: Number(status.raftAppliedIndex),
    };
  }

  /** Like `status`, but joins a call that is under way. The response may thus predate this call. */
  sharedStatus(endpoint: string): Promise<MemberStatus> {
    return this.#pending.getOrInsertComputed(endpoint, () =>
      this.status(endpoint).finally(() => this.#pending.delete(endpoint)),
    );
  }

  /** Shrinks the database file of a voting member, which is unresponsive meanwhile. */
  async defragment(endpoint: string): Promise<void> {
    // This needs its own connection, as the shared one is replaced when other calls time out.
    await using store = this.#store.at(endpoint);
    const call = ({ maintenance }: Etcd3): Promise<unknown> =>
      maintenance.defragment({ deadline: Date.now() + defragmentTimeoutMs });
    await store.requestAt(endpoint, 'defragment', call, defragmentTimeoutMs);
  }

  /** If this member is etcd's leader, transfers that role to `nextLeader` without an election. */
  async resign(endpoint: string, nextLeader: string): Promise<void> {
    const { id, leader } = await this.status(endpoint);
    if (leader !== id) return;
    await this.#store.requestAt(endpoint, 'change its leader', ({ maintenance }) =>
      maintenance.moveLeader({ targetID: nextLeader }),
    );
  }

  /** Clears the NOSPACE alarm, so that etcd accepts writes again. An alarm for corruption stays. */
  async disarmQuotaAlarm(): Promise<void> {
    const { alarms } = await this.#store.request('list its alarms', ({ maintenance }) =>
      maintenance.alarm({ action: AlarmAction.Get, alarm: AlarmType.Nospace }),
    );
    for (const { memberID } of alarms) {
      await this.#store.request('disarm an alarm', ({ maintenance }) =>
        maintenance.alarm({ action: AlarmAction.Deactivate, alarm: AlarmType.Nospace, memberID }),
      );
    }
  }
}
