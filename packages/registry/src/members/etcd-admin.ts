import { EtcdStore } from '../etcd/etcd-store.ts';
import type { EtcdStoreOptions } from '../etcd/etcd-store.ts';
import { EtcdMaintenance } from './etcd-maintenance.ts';
import { EtcdUsers } from './etcd-users.ts';
import { MemberSurvey } from './member-survey.ts';
import { NoticeRecords } from './notice-records.ts';
import { MemberDataReader } from './member-data.ts';
import { RaftMembers } from './raft-members.ts';
import { RosterStore } from './roster.ts';
import { ServerTurnStore } from './turn-store.ts';

/** A connection to etcd, with all that is needed to add and remove machines. */
export interface EtcdAdmin {
  readonly store: EtcdStore;
  readonly roster: RosterStore;
  readonly members: RaftMembers;
  readonly maintenance: EtcdMaintenance;
  readonly survey: MemberSurvey;
  readonly notices: NoticeRecords;
  readonly turns: ServerTurnStore;
  readonly users: EtcdUsers;
  /** Opens a reader for the data of the member with this client URL. */
  readonly dataAt: (endpoint: string) => MemberDataReader;
}

/** Creates the clients without connecting yet. The caller has to close `store`. */
export function openEtcdAdmin(options: EtcdStoreOptions & { readonly prefix: string }): EtcdAdmin {
  const store = new EtcdStore(options);
  return {
    store,
    roster: new RosterStore(store, options.prefix),
    members: new RaftMembers(store),
    maintenance: new EtcdMaintenance(store),
    survey: new MemberSurvey(store, options.prefix),
    notices: new NoticeRecords(store, options.prefix),
    turns: new ServerTurnStore(store, options.prefix),
    users: new EtcdUsers(store, options.prefix),
    dataAt: (endpoint) => new MemberDataReader(store.connectTo(endpoint), endpoint, options.prefix),
  };
}
