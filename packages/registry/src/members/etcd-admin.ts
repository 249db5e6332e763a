import { EtcdStore } from '../etcd/etcd-store.ts';
import type { EtcdStoreOptions } from '../etcd/etcd-store.ts';
import { EtcdMaintenance } from './etcd-maintenance.ts';
import { EtcdUsers } from './etcd-users.ts';
import { MemberStatusPoller } from './member-survey.ts';
import { RestoreNoticeReader } from './notice-records.ts';
import { MemberDataReader } from './member-data.ts';
import { EtcdMembershipClient } from './raft-members.ts';
import { RosterStore } from './roster.ts';
import { MaintenanceTurnStore } from './turn-store.ts';
import type { Revision } from '@muster/core/model/unit';
import { createKeyBuilder } from '../records/keys.ts';
import type { Store } from '../store/store.ts';
import { newestKeyGetOp } from '../view/watch-lag.ts';

/** A connection to etcd, with all that is needed to add and remove machines. */
export type EtcdAdmin = ReturnType<typeof openEtcdAdmin>;

/** Creates the clients without connecting yet. The caller has to close `store`. */
export function openEtcdAdmin(options: EtcdStoreOptions & { readonly prefix: string }) {
  const { prefix } = options;
  const store = new EtcdStore(options);
  const maintenance = new EtcdMaintenance(store);
  return {
    store,
    roster: new RosterStore(store, prefix),
    members: new EtcdMembershipClient(store),
    maintenance,
    survey: new MemberStatusPoller(store, prefix, maintenance),
    notices: new RestoreNoticeReader(store, prefix),
    turns: new MaintenanceTurnStore(store, prefix),
    users: new EtcdUsers(store, prefix),
    importantRecordsVersion: () => readImportantRecordsVersion(store, prefix),
    /** Opens a reader for the data of the member with this client URL. */
    dataAt: (endpoint: string) => new MemberDataReader(store.connectTo(endpoint), endpoint, prefix),
  };
}

/** The records whose loss in a restore does harm, because the cluster cannot derive them again. */
const kinds = ['unit', 'project', 'limits', 'runs', 'credential', 'holder', 'home'] as const;

/**
 * Returns a text that changes with each write or removal of an important record or a join token,
 * and the revision at which it was read.
 * @throws {StoreUnavailableError}
 */
async function readImportantRecordsVersion(
  store: Store,
  prefix: string,
): Promise<{ readonly version: string; readonly revision: Revision }> {
  const keys = createKeyBuilder(prefix);
  const ranges = [...kinds.map((kind) => keys.range(kind)), keys.tokens];
  const { gets, revision } = await store.txn({ success: ranges.map(newestKeyGetOp) });
  const parts = gets.map(({ count, keys: [newest] }) => `${count}:${newest?.modRevision ?? 0}`);
  return { version: parts.join(), revision };
}
