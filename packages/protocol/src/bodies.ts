import type * as access from './schemas/access-schemas.ts';
import type * as builds from './schemas/build-schemas.ts';
import type * as downloads from './schemas/download-schemas.ts';
import type * as bundles from './schemas/bundle-schemas.ts';
import type * as changes from './schemas/change-responses.ts';
import type * as cluster from './schemas/cluster-responses.ts';
import type * as data from './schemas/data-schemas.ts';
import type * as variables from './schemas/variable-schemas.ts';
import type * as discovery from './schemas/discovery-schemas.ts';
import type { errorResponse } from './schemas/error-codes.ts';
import type * as encryption from './schemas/encryption-schemas.ts';
import type * as firewall from './schemas/firewall-schemas.ts';
import type * as disks from './schemas/disk-schemas.ts';
import type * as history from './schemas/history-schemas.ts';
import type * as limits from './schemas/limits-schemas.ts';
import type * as machines from './schemas/machine-responses.ts';
import type * as moves from './schemas/move-responses.ts';
import type * as backup from './schemas/backup-schemas.ts';
import type * as notify from './schemas/notify-schemas.ts';
import type * as attempts from './schemas/attempt-schemas.ts';
import type * as projects from './schemas/project-schemas.ts';
import type * as policy from './schemas/policy-schemas.ts';
import type * as requests from './schemas/requests.ts';
import type * as restores from './schemas/restore-schemas.ts';
import type * as routes from './schemas/route-responses.ts';
import type * as runs from './schemas/run-schemas.ts';
import type { BodyOf } from './schemas/schema.ts';
import type * as servers from './schemas/server-responses.ts';
import type * as timers from './schemas/timer-responses.ts';
import type * as units from './schemas/unit-responses.ts';
import type * as updates from './schemas/update-schemas.ts';
import type * as use from './schemas/use-schemas.ts';
import type * as wait from './schemas/wait-line.ts';

/*
 * The types of all bodies. They are made from the schemas, which describe each field. This file
 * loads no schemas itself, because clients need only the types.
 */

/** The JSON body of every error response under `/v1`. */
export type ErrorBody = BodyOf<typeof errorResponse>;
export type EncryptionBody = BodyOf<typeof encryption.encryptionResponse>;
export type EncryptionPatch = BodyOf<typeof encryption.encryptionPatch>;
export type FirewallBody = BodyOf<typeof firewall.firewallResponse>;
export type FirewallPatch = BodyOf<typeof firewall.firewallPatch>;
export type UnitWriteRequest = BodyOf<typeof requests.unitWriteRequest>;
export type UnitsDryRunRequest = BodyOf<typeof requests.unitsDryRunRequest>;
export type WaitRequest = BodyOf<typeof requests.waitRequest>;
export type AwaitedUnitState = WaitRequest['until'];
export type CordonRequest = BodyOf<typeof requests.cordonRequest>;
export type SchedulerPolicyPatch = BodyOf<typeof policy.schedulerPolicyPatch>;

export type VersionBody = BodyOf<typeof cluster.versionResponse>;
export type ClusterBody = BodyOf<typeof cluster.clusterResponse>;
export type EtcdMaintenanceBody = BodyOf<typeof servers.etcdMaintenanceResponse>;
export type ServersBody = BodyOf<typeof servers.serversResponse>;
export type ClusterProblemsBody = BodyOf<typeof cluster.clusterProblemsResponse>;
export type SchedulerPolicyBody = BodyOf<typeof policy.schedulerPolicyResponse>;

export type MachineBody = BodyOf<typeof machines.machineResponse>;
export type MachineNamesBody = BodyOf<typeof machines.machineNamesResponse>;
export type MachinesBody = BodyOf<typeof machines.machinesResponse>;
export type AbsentMachineBody = BodyOf<typeof machines.absentMachine>;
export type BrakeBody = BodyOf<typeof machines.brakeResponse>;
export type MachinesDeclaredLostBody = BodyOf<typeof machines.declaredLostResponse>;
export type MachineForgottenBody = BodyOf<typeof machines.machineForgottenResponse>;
export type MachineUsageBody = BodyOf<typeof machines.machineUsageResponse>;
export type UsageHistoryBody = BodyOf<typeof history.usageHistoryResponse>;
export type MachineDetailsBody = BodyOf<typeof history.machineDetailsResponse>;
export type TrafficBody = BodyOf<typeof use.trafficResponse>;
export type DiskUsageBody = BodyOf<typeof disks.diskUsageResponse>;
export type DiskFreedBody = BodyOf<typeof disks.diskFreedResponse>;
export type UsageBody = BodyOf<typeof use.usageResponse>;
export type UsageQuery = BodyOf<typeof use.usageQuery>;
export type CordonBody = BodyOf<typeof machines.cordonResponse>;
export type MetadataBody = BodyOf<typeof machines.metadataResponse>;

export type UnitBody = BodyOf<typeof units.unitResponse>;
export type UnitsBody = BodyOf<typeof units.unitsResponse>;
export type UnitDetailBody = BodyOf<typeof units.unitDetailResponse>;
export type UnitStateBody = BodyOf<typeof units.unitStateResponse>;
export type UnitStatesBody = BodyOf<typeof units.unitStatesResponse>;
export type RescheduleFailuresBody = NonNullable<UnitBody['failures']>;
export type UnitWriteResultBody = BodyOf<typeof units.unitWriteResult>;
export type UnitsWrittenBody = BodyOf<typeof units.unitsWrittenResponse>;
export type DestroyResultBody = BodyOf<typeof units.destroyResult>;
export type PlacementExplainBody = BodyOf<typeof units.placementExplainResponse>;
export type UnitsDryRunBody = BodyOf<typeof units.unitsDryRunResponse>;

export type FailedChangeBody = BodyOf<typeof changes.failedChange>;
export type FailedChangesBody = BodyOf<typeof changes.failedChangesResponse>;
export type RolloutRetryBody = BodyOf<typeof changes.rolloutRetryResponse>;
export type WaitProgressLine = BodyOf<typeof wait.waitProgressLine>;

/** A machine that asks to join. */
export type JoiningMachine = BodyOf<typeof access.joiningMachine>;
export type JoinRequest = BodyOf<typeof access.joinRequest>;
export type IssuedCertificates = BodyOf<typeof access.issuedCertificatesResponse>;
export type CreateTokenRequest = BodyOf<typeof access.createTokenRequest>;
export type TokenInfoBody = BodyOf<typeof access.tokenInfoResponse>;
export type NewTokenBody = BodyOf<typeof access.newTokenResponse>;
export type IdentityBody = BodyOf<typeof access.identityResponse>;

export type DrainRequest = BodyOf<typeof requests.drainRequest>;
export type DrainProgressBody = BodyOf<typeof moves.drainProgressResponse>;
export type DrainBegunBody = BodyOf<typeof moves.drainBegunResponse>;
export type MoveRequest = BodyOf<typeof requests.moveRequest>;
export type MovesBody = BodyOf<typeof moves.movesResponse>;
export type DataMovePlanBody = BodyOf<typeof moves.dataMovePlanResponse>;
export type MoveBegunBody = BodyOf<typeof moves.moveBegunResponse>;

export type ProjectApplyRequest = BodyOf<typeof projects.projectApplyRequest> & {
  /** Asks for the defaults of musterctl. It is sent as `projectApplyQuery`, and not in the body. */
  readonly defaults?: { readonly overlays: readonly string[] };
};
export type ProjectPlanBody = BodyOf<typeof projects.projectPlanResponse>;
export type PlannedUnitChangeBody = ProjectPlanBody['changes'][number];
export type ProjectAppliedBody = BodyOf<typeof projects.projectAppliedResponse>;
export type ProjectsBody = BodyOf<typeof projects.projectsResponse>;
export type AttemptBody = BodyOf<typeof attempts.attemptStatus>;
export type AttemptRequest = BodyOf<typeof attempts.attemptRequest>;
export type AttemptLogBody = BodyOf<typeof attempts.attemptLogResponse>;
export type FollowStatusBody = BodyOf<typeof projects.followStatus>;
export type ProjectSourceRequest = BodyOf<typeof projects.projectSourceRequest>;
export type ProjectSourceWrittenBody = BodyOf<typeof projects.projectSourceWrittenResponse>;
export type RolloutBody = BodyOf<typeof projects.rolloutResponse>;
export type ProjectRevisionsBody = BodyOf<typeof projects.projectRevisionsResponse>;

export type RebalanceRequest = BodyOf<typeof requests.rebalanceRequest>;
export type RebalanceProgressBody = BodyOf<typeof cluster.rebalanceResponse>;
export type RebalanceBegunBody = BodyOf<typeof cluster.rebalanceBegunResponse>;
export type UpgradeFinishedBody = BodyOf<typeof cluster.upgradeFinishedResponse>;
export type RebalanceStoppedBody = BodyOf<typeof cluster.rebalanceStoppedResponse>;
export type RebalancePlanBody = BodyOf<typeof cluster.rebalancePlanResponse>;

export type ForwardTargetBody = BodyOf<typeof runs.forwardTargetResponse>;
export type ExecTargetBody = BodyOf<typeof runs.execTargetResponse>;
export type ExecsStoppedBody = BodyOf<typeof runs.execsStoppedResponse>;
export type ProjectLimitsBody = BodyOf<typeof limits.projectLimitsResponse>;
export type BuilderRequest = BodyOf<typeof builds.builderRequest>;
export type BuildJob = BodyOf<typeof builds.buildJob>;
export type BuiltOutput = BodyOf<typeof builds.builtOutput>;
export type BuildCaller = BodyOf<typeof builds.buildCaller>;
export type BuildRequestBody = BodyOf<typeof builds.buildRequest>;
export type BuildLine = BodyOf<typeof builds.buildLine>;
export type LocalBuildRequest = BodyOf<typeof builds.localBuildRequest>;
export type LocalCancelRequest = BodyOf<typeof builds.localCancelRequest>;
export type BuildLimitsBody = BodyOf<typeof builds.buildLimitsResponse>;
export type DownloadRequest = BodyOf<typeof downloads.downloadRequest>;
export type DownloadLine = BodyOf<typeof downloads.downloadLine>;
export type LimitsRequest = BodyOf<typeof limits.limitsRequest>;
export type LimitsWrittenBody = BodyOf<typeof limits.limitsWrittenResponse>;
export type BackupStorageBody = BodyOf<typeof backup.backupStorageResponse>;
export type BackupStorageRequest = BodyOf<typeof backup.backupStorageRequest>;
export type AlertSettingsBody = BodyOf<typeof notify.alertSettingsResponse>;
export type AlertSettingsPatch = BodyOf<typeof notify.alertSettingsPatch>;
export type AlertTestResultBody = BodyOf<typeof notify.alertTestResponse>;

export type RestoreStatusBody = BodyOf<typeof restores.restoreStatusResponse>;
export type AcceptRestoreRequest = BodyOf<typeof restores.acceptRestoreRequest>;
export type RestoreAcceptedBody = BodyOf<typeof restores.restoreAcceptedResponse>;
export type KeptCopiesReleasedBody = BodyOf<typeof restores.keptCopiesReleasedResponse>;
export type KeptUnitFilesBody = BodyOf<typeof restores.keptUnitFilesResponse>;

export type DnsNamesBody = BodyOf<typeof discovery.dnsNamesResponse>;
export type PrometheusTargetsBody = BodyOf<typeof discovery.prometheusTargetsResponse>;
export type StickyPinsBody = BodyOf<typeof discovery.stickyPinsResponse>;
export type VariablesBody = BodyOf<typeof variables.variablesResponse>;
export type VariablesPatch = BodyOf<typeof variables.variablesPatchRequest>;
export type VariablesWrittenBody = BodyOf<typeof variables.variablesWrittenResponse>;
export type CredentialListBody = BodyOf<typeof discovery.credentialsListResponse>;
export type CredentialWrittenBody = BodyOf<typeof discovery.credentialWrittenResponse>;
export type CredentialRestartsBody = BodyOf<typeof discovery.credentialRestartsResponse>;
export type RoutesBody = BodyOf<typeof routes.routesResponse>;
export type OrderRetryBody = BodyOf<typeof routes.orderRetryResponse>;
export type DataBackupsBody = BodyOf<typeof data.dataBackupsResponse>;
export type LeftDataBody = BodyOf<typeof data.leftDataResponse>;
export type MetadataPlanBody = BodyOf<typeof data.metadataPlanResponse>;
export type DataCopiesBody = BodyOf<typeof data.dataCopiesResponse>;
export type DataOperationsBody = BodyOf<typeof data.dataOperationsResponse>;
export type DataOperationBody = DataOperationsBody['operations'][number];
export type DataOperationRequest = BodyOf<typeof data.dataOperationRequest>;
export type DataRestorePlanBody = BodyOf<typeof data.dataRestorePlanResponse>;
export type TimersBody = BodyOf<typeof timers.timersResponse>;
export type BundlesBody = BodyOf<typeof bundles.bundlesResponse>;
export type BundleBody = BodyOf<typeof bundles.bundleResponse>;
export type BundleStoredBody = BodyOf<typeof bundles.bundleStoredResponse>;
export type UpdateGroupPatch = BodyOf<typeof updates.updateGroupPatch>;
export type PackageAction = BodyOf<typeof updates.packageActionRequest>['action'];
export type PackageSkipRequest = BodyOf<typeof updates.packageSkipRequest>;
export type PackageSkipsBody = BodyOf<typeof updates.packageSkipsResponse>;
export type UpdateGroupWrittenBody = BodyOf<typeof updates.updateGroupResponse>;
export type OsUpdatesBody = BodyOf<typeof updates.osUpdatesResponse>;
export type RebootBegunBody = BodyOf<typeof updates.rebootBegunResponse>;
