/* `@muster/core/recovery` has everything about the health of servers, and about restores. */

export { heldUndos, orderedAt } from './acceptance/pending-undos.ts';
export {
  acceptanceOutcomes,
  isVetoed,
  lastLaunched,
  previewAcceptance,
  startsUnit,
} from './acceptance/preview.ts';
export type { AcceptancePreview, AcceptedCopy, Relocation } from './acceptance/preview.ts';
export type {
  AcceptStoreRequest,
  RecoverRequest,
  RestoreRequest,
  SetAddressRequest,
} from './interfaces/setup.ts';
export type { Kept } from './model/unit-state.ts';
export { keptExcerpt } from './recovery/kept.ts';
export type { KeptCopy, KeptFile, KeptFileStore, Release, ReleaseWrite } from './recovery/kept.ts';
export { isSameStore, judgeNotice, noticeOutcomes } from './recovery/notice.ts';
export type {
  Follower,
  MemberData,
  Notice,
  NoticeOutcome,
  RestoreMark,
  SignedNotice,
  StoreReport,
  StoreState,
} from './recovery/notice.ts';
export { holdStates, isHeld, keptNote, RestoreHeldError } from './recovery/restore.ts';
export type { HoldState, KnownMachine, Restore } from './recovery/restore.ts';
export {
  isCertificateExpiring,
  isDatabaseFull,
  isDiskLow,
  strayReasons,
  turnHolder,
} from './recovery/server-health.ts';
export type {
  BackupHealth,
  DueMaintenance,
  MemberHealth,
  ReportedHealth,
  ServerHealth,
  ServerTurn,
  Stray,
} from './recovery/server-health.ts';
export {
  countVotes,
  hasStoppedMember,
  isMemberDown,
  lacksMajority,
  lostAddressRemedy,
  noMajorityRemedy,
  serverOccupations,
  spareVotes,
  stoppedMemberRemedy,
  votesPhrase,
} from './recovery/servers.ts';
export type { SeenMember, SeenServer, ServerSurvey, Votes } from './recovery/servers.ts';
export {
  isReleased,
  keptCopies,
  keptCopiesOf,
  keptDifference,
  outlivesOrder,
} from './status/kept-copies.ts';
export { judgeTurn, leaseBoundUnit, pauseRisk, planTurn } from './status/maintenance-turn.ts';
export type { TurnFacts, TurnPlan } from './status/maintenance-turn.ts';
export { strayAddresses, twoClustersRemedy } from './status/restore-causes.ts';
export { rebootsAsPlanned } from './status/server-causes.ts';
