/* `@muster/core/recovery` has everything about the health of servers, and about restores. */

export { unitAppliedAt, unitsInBackup } from './acceptance/backup-contents.ts';
export type { BackupContents } from './acceptance/backup-contents.ts';
export { undosPendingInHold, revisionRequestedAt } from './acceptance/pending-undos.ts';
export {
  restoreAcceptanceOutcomes,
  wasStoppedDuringHold,
  lastLaunchedKeptCopy,
  previewRestoreAcceptance,
  startsAfterAcceptance,
} from './acceptance/preview.ts';
export type { KeptUnitRelocation } from './acceptance/preview.ts';
export type {
  TrustRestoredEtcdRequest,
  RecoverRequest,
  RestoreRequest,
  SetAddressRequest,
} from './interfaces/setup.ts';
export type { PinNote, MachineNotes, RevisionNote } from './model/machine-notes.ts';
export type { KeptUnitInfo } from './model/unit-state.ts';
export { keptUnitFileExcerpt } from './recovery/kept.ts';
export type {
  KeptCopy,
  KeptUnitFile,
  KeptUnitFileStore,
  KeptCopyRelease,
  KeptReleaseWrite,
} from './recovery/kept.ts';
export { isUndoneByRestore, readMachineNotes } from './recovery/machine-notes.ts';
export { isSameRestore, evaluateRestoreNotice, restoreNoticeOutcomes } from './recovery/notice.ts';
export type {
  NoticeReceiverState,
  EtcdLogPosition,
  RestoreNotice,
  RestoreNoticeOutcome,
  RestoreIdentity,
  Revocation,
  SignedRestoreNotice,
  LocalEtcdReport,
  EtcdAvailability,
} from './recovery/notice.ts';
export {
  describeRevocations,
  restoreHoldStates,
  isOwnHistory,
  isRestorePending,
  keptCopyNote,
  RestoreHeldError,
} from './recovery/restore.ts';
export type {
  RestoreHoldState,
  MachineInBackup,
  Restore,
  RestoredRevocations,
} from './recovery/restore.ts';
export {
  diskBytesForBackup,
  isCertificateExpiring,
  isDatabaseFull,
  isDiskLow,
  unrestoredMachineReasons,
  serverInMaintenance,
} from './recovery/server-health.ts';
export type {
  BackupHealth,
  DueEtcdMaintenance,
  EtcdMemberHealth,
  ExtraServerHealth,
  ServerHealth,
  EtcdMaintenanceLock,
  UnrestoredMachine,
} from './recovery/server-health.ts';
export {
  quorumStatusOf,
  isLocalEtcdStopped,
  isMemberDownOrCutOff,
  forgottenServerProblem,
  lacksMajority,
  lostAddressRemedy,
  noMajorityEffects,
  noMajorityRemedy,
  noMajoritySteps,
  serverBusyReasons,
  tolerableVoterFailures,
  stoppedMemberRemedy,
  describeQuorum,
} from './recovery/servers.ts';
export type {
  SurveyedEtcdMember,
  SurveyedServer,
  ServerSurvey,
  QuorumStatus,
} from './recovery/servers.ts';
export {
  isKeptCopyReleased,
  keptCopies,
  keptCopiesOf,
  keptCopyDifference,
  keptCopyBlocksDestroy,
} from './status/kept-copies.ts';
export {
  evaluateMaintenanceTurn,
  findLeaseBoundUnit,
  etcdPauseWarning,
  planEtcdMaintenance,
} from './status/maintenance-turn.ts';
export type { EtcdMaintenanceInput, EtcdMaintenanceDecision } from './status/maintenance-turn.ts';
export {
  jobsWithForgottenRun,
  keptCredentials,
  newerPinNotes,
  noteAgainstPin,
} from './status/noted-records.ts';
export {
  adviceForKeptCredential,
  unrestoredMachineAddresses,
  twoClustersRemedy,
} from './status/restore-problems.ts';
export { rebootsAsPlanned } from './status/server-problems.ts';
export {
  assertBackupStorageVariables,
  formatResticEnv,
  parseResticEnv,
  resticLocationOf,
  withoutUrlSecrets,
} from './data/restic-env.ts';
export type { ResticVariables } from './data/restic-env.ts';
export {
  backupPauseOf,
  backupSecretAuthor,
  isGeneratedBackupSecret,
  projectBackupVariables,
} from './data/backup-secret.ts';
export { clusterBackupIntervalMs } from './model/backup-storage.ts';
export type { BackupStorage } from './model/backup-storage.ts';
