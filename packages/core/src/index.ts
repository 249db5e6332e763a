export { backoffMs } from './runtime/backoff.ts';
export {
  ConflictError,
  CredentialNotSetError,
  DuplicateMachineError,
  HostUnitError,
  InvalidInputError,
  messageOf,
  MusterError,
  NotFoundError,
  StoreFullError,
  StoreUnavailableError,
  StoreUntrustedError,
  SystemdRefusedError,
  SystemdUnavailableError,
  TextEncodingError,
  UnitFileSyntaxError,
} from './runtime/errors.ts';
export { departures, pendingCodes, restartOrders, verdicts } from './interfaces/explainer.ts';
export type {
  Explainer,
  Explanation,
  MachineVerdict,
  PendingUnit,
  Preview,
  Refusal,
  RestartWay,
  SideEffect,
  UnitDeparture,
} from './interfaces/explainer.ts';
export { exitCodes, exitText, failureText, readExit } from './model/exit-status.ts';
export type { ProcessExit } from './model/exit-status.ts';
export { HistoryCompactedError } from './interfaces/history.ts';
export type {
  AuditEntry,
  ChangeBatch,
  History,
  HistoryQuery,
  HistoryReader,
  RecordChange,
} from './interfaces/history.ts';
export type {
  AssignmentStore,
  CachedAssignments,
  CheckpointStore,
  CheckTally,
  LeaseRecord,
  LeaseStore,
  RunNote,
  StoreIdentityRecord,
  StoreIdentityStore,
  StoreLogRecord,
  UnitCheckpoint,
} from './interfaces/local-state.ts';
export { groupBy } from './runtime/group-by.ts';
export { parseRecord } from './text/json-fields.ts';
export type { Fields, Parsed } from './text/json-fields.ts';
export { Listeners } from './runtime/listeners.ts';
export { forEachLimited, Mutex } from './runtime/concurrency.ts';
export { abortable, linkSignals, untilAborted } from './runtime/signals.ts';
export { realTimer, withTimeout } from './runtime/timeout.ts';
export { warnOnce } from './runtime/log.ts';
export type {
  InitRequest,
  JoinRequest,
  LeaveRequest,
  SetupMessage,
  SetupRequest,
} from './interfaces/setup.ts';
export type { LeaseAge, MachineLeases } from './interfaces/machine-leases.ts';
export { desiredStates } from './model/unit.ts';
export { packings } from './model/cluster.ts';
export { getsNoFile, isHolder, roles } from './model/assignment.ts';
export type { Assignment, Placement, PlacementFailures, Role } from './model/assignment.ts';
export type { Brake, CorruptRecord, Leader, Packing, Policy } from './model/cluster.ts';
export { machineNames } from './model/machine-names.ts';
export { sampleKeptMs, useBetween } from './model/use.ts';
export type { CopyUse, UnitCounters, UseSample } from './model/use.ts';
export { recordVersion } from './model/machine.ts';
export { drainStates, loopRemedy, rebootStates, takesNoUnits } from './model/maintenance.ts';
export type { DrainTask, MachineTask, Maintenance, RebootTask } from './model/maintenance.ts';
export type {
  Capacity,
  ClockSkew,
  Loss,
  Machine,
  MachineSettings,
  Metadata,
} from './model/machine.ts';
export type { DesiredState, MachineCounts, Origin, Revision, Unit } from './model/unit.ts';
export { checkStatuses, readCheckState, readCrash } from './model/check-state.ts';
export type { CheckFault, CheckState, Crash } from './model/check-state.ts';
export { changeFailureCodes } from './model/change.ts';
export type {
  Change,
  ChangeContent,
  ChangeFailure,
  ChangeWrite,
  RollingRequest,
} from './model/change.ts';
export {
  changeOf,
  failureAmong,
  failureOfFile,
  holdingFailure,
  isInOpenChange,
  lastGoodFile,
} from './status/failed-change.ts';
export { nextAfterStop } from './status/after-stop.ts';
export { failureOfNewFile, fileWithoutCopy, goodFileOf, heldFile } from './status/held-file.ts';
export type { Probe } from './model/probe.ts';
export { lacksCheck } from './options/health-check.ts';
export type { Check } from './options/health-check.ts';
export { drainingSubState, waitsForRestart } from './model/unit-state.ts';
export type { ProblemDetails, UnitState } from './model/unit-state.ts';
export type { AgentRegistry, AgentSnapshot, StateReport } from './interfaces/agent-registry.ts';
export type {
  ByUnitAndMachine,
  ChangedRecords,
  ClusterSnapshot,
  ClusterView,
} from './interfaces/cluster-view.ts';
export type {
  AddressChange,
  Campaign,
  CommitResult,
  Leadership,
  PlacementChange,
  RolloutStep,
  TaskChange,
  StoreConnectivity,
} from './interfaces/leadership.ts';
export type { Clock, Unsubscribe } from './runtime/clock.ts';
export type { Log } from './runtime/log.ts';
export type {
  HomeWrite,
  LossWrite,
  UnitDetail,
  UnitRegistry,
  UnitWrite,
  UnitWriteResult,
} from './interfaces/unit-registry.ts';
export type { Prober, ProbeRequest, ProbeResult } from './interfaces/prober.ts';
export { RunRefusedError } from './interfaces/runs.ts';
export type {
  RunHandle,
  Runner,
  RunOutput,
  RunRequest,
  RunResult,
  WindowSize,
} from './interfaces/runs.ts';
export type {
  FileWrite,
  JobEnd,
  LoadedUnit,
  RunTimes,
  Systemd,
  UnitDetails,
  UnitRun,
} from './interfaces/systemd.ts';
export type { CallObserver, CallResult, PassEnd } from './runtime/call-observer.ts';
export { ReconcileLoop } from './runtime/reconcile-loop.ts';
export {
  companionNames,
  companionWarnings,
  isTrigger,
  onceMisuses,
  triggeredUnit,
} from './options/companions.ts';
export type { KnownUnit } from './options/companions.ts';
export { checkUnitFile } from './lint/check-unit-file.ts';
export { refusedManualJobs } from './unit-file/manual-jobs.ts';
export { firstFewSentences, some } from './text/first-few.ts';
export { groupReasons, groupText, summarizeRefusals } from './text/group-reasons.ts';
export { compileGlob, escapeGlob, globMatches } from './text/glob.ts';
export type { Glob } from './text/glob.ts';
export type { Inspector, JournalQuery, UnitUse } from './interfaces/inspector.ts';
export { aliasTargets, yamlExcess } from './text/yaml-limits.ts';
export { maxUnitsAtOnce, OptionTotal } from './unit-file/size-limits.ts';
export { readSystemdFindings } from './unit-file/systemd-findings.ts';
export type { SystemdFinding } from './unit-file/systemd-findings.ts';
export { readInstallSection } from './unit-file/install-section.ts';
export type { InstallLink, MachineNames } from './unit-file/install-section.ts';
export {
  meetsMetadataTest,
  metadataMismatch,
  metadataValue,
} from './options/metadata-expression.ts';
export { closestWord, closestWithin } from './text/suggestions.ts';
export { earlier, isHeld, leaseDeadlines } from './model/lease-term.ts';
export type { LeaseDeadlines, LeaseTerm } from './model/lease-term.ts';
export {
  formatBytes,
  parseByteAmount,
  parseCpuNumbers,
  parseMilliCpus,
} from './text/quantities.ts';
export type { Amount } from './text/quantities.ts';
export type { Preferences, Spread } from './options/preferences.ts';
export { amountOn, allocatableOf, capacityOf } from './options/capacity.ts';
export type { Amounts } from './options/capacity.ts';
export { describePort, portsConflict } from './options/ports.ts';
export type { PortClaim } from './options/ports.ts';
export { resourceKinds } from './options/resources.ts';
export type { Need, ResourceKind, Resources } from './options/resources.ts';
export { defaultAvailability, unitsThatMayBeDown } from './options/availability.ts';
export { isPeer, readPeer } from './options/machine-of.ts';
export { maxMoves, moveOrders, movesUnderWay, rebalanceEnds } from './model/move.ts';
export type {
  MoveAsker,
  MoveOrder,
  PlannedMove,
  Rebalance,
  RebalancePlan,
  RequestedMove,
  RequestedMoves,
  StartedMove,
} from './model/move.ts';
export { misspeltOptions, parseRequirements, unknownFleetOptions } from './options/requirements.ts';
export type { Requirements } from './options/requirements.ts';
export { rescheduleDelayMs } from './options/reschedule.ts';
export type { Reschedule } from './options/reschedule.ts';
export { endsWhenDone, mayEnd } from './options/service-type.ts';
export { reservedNameProblem } from './unit-file/reserved-names.ts';
export { changedOptions, needsRestart, runtimeHash } from './unit-file/compare.ts';
export { decodeLeniently, decodeText } from './text/decode-text.ts';
export { formatTimeSpan, parseTimeSpan } from './text/time-span.ts';
export {
  countOnMachines,
  countRestart,
  countersFor,
  hasCountersOf,
  keptRerun,
} from './model/restart-counters.ts';
export { waitsForTurn } from './model/rolling.ts';
export type { UnitCounts } from './model/restart-counters.ts';
export {
  hashUnitFile,
  lastOption,
  locateOptions,
  optionValues,
  parseIfValid,
  parseUnitFile,
  serializeUnitFile,
} from './unit-file/parser.ts';
export type { UnitFile, UnitOption } from './unit-file/parser.ts';
export {
  checkUnitName,
  expandSpecifiers,
  isUnitType,
  parseUnitName,
  templateOf,
  unitTypes,
  withDefaultSuffix,
} from './unit-file/unit-name.ts';
export { accessRoles, generationOf, isMachineRole, isRevoked, serialOf } from './model/access.ts';
export type {
  AccessRole,
  Authorities,
  Authority,
  Holder,
  MachineRole,
  Token,
} from './model/access.ts';
export type { AccessRegistry, HolderView } from './interfaces/access.ts';
export { maxProjectUnits, projectNamePattern, removals } from './model/project.ts';
export type {
  Handover,
  HandoverStep,
  Project,
  ProjectRevision,
  ProjectUnit,
  Removal,
  RevisionContent,
  WantedUnit,
} from './model/project.ts';
export type { ProjectRegistry, RevisionSwitch } from './interfaces/projects.ts';
export {
  dueUnits,
  isDropped,
  isRolledOut,
  ownerPhrase,
  wantedRevision,
} from './projects/due-units.ts';
export type { DueUnit, DueUnits } from './projects/due-units.ts';
export { earlyEnds } from './projects/early-ends.ts';
export {
  excessPhrase,
  groupNameOf,
  groupSizes,
  splitStep,
  stepBudget,
} from './projects/handovers.ts';
export { rolloutScope } from './projects/rollout-scope.ts';
export type { RolloutScope } from './projects/rollout-scope.ts';
export {
  assignedProgress,
  presentProgress,
  removalProgress,
  unitProgress,
} from './projects/unit-progress.ts';
export { stronglyConnectedComponents } from './runtime/strongly-connected.ts';
export { heirsOf, inheritedHomes, predecessorsOf } from './projects/heirs.ts';
export { heldUnits } from './projects/rollout-order.ts';
export { factsOf, forgetFacts, storedFacts } from './unit-facts/unit-facts.ts';
export { causeCodes, causesOf, compactionRemedy } from './status/causes.ts';
export { explainedFailure } from './status/explained-failure.ts';
export { maxNotifyAfterMs, notifyFormats } from './model/notify.ts';
export type { CauseChange, Notified, NotifySettings, OpenCause } from './model/notify.ts';
export type { NotifyRegistry } from './interfaces/notify-registry.ts';
export { runContentOf } from './unit-facts/run-content.ts';
export type { UnitFacts } from './unit-facts/unit-facts.ts';
export { printable } from './text/printable.ts';
export { conditionNotMet } from './interfaces/systemd.ts';
export { activityOf, isActive, isDown } from './status/activity.ts';
export type { SystemdState } from './status/activity.ts';
export {
  conditionOf,
  conditions,
  isServing,
  isWrong,
  outcomeOf,
  refusalOf,
} from './status/condition.ts';
export { changeFailurePhrase, heldBackNote, rollbackPhrase } from './status/change-causes.ts';
export type { Condition, Outcome } from './status/condition.ts';
export {
  checkNote,
  crashNote,
  failedChangePhrase,
  failureOf,
  failurePhrase,
  failureStatus,
  flapsPhrase,
} from './status/failure-phrases.ts';
export {
  anyOtherVersion,
  updateGroupKey,
  defaultUpdateSettings,
  rebootNeeds,
} from './model/update.ts';
export type { EtcdMember, MachineSystem, UpdateGroup } from './model/update.ts';
export type { EtcdMembers } from './interfaces/etcd-members.ts';
export { knowsFeature, olderMachines } from './model/older-machines.ts';
export type { Feature } from './model/older-machines.ts';
export { rebootFacts, updateGroupOf } from './updates/reboot-facts.ts';
export { parseWindow } from './updates/window.ts';
export { windowState } from './updates/window-state.ts';
export { owedRuns } from './projects/owed-runs.ts';
export type { Containers, QuadletSource } from './interfaces/containers.ts';
export {
  quadletFileName,
  quadletTypeOf,
  quadletUnitName,
  quadletUnitTypes,
  unsupportedQuadlet,
} from './quadlet/file-names.ts';
export {
  generatorInput,
  generatorPaths,
  generatorRefusal,
  withServiceNames,
} from './quadlet/generator.ts';
export { noQuadlet, podmanMismatch } from './quadlet/podman-version.ts';
export { neededImages } from './quadlet/images.ts';
export type { NeededImage } from './quadlet/images.ts';
export {
  embeddedOptions,
  embeddedPrefix,
  joinedUnits,
  mayBeQuadlet,
  placeholderOption,
  quadletTypeIn,
  splitFiles,
  unquote,
} from './quadlet/stored-text.ts';
export type { Address, ReachablePort } from './model/address.ts';
export { failedRunPhrase, isJobDone, runOutcomes, runStages } from './model/run.ts';
export type { Run, RunMark, Runs, RunStage } from './model/run.ts';
export { hasRunFailed, maxTimerSkewMs, sameTimer } from './model/timer.ts';
export type { TimerHistory, TimerRecord, TimerRun, TimerState, TimerWrite } from './model/timer.ts';
export type { TimerReading, Timers } from './interfaces/timers.ts';
export { timerHistory } from './status/timer-history.ts';
export type { Home, HomeContent } from './model/home.ts';
export {
  credentialNameProblem,
  maxCredentialBytes,
  restartRevisionFor,
} from './model/credential.ts';
export type { Credential } from './model/credential.ts';
export type {
  CredentialRegistry,
  CredentialWrite,
  WatchedRecords,
  WatchedSnapshot,
} from './interfaces/discovery.ts';
export { networkNames, reachablePorts } from './options/network-name.ts';
export { nameTable } from './names/name-table.ts';
export { hostsLines } from './names/hosts-lines.ts';
export {
  loadedCredentials,
  mayNameCredentials,
  namedCredentials,
} from './unit-file/named-credentials.ts';
export type { NamedCredential } from './unit-file/named-credentials.ts';
export type { UnitLinter } from './interfaces/unit-linter.ts';
export { readableSnapshot, untilSnapshot } from './interfaces/until-snapshot.ts';
export { version } from './runtime/version.ts';
