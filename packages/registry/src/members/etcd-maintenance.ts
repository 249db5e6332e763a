import type { Revision } from '@muster/core';
import { AlarmAction, AlarmType } from 'etcd3';
import type { Etcd3 } from 'etcd3';
import type { EtcdStore } from '../etcd/etcd-store.ts';

const defragmentTimeoutMs = 10 * 60_000;

/** What a member of etcd says about itself. It needs no majority for that. */
export interface MemberStatus {
  /** As `RaftMember.id`. */
  readonly id: string;
  readonly version: string;
  readonly isLearner: boolean;
  /** The id of etcd's leader. null: the member knows of none. */
  readonly leader: string | null;
  /** The size of the database file, and the part of it that holds data. */
  readonly databaseBytes: number;
  readonly usedBytes: number;
  /** The member knows of the alarm by which etcd refuses writes when a database is full. */
  readonly hasQuotaAlarm: boolean;
  readonly revision: Revision;
  /** The term and index of the last entry that it knows to be committed. */
  readonly raftTerm: number;
  readonly raftIndex: number;
}

/**
 * Makes the calls that are about one member of etcd, which is named by its client URL. They need
 * the role root.
 * @throws {StoreUnavailableError} from all methods
 */
export class EtcdMaintenance {
  readonly #store: EtcdStore;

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
    };
  }

  /** Shrinks the database file of a voter, which answers nothing meanwhile. */
  async defragment(endpoint: string): Promise<void> {
    // A connection of its own is not replaced when other calls get no answer.
    const store = this.#store.at(endpoint);
    const call = ({ maintenance }: Etcd3): Promise<unknown> =>
      maintenance.defragment({ deadline: Date.now() + defragmentTimeoutMs });
    try {
      await store.requestAt(endpoint, 'defragment', call, defragmentTimeoutMs);
    } finally {
      await store.close();
    }
  }

  /** Makes another voter etcd's leader, if this member leads. That saves an election. */
  async resign(endpoint: string, heir: string): Promise<void> {
    const { id, leader } = await this.status(endpoint);
    if (leader !== id) return;
    await this.#store.requestAt(endpoint, 'change its leader', ({ maintenance }) =>
      maintenance.moveLeader({ targetID: heir }),
    );
  }

  /** Lets etcd take writes again. An alarm for corrupt data stays. */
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
