import type * as cluster from '../schemas/cluster-answers.ts';
import type * as machines from '../schemas/machine-answers.ts';
import type * as requests from '../schemas/requests.ts';
import type { Body } from '../schemas/schema.ts';
import type * as units from '../schemas/unit-answers.ts';
import type * as wait from '../schemas/wait-line.ts';

/*
 * The types of all bodies. They are made from the schemas, which describe each field. This file
 * loads no schemas itself, because the client needs only the types.
 */

/** How long `newerThan` makes a list wait for a change. */
export const changeHoldMs = 20_000;

export type UnitRequest = Body<typeof requests.unitRequest>;
export type PlanRequest = Body<typeof requests.planRequest>;
export type WaitRequest = Body<typeof requests.waitRequest>;
export type WaitTarget = WaitRequest['until'];
export type CordonRequest = Body<typeof requests.cordonRequest>;
export type PolicyPatch = Body<typeof requests.policyPatch>;

export type VersionBody = Body<typeof cluster.versionAnswer>;
export type ClusterBody = Body<typeof cluster.clusterAnswer>;
export type PolicyBody = Body<typeof cluster.policyAnswer>;

export type MachineBody = Body<typeof machines.machineAnswer>;
export type MachinesBody = Body<typeof machines.machinesAnswer>;
export type AbsentMachineBody = Body<typeof machines.absentMachine>;
export type BrakeBody = Body<typeof machines.brakeAnswer>;
export type BrakeStatusBody = Body<typeof machines.brakeStatusAnswer>;
export type LossesAcceptedBody = Body<typeof machines.lossesAnswer>;
export type ForgottenBody = Body<typeof machines.forgottenAnswer>;
export type MachineUseBody = Body<typeof machines.machineUseAnswer>;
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

export type WaitLine = Body<typeof wait.waitLine>;
