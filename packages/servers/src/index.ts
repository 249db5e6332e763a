export { deleteOrArchiveBackups } from './backups/backup-files.ts';
export { createMembershipComponent } from './create-member.ts';
export type { MembershipComponent } from './create-member.ts';
export { createServerHealth } from './create-server-health.ts';
export type { ServerHealthComponent } from './create-server-health.ts';
export { startDevEtcd } from './dev-etcd/dev-etcd.ts';
export type { DevEtcd } from './dev-etcd/dev-etcd.ts';
export { etcdProgram } from './dev-etcd/etcd-child.ts';
export type { ServerStatusCache } from './health/server-status-cache.ts';
export { requestEtcdAdmission } from './members/etcd-admission.ts';
export { readEtcdOptions } from './members/etcd-options.ts';
export {
  installedEtcdVersion,
  minorVersionOf,
  testedEtcdMinor,
  untestedEtcdWarning,
} from './members/etcd-version.ts';
export { etcdService, LocalEtcd, renameToOld } from './members/local-etcd.ts';
export type { EtcdMemberConfig } from './members/local-etcd.ts';
export { foreignUnitsError, staleServerDataMessage } from './members/machine-hooks.ts';
export {
  checkCertificateExpiry,
  ensureMachineKey,
  saveCertificates,
} from './members/own-certificates.ts';
export { etcdEndpointAddresses, findEtcdMember, maxVoters } from './members/plan-members.ts';
export { findAuthority } from './members/renew-certificates.ts';
export { addServerToRoster } from './members/add-server.ts';
export { trustRestoredEtcd } from './notices/accept-restored-store.ts';
export { MachineAcceptance } from './notices/machine-acceptance.ts';
export {
  fetchEtcdReport,
  fetchEtcdReports,
  maxConcurrentCalls,
  sendRestoreNotice,
} from './notices/ask-machines.ts';
export { lastKnownAddresses, MachineAddressFile } from './notices/known-machines.ts';
export { stepDownMarkerFile, steppedDownMessage } from './notices/notice-files.ts';
export { oldCaNoticeFile } from './notices/old-ca-notices.ts';
export type { RestoreNoticeWithCertificate } from './notices/old-ca-notices.ts';
export { LastStoreContactFile } from './notices/poll-for-restore.ts';
export { createRestoreNotice } from './notices/server-rounds.ts';
export { signRestoreNotice } from './notices/signed-notice.ts';
export { etcdLivenessWindowMs } from './notices/store-watch.ts';
export { RevocationFile } from './notices/revocation-file.ts';
export type { VerifiedEtcdReport } from './notices/ask-machines.ts';
