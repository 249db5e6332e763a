// Clock, log, errors, timeouts and the reconcile loop.
export { backoffMs } from './runtime/backoff.ts';
export type { CallObserver, CallResult, PassEnd } from './runtime/call-observer.ts';
export type { Clock, Unsubscribe } from './runtime/clock.ts';
export { forEachLimited, Mutex } from './runtime/concurrency.ts';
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
export { groupBy } from './runtime/group-by.ts';
export { Listeners } from './runtime/listeners.ts';
export { warnOnce } from './runtime/log.ts';
export type { Log } from './runtime/log.ts';
export { ReconcileLoop } from './runtime/reconcile-loop.ts';
export { abortable, linkSignals, untilAborted } from './runtime/signals.ts';
export { stronglyConnectedComponents } from './runtime/strongly-connected.ts';
export { realTimer, withTimeout } from './runtime/timeout.ts';
export { version } from './runtime/version.ts';

// Parsing and formatting of text.
export { decodeLeniently, decodeText } from './text/decode-text.ts';
export { firstFewSentences, some } from './text/first-few.ts';
export { compileGlob, escapeGlob, globMatches } from './text/glob.ts';
export type { Glob } from './text/glob.ts';
export { groupReasons, groupText, summarizeRefusals } from './text/group-reasons.ts';
export { parseRecord } from './text/json-fields.ts';
export type { Fields, Parsed } from './text/json-fields.ts';
export { printable } from './text/printable.ts';
export {
  formatBytes,
  parseByteAmount,
  parseCpuNumbers,
  parseMilliCpus,
} from './text/quantities.ts';
export type { Amount } from './text/quantities.ts';
export { closestWithin, closestWord } from './text/suggestions.ts';
export { formatTimeSpan, parseTimeSpan } from './text/time-span.ts';
export { aliasTargets, yamlExcess } from './text/yaml-limits.ts';

// The records in etcd.
export { accessRoles, generationOf, isMachineRole, isRevoked, serialOf } from './model/access.ts';
export type {
  AccessRole,
  Authorities,
  Authority,
  Holder,
  MachineRole,
  Token,
} from './model/access.ts';
export type { Address, ReachablePort } from './model/address.ts';
export { getsNoFile, isHolder, roles } from './model/assignment.ts';
export type { Assignment, Placement, PlacementFailures, Role } from './model/assignment.ts';
export { changeFailureCodes, waitsForTurn } from './model/change.ts';
export type {
  Change,
  ChangeContent,
  ChangeFailure,
  ChangeWrite,
  RollingRequest,
} from './model/change.ts';
export { checkStatuses, readCheckState, readCrash } from './model/check-state.ts';
export type { CheckFault, CheckState, Crash, Probe } from './model/check-state.ts';
export { packings } from './model/cluster.ts';
export type { Brake, CorruptRecord, Leader, Packing, Policy } from './model/cluster.ts';
export {
  credentialNameProblem,
  maxCredentialBytes,
  restartRevisionFor,
} from './model/credential.ts';
export type { Credential } from './model/credential.ts';
export { exitCodes, exitText, failureText, readExit } from './model/exit-status.ts';
export type { ProcessExit } from './model/exit-status.ts';
export { knowsFeature, olderMachines } from './model/feature-versions.ts';
export type { Feature } from './model/feature-versions.ts';
export type { Home, HomeContent } from './model/home.ts';
export { failedRunPhrase, isJobDone, runOutcomes, runStages } from './model/job-run.ts';
export type { Run, RunMark, Runs, RunStage } from './model/job-run.ts';
export { earlier, isHeld, leaseDeadlines } from './model/lease-term.ts';
export type { LeaseDeadlines, LeaseTerm } from './model/lease-term.ts';
export { recordVersion } from './model/machine.ts';
export type {
  Capacity,
  ClockSkew,
  Loss,
  Machine,
  MachineSettings,
  Metadata,
} from './model/machine.ts';
export { machineNames } from './model/machine-names.ts';
export { drainStates, loopRemedy, rebootStates, takesNoUnits } from './model/maintenance.ts';
export type { DrainTask, MachineTask, Maintenance, RebootTask } from './model/maintenance.ts';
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
export { maxNotifyAfterMs, notifyFormats } from './model/notify.ts';
export type { CauseChange, Notified, NotifySettings, OpenCause } from './model/notify.ts';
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
export {
  countersFor,
  countOnMachines,
  countRestart,
  hasCountersOf,
  keptRerun,
} from './model/restart-counters.ts';
export type { UnitCounts } from './model/restart-counters.ts';
export { hasRunFailed, maxTimerSkewMs, sameTimer } from './model/timer.ts';
export type { TimerHistory, TimerRecord, TimerRun, TimerState, TimerWrite } from './model/timer.ts';
export { desiredStates } from './model/unit.ts';
export type { DesiredState, MachineCounts, Origin, Revision, Unit } from './model/unit.ts';
export { drainingSubState, waitsForRestart } from './model/unit-state.ts';
export type { ProblemDetails, UnitState } from './model/unit-state.ts';
export {
  anyOtherVersion,
  defaultUpdateSettings,
  rebootNeeds,
  updateGroupKey,
} from './model/update.ts';
export type { EtcdMember, MachineSystem, UpdateGroup } from './model/update.ts';
export { sampleKeptMs, useBetween } from './model/usage.ts';
export type { CopyUse, UnitCounters, UseSample } from './model/usage.ts';

// What other packages implement.
export type { AccessRegistry, HolderView } from './interfaces/access.ts';
export type { AgentRegistry, AgentSnapshot, StateReport } from './interfaces/agent-registry.ts';
export { readableSnapshot, untilSnapshot } from './interfaces/cluster-view.ts';
export type {
  ByUnitAndMachine,
  ChangedRecords,
  ClusterSnapshot,
  ClusterView,
} from './interfaces/cluster-view.ts';
export type { Containers, QuadletSource } from './interfaces/containers.ts';
export type {
  CredentialRegistry,
  CredentialWrite,
  WatchedRecords,
  WatchedSnapshot,
} from './interfaces/discovery.ts';
export type { EtcdMembers } from './interfaces/etcd-members.ts';
export { RunRefusedError } from './interfaces/exec.ts';
export type {
  RunHandle,
  Runner,
  RunOutput,
  RunRequest,
  RunResult,
  WindowSize,
} from './interfaces/exec.ts';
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
export { HistoryCompactedError } from './interfaces/history.ts';
export type {
  AuditEntry,
  ChangeBatch,
  History,
  HistoryQuery,
  HistoryReader,
  RecordChange,
} from './interfaces/history.ts';
export type { Inspector, JournalQuery, UnitUse } from './interfaces/inspector.ts';
export type {
  AddressChange,
  Campaign,
  CommitResult,
  Leadership,
  PlacementChange,
  RolloutStep,
  StoreConnectivity,
  TaskChange,
} from './interfaces/leadership.ts';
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
export type { LeaseAge, MachineLeases } from './interfaces/machine-leases.ts';
export type { NotifyRegistry } from './interfaces/notify-registry.ts';
export type { Prober, ProbeRequest, ProbeResult } from './interfaces/prober.ts';
export type { ProjectRegistry, RevisionSwitch } from './interfaces/projects.ts';
export type {
  InitRequest,
  JoinRequest,
  LeaveRequest,
  SetupMessage,
  SetupRequest,
} from './interfaces/setup.ts';
export { conditionNotMet } from './interfaces/systemd.ts';
export type {
  FileWrite,
  JobEnd,
  LoadedUnit,
  RunTimes,
  Systemd,
  TimerReading,
  Timers,
  UnitDetails,
  UnitRun,
} from './interfaces/systemd.ts';
export type { UnitLinter } from './interfaces/unit-linter.ts';
export type {
  HomeWrite,
  LossWrite,
  UnitDetail,
  UnitRegistry,
  UnitWrite,
  UnitWriteResult,
} from './interfaces/unit-registry.ts';

// The syntax of unit files and of Quadlet files.
export { changedOptions, needsRestart, runtimeHash } from './unit-file/compare.ts';
export { readInstallSection } from './unit-file/install-section.ts';
export type { InstallLink, MachineNames } from './unit-file/install-section.ts';
export { refusedManualJobs } from './unit-file/manual-jobs.ts';
export {
  loadedCredentials,
  mayNameCredentials,
  namedCredentials,
} from './unit-file/named-credentials.ts';
export type { NamedCredential } from './unit-file/named-credentials.ts';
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
export { reservedNameProblem } from './unit-file/reserved-names.ts';
export { maxUnitsAtOnce, OptionTotal } from './unit-file/size-limits.ts';
export { readSystemdFindings } from './unit-file/systemd-findings.ts';
export type { SystemdFinding } from './unit-file/systemd-findings.ts';
export {
  checkUnitName,
  expandSpecifiers,
  groupNameOf,
  isUnitType,
  parseUnitName,
  templateOf,
  unitTypes,
  withDefaultSuffix,
} from './unit-file/unit-name.ts';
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
export { neededImages } from './quadlet/images.ts';
export type { NeededImage } from './quadlet/images.ts';
export { noQuadlet, podmanMismatch } from './quadlet/podman-version.ts';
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

// The meaning and the validation of unit files.
export { defaultAvailability, unitsThatMayBeDown } from './options/availability.ts';
export { allocatableOf, amountOn, capacityOf } from './options/capacity.ts';
export type { Amounts } from './options/capacity.ts';
export {
  companionNames,
  companionWarnings,
  isTrigger,
  onceMisuses,
  triggeredUnit,
} from './options/companions.ts';
export type { KnownUnit } from './options/companions.ts';
export { lacksCheck } from './options/health-check.ts';
export type { Check } from './options/health-check.ts';
export { isPeer, readPeer } from './options/machine-of.ts';
export {
  meetsMetadataTest,
  metadataMismatch,
  metadataValue,
} from './options/metadata-expression.ts';
export { networkNames, reachablePorts } from './options/network-name.ts';
export { describePort, portsConflict } from './options/ports.ts';
export type { PortClaim } from './options/ports.ts';
export type { Preferences, Spread } from './options/preferences.ts';
export { misspeltOptions, parseRequirements, unknownFleetOptions } from './options/requirements.ts';
export type { Requirements } from './options/requirements.ts';
export { rescheduleDelayMs } from './options/reschedule.ts';
export type { Reschedule } from './options/reschedule.ts';
export { resourceKinds } from './options/resources.ts';
export type { Need, ResourceKind, Resources } from './options/resources.ts';
export { endsWhenDone, mayEnd } from './options/service-type.ts';
export { checkUnitFile } from './lint/check-unit-file.ts';
export { runContentOf } from './unit-facts/run-content.ts';
export { factsOf, forgetFacts, storedFacts } from './unit-facts/unit-facts.ts';
export type { UnitFacts } from './unit-facts/unit-facts.ts';

// The condition of units and of the cluster, and the host names of units.
export { activityOf, isActive, isDown } from './status/activity.ts';
export type { SystemdState } from './status/activity.ts';
export { causeCodes, causesOf, compactionRemedy } from './status/causes.ts';
export { changeFailurePhrase, heldBackNote, rollbackPhrase } from './status/change-causes.ts';
export {
  conditionOf,
  conditions,
  isServing,
  isWrong,
  outcomeOf,
  refusalOf,
} from './status/condition.ts';
export type { Condition, Outcome } from './status/condition.ts';
export {
  changeOf,
  failureAmong,
  failureOfFile,
  failureOfNewFile,
  fileWithoutCopy,
  goodFileOf,
  heldFile,
  holdingFailure,
  isInOpenChange,
  lastGoodFile,
  nextAfterStop,
} from './status/failed-change.ts';
export {
  checkNote,
  crashNote,
  explainedFailure,
  failedChangePhrase,
  failureOf,
  failurePhrase,
  failureStatus,
  flapsPhrase,
} from './status/failure-phrases.ts';
export { timerHistory } from './status/timer-history.ts';
export { hostsLines } from './names/hosts-lines.ts';
export { nameTable } from './names/name-table.ts';

// Rollouts of projects, and updates of the operating system.
export { earlyEnds } from './projects/early-destroys.ts';
export { excessPhrase, groupSizes, splitStep, stepBudget } from './projects/handovers.ts';
export {
  dueUnits,
  isDropped,
  isRolledOut,
  ownerPhrase,
  wantedRevision,
} from './projects/pending-writes.ts';
export type { DueUnit, DueUnits } from './projects/pending-writes.ts';
export { heirsOf, inheritedHomes, predecessorsOf } from './projects/renamed-units.ts';
export { owedRuns } from './projects/rollout-blockers.ts';
export { heldUnits } from './projects/rollout-order.ts';
export { rolloutScope } from './projects/rollout-scope.ts';
export type { RolloutScope } from './projects/rollout-scope.ts';
export {
  assignedProgress,
  presentProgress,
  removalProgress,
  unitProgress,
} from './projects/unit-progress.ts';
export { rebootFacts, updateGroupOf } from './updates/reboot-facts.ts';
export { parseWindow, windowState } from './updates/window.ts';
