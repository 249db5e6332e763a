export { isStoreCurrent, onStoreCurrentChange } from './current-store.ts';
export { EtcdStore } from './etcd/etcd-store.ts';
export type { EtcdOptions } from './etcd/etcd-store.ts';
export {
  MemoryAssignmentStore,
  MemoryKeptFiles,
  MemoryIdentityStore,
  MemoryLeaseStore,
  openFakeRegistry,
} from './fake-registry.ts';
export { openEtcdAdmin } from './members/etcd-admin.ts';
export type { EtcdAdmin } from './members/etcd-admin.ts';
export type { MemberStatus } from './members/etcd-maintenance.ts';
export { parseServerHealth } from './members/roster.ts';
export type { PolledEtcdMember } from './members/member-survey.ts';
export { hostOfEndpoint } from './etcd/member-probe.ts';
export type { EtcdSnapshot, MemberDataMark, MemberDataReader } from './members/member-data.ts';
export { isPermissionDenied, eventKey, MemberUnavailableError } from './store/store.ts';
export type { RaftMember } from './members/raft-members.ts';
export type { DepartureStep, Roster, Server } from './members/roster.ts';
export { MemoryStore } from './memory/memory-store.ts';
export type { StoreMetricsObserver } from './store/observed-store.ts';
export type { MachineSelfReport, OsStatusPublisher } from './presence/presence-record.ts';
export { openRegistry, openRegistryOn } from './registry.ts';
export type { Registry } from './registry.ts';
export { lastActedOnRevision } from './view/store-identity.ts';
export { FailoverStore } from './store/failover-store.ts';
export type { MemberConnection } from './store/member-choice.ts';
export type {
  KeyEvent,
  MemberLocation,
  Store,
  Txn,
  TxnResult,
  Watch,
  WatchListener,
  WatchRange,
} from './store/store.ts';
export { markRaftLogCommitted } from './members/commit-log.ts';
export { RestoredEtcdEditor } from './members/restored-data.ts';
export type { BackupClusterInfo } from './members/restored-data.ts';
export { readEtcdUnverified } from './view/peek-at-store.ts';
export type { UnverifiedStoreRead } from './view/peek-at-store.ts';
