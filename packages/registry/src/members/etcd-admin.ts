import { EtcdStore } from '../etcd/etcd-store.ts';
import type { EtcdStoreOptions } from '../etcd/etcd-store.ts';
import { EtcdMaintenance } from './etcd-maintenance.ts';
import { EtcdUsers } from './etcd-users.ts';
import { readImportantRecordsVersion } from './important-records.ts';
import { MemberStatusPoller } from './member-survey.ts';
import { RestoreNoticeReader } from './notice-records.ts';
import { MemberDataReader } from './member-data.ts';
import { EtcdMembershipClient } from './raft-members.ts';
import { RosterStore } from './roster.ts';
import { MaintenanceTurnStore } from './turn-store.ts';

/** A connection to etcd, with all that is needed to add and remove machines. */
export type EtcdAdmin = ReturnType<typeof openEtcdAdmin>;

/** Creates the clients without connecting yet. The caller has to close `store`. */
export function openEtcdAdmin(options: EtcdStoreOptions & { readonly prefix: string }) {
  const { prefix } = options;
  const store = new EtcdStore(options);
  return {
    store,
    roster: new RosterStore(store, prefix),
    members: new EtcdMembershipClient(store),
    maintenance: new EtcdMaintenance(store),
    survey: new MemberStatusPoller(store, prefix),
    notices: new RestoreNoticeReader(store, prefix),
    turns: new MaintenanceTurnStore(store, prefix),
    users: new EtcdUsers(store, prefix),
    importantRecordsVersion: () => readImportantRecordsVersion(store, prefix),
    /** Opens a reader for the data of the member with this client URL. */
    dataAt: (endpoint: string) => new MemberDataReader(store.connectTo(endpoint), endpoint, prefix),
  };
}
