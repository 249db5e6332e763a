import type * as access from './schemas/access-schemas.ts';
import type * as changes from './schemas/change-answers.ts';
import type * as cluster from './schemas/cluster-answers.ts';
import type { errorAnswer } from './schemas/error-codes.ts';
import type * as limits from './schemas/limits-schemas.ts';
import type * as machines from './schemas/machine-answers.ts';
import type * as moves from './schemas/move-answers.ts';
import type * as notify from './schemas/notify-schemas.ts';
import type * as projects from './schemas/project-schemas.ts';
import type * as requests from './schemas/requests.ts';
import type * as restores from './schemas/restore-schemas.ts';
import type * as runs from './schemas/run-schemas.ts';
import type { Body } from './schemas/schema.ts';
import type * as servers from './schemas/server-answers.ts';
import type * as units from './schemas/unit-answers.ts';
import type * as use from './schemas/use-schemas.ts';
import type * as wait from './schemas/wait-line.ts';

export { eventTypes } from './schemas/event.ts';
export type {
  AssignmentFacts,
  EventBody,
  EventContent,
  EventsEnd,
  EventsError,
  EventType,
  MachineFacts,
  MaintenanceEventType,
  StateFacts,
  UnitFacts,
} from './schemas/event.ts';
export { positionAfter, splitLines } from './journal.ts';
export type {
  JournalEntry,
  JournalLine,
  JournalPosition,
  JournalRequest,
  LocalJournalLine,
} from './journal.ts';
export { formatSse, parseSse, sseComment, sseRetry } from './sse.ts';
export type { ServerSentEvent } from './sse.ts';
export { shortHash, shortId, transition } from './schemas/transition.ts';
export { changeHoldMs, ListCopy, rowKeys } from './list-changes.ts';
export type {
  CredentialListBody,
  CredentialValueBody,
  CredentialWrittenBody,
  HomesBody,
  NamesBody,
  RestartsBody,
} from './schemas/discovery-schemas.ts';
export type { RouteAuthorityBody, RoutesBody } from './schemas/route-answers.ts';
export type { TimersBody } from './schemas/timer-answers.ts';
export type { TreeBody, TreesBody, TreeStoredBody } from './schemas/tree-schemas.ts';
export type {
  GroupPatch,
  GroupWrittenBody,
  RebootBegunBody,
  UpdatesBody,
} from './schemas/update-schemas.ts';

/*
 * The types of all bodies. They are made from the schemas, which describe each field. This file
 * loads no schemas itself, because clients need only the types.
 */

/** The JSON body of every error response under `/v1`. */
export type ErrorBody = Body<typeof errorAnswer>;
export type UnitRequest = Body<typeof requests.unitRequest>;
export type PlanRequest = Body<typeof requests.planRequest>;
export type WaitRequest = Body<typeof requests.waitRequest>;
export type WaitTarget = WaitRequest['until'];
export type CordonRequest = Body<typeof requests.cordonRequest>;
export type PolicyPatch = Body<typeof requests.policyPatch>;

export type VersionBody = Body<typeof cluster.versionAnswer>;
export type ClusterBody = Body<typeof cluster.clusterAnswer>;
export type EtcdMaintenanceBody = Body<typeof servers.maintenanceAnswer>;
export type ServersBody = Body<typeof servers.serversAnswer>;
export type CausesBody = Body<typeof cluster.causesAnswer>;
export type PolicyBody = Body<typeof cluster.policyAnswer>;

export type MachineBody = Body<typeof machines.machineAnswer>;
export type MachineNamesBody = Body<typeof machines.machineNamesAnswer>;
export type MachinesBody = Body<typeof machines.machinesAnswer>;
export type AbsentMachineBody = Body<typeof machines.absentMachine>;
export type BrakeBody = Body<typeof machines.brakeAnswer>;
export type BrakeStatusBody = Body<typeof machines.brakeStatusAnswer>;
export type LossesAcceptedBody = Body<typeof machines.lossesAnswer>;
export type ForgottenBody = Body<typeof machines.forgottenAnswer>;
export type MachineUseBody = Body<typeof machines.machineUseAnswer>;
export type UseBody = Body<typeof use.useAnswer>;
export type UseQuery = Body<typeof use.useQuery>;
export type CordonBody = Body<typeof machines.cordonAnswer>;
export type MetadataBody = Body<typeof machines.metadataAnswer>;

export type UnitBody = Body<typeof units.unitAnswer>;
export type UnitsBody = Body<typeof units.unitsAnswer>;
export type UnitDetailBody = Body<typeof units.unitDetailAnswer>;
export type UnitStateBody = Body<typeof units.stateAnswer>;
export type StatesBody = Body<typeof units.statesAnswer>;
export type FailuresBody = NonNullable<UnitBody['failures']>;
export type UnitResultBody = Body<typeof units.unitResult>;
export type UnitsWrittenBody = Body<typeof units.unitsWrittenAnswer>;
export type DestroyResultBody = Body<typeof units.destroyResult>;
export type UnitsDestroyedBody = Body<typeof units.unitsDestroyedAnswer>;
export type ExplanationBody = Body<typeof units.explanationAnswer>;
export type UnitsPlannedBody = Body<typeof units.unitsPlannedAnswer>;

export type FailedChangeBody = Body<typeof changes.failedChange>;
export type FailedChangesBody = Body<typeof changes.failedChangesAnswer>;
export type RetryBody = Body<typeof changes.retryAnswer>;
export type WaitLine = Body<typeof wait.waitLine>;

/** A machine that asks to join. */
export type Applicant = Body<typeof access.applicant>;
export type JoinRequest = Body<typeof access.joinRequest>;
export type Credentials = Body<typeof access.credentialsAnswer>;
export type TokenRequest = Body<typeof access.tokenRequest>;
export type TokenBody = Body<typeof access.tokenAnswer>;
export type NewTokenBody = Body<typeof access.newTokenAnswer>;
export type HolderBody = Body<typeof access.holderAnswer>;

export type DrainRequest = Body<typeof requests.drainRequest>;
export type DrainBody = Body<typeof moves.drainAnswer>;
export type DrainBegunBody = Body<typeof moves.drainBegunAnswer>;
export type MoveRequest = Body<typeof requests.moveRequest>;
export type MovesBody = Body<typeof moves.movesAnswer>;
export type MoveBegunBody = Body<typeof moves.moveBegunAnswer>;

export type ProjectRequest = Body<typeof projects.projectRequest>;
export type ProjectPlanBody = Body<typeof projects.projectPlanAnswer>;
export type UnitChangeBody = ProjectPlanBody['changes'][number];
export type AppliedBody = Body<typeof projects.appliedAnswer>;
export type ProjectsBody = Body<typeof projects.projectsAnswer>;
export type RolloutBody = Body<typeof projects.rolloutAnswer>;
export type RevisionsBody = Body<typeof projects.revisionsAnswer>;

export type RebalanceRequest = Body<typeof requests.rebalanceRequest>;
export type RebalanceBody = Body<typeof cluster.rebalanceAnswer>;
export type RebalanceStandingBody = Body<typeof cluster.rebalanceStatusAnswer>;
export type RebalanceBegunBody = Body<typeof cluster.rebalanceBegunAnswer>;
export type RebalanceStoppedBody = Body<typeof cluster.rebalanceStoppedAnswer>;
export type RebalancePlanBody = Body<typeof cluster.rebalancePlanAnswer>;

export type RunPlaceBody = Body<typeof runs.runPlaceAnswer>;
export type RunsStoppedBody = Body<typeof runs.runsStoppedAnswer>;
export type LimitsBody = Body<typeof limits.limitsAnswer>;
export type LimitsRequest = Body<typeof limits.limitsRequest>;
export type LimitsWrittenBody = Body<typeof limits.limitsWrittenAnswer>;
export type NotifyBody = Body<typeof notify.notifyAnswer>;
export type NotifyRequest = Body<typeof notify.notifyRequest>;
export type NotifyTestBody = Body<typeof notify.notifyTestAnswer>;

export type RestoreBody = Body<typeof restores.restoreAnswer>;
export type AcceptRequest = Body<typeof restores.acceptRequest>;
export type AcceptedBody = Body<typeof restores.acceptedAnswer>;
export type ReleasedBody = Body<typeof restores.releasedAnswer>;
export type KeptFilesBody = Body<typeof restores.keptFilesAnswer>;
