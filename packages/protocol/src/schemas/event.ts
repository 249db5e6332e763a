import type { Identity } from '@muster/core/model/access';
import type { Assignment } from '@muster/core/model/assignment';
import type { Brake } from '@muster/core/model/cluster';
import type { SettingValues } from '@muster/core/model/cluster-settings';
import type { MachineLoss, Machine, OperatorMetadata } from '@muster/core/model/machine';
import type { Maintenance } from '@muster/core/model/maintenance';
import type { Rebalance } from '@muster/core/model/move';
import type { PackageUpdates } from '@muster/core/model/package-updates';
import type { ChangeFailure, ErrorCheck } from '@muster/core/model/rolling-update';
import type { Revision, Unit } from '@muster/core/model/unit';
import type { UnitState } from '@muster/core/model/unit-state';
import type { Restore } from '@muster/core/recovery/restore';
import type { BodyOf } from './schema.ts';
import type { RecordTransition } from './transition.ts';
import type { updateGroupPatch } from './update-schemas.ts';

/** Clients must ignore types that they do not know, because later versions may have more. */
export const eventTypes = [
  'unit-submitted',
  'unit-changed',
  'unit-destroyed',
  'unit-assigned',
  'unit-reassigned',
  'unit-withdrawn',
  'unit-state',
  'requests-cut',
  'unit-unhealthy',
  'unit-healthy',
  'change-failed',
  'change-rolled-back',
  'change-cleared',
  'change-checked',
  'machine-joined',
  'machine-changed',
  'machine-away',
  'machine-back',
  'machine-left',
  'metadata-changed',
  'machine-cordoned',
  'machine-uncordoned',
  'machine-draining',
  'machine-drained',
  'reboot-requested',
  'reboot-permitted',
  'reboot-checking',
  'reboot-problem',
  'reboot-ended',
  'updates-changed',
  'packages-changed',
  'loss-accepted',
  'machine-forgotten',
  'brake-on',
  'brake-off',
  'policy-changed',
  'firewall-changed',
  'encryption-changed',
  'restore-accepted',
  'restore-over',
  'rebalance-begun',
  'rebalance-stopped',
  'rebalance-failed',
  'rebalance-over',
  'rollout-begun',
  'rollout-done',
  'project-destroyed',
  'revision-expired',
  'credential-set',
  'credential-removed',
  'home-changed',
  'run-begun',
  'certificate-issued',
  'certificate-revoked',
  'leader-elected',
  'leader-lost',
  'record-corrupt',
] as const;
export type EventType = (typeof eventTypes)[number];

/** The fields of these records that events report. */
export const eventFields = {
  unit: ['hash', 'desiredState', 'restarts', 'perMachine'],
  assignment: ['hash', 'desiredState', 'restarts', 'starts', 'role', 'incarnation'],
  state: [
    'loadState',
    'activeState',
    'subState',
    'result',
    'exit',
    'flapping',
    'check',
    'crash',
    'problem',
    'invocationId',
    'hash',
    'since',
  ],
} as const;

type UnitEventFields = Pick<Unit, (typeof eventFields.unit)[number]>;
type AssignmentEventFields = Pick<Assignment, (typeof eventFields.assignment)[number]>;
type UnitStateEventFields = Pick<UnitState, (typeof eventFields.state)[number]>;
export type MachineEventFields = Pick<
  Machine,
  | 'hostname'
  | 'address'
  | 'apiUrl'
  | 'metadata'
  | 'capacity'
  | 'version'
  | 'bootId'
  | 'awaySince'
  | 'isShuttingDown'
>;

export type MaintenanceEventType =
  | 'machine-cordoned'
  | 'machine-uncordoned'
  | 'machine-draining'
  | 'machine-drained'
  | Extract<EventType, `reboot-${string}`>;

type GroupFacts = Required<
  Omit<
    BodyOf<typeof updateGroupPatch>,
    'install' | 'soakMs' | 'release' | 'rollback' | 'leavesBootLoader' | 'upgrade'
  >
> & {
  readonly name: string;
};
type RebalanceFacts = Pick<Rebalance, 'limit' | 'atOnce' | 'moved'>;

interface EventOf<Type extends EventType, Details> {
  readonly type: Type;
  readonly details: Readonly<Details>;
}

/** An event whose details are a record before and after its change. */
type ChangeOf<Type extends EventType, Facts> = EventOf<Type, RecordTransition<Facts>>;

type EventDetails =
  | ChangeOf<'unit-submitted' | 'unit-changed' | 'unit-destroyed', UnitEventFields>
  | ChangeOf<'unit-assigned' | 'unit-reassigned' | 'unit-withdrawn', AssignmentEventFields>
  | ChangeOf<
      'unit-state' | 'requests-cut' | 'unit-unhealthy' | 'unit-healthy',
      UnitStateEventFields
    >
  /** `name` is the template, or the unit if it is no instance. */
  | EventOf<
      'change-failed' | 'change-rolled-back' | 'change-cleared',
      { name: string } & Pick<ChangeFailure, 'hash' | 'code' | 'invocationId' | 'rolledBack'>
    >
  | EventOf<'change-checked', { name: string } & ErrorCheck>
  | ChangeOf<
      'machine-joined' | 'machine-changed' | 'machine-away' | 'machine-back' | 'machine-left',
      MachineEventFields
    >
  /** The metadata that operators have set. Null hides a key of the machine's config. */
  | ChangeOf<'metadata-changed', OperatorMetadata['metadata']>
  | ChangeOf<MaintenanceEventType, Pick<Maintenance, 'cordon' | 'task'>>
  | ChangeOf<'loss-accepted' | 'machine-forgotten', Pick<MachineLoss, 'isForgotten'>>
  | ChangeOf<'restore-accepted' | 'restore-over', Pick<Restore, 'id' | 'hold'>>
  | ChangeOf<'policy-changed' | 'firewall-changed' | 'encryption-changed', SettingValues>
  | ChangeOf<Extract<EventType, `rebalance-${string}`>, RebalanceFacts>
  | EventOf<
      'rollout-begun' | 'rollout-done' | 'project-destroyed' | 'revision-expired',
      { project: string; number: number; commit?: string }
    >
  | EventOf<'credential-set' | 'credential-removed', { name: string; restartsUnits: boolean }>
  | EventOf<'run-begun', { id: string; program: string | null }>
  | ChangeOf<'home-changed', { readonly machine: string }>
  | ChangeOf<'updates-changed', GroupFacts>
  | ChangeOf<
      'packages-changed',
      Pick<PackageUpdates, 'group' | 'soakMs' | 'begun'> & { install: string | null; stage: string }
    >
  | EventOf<'certificate-issued' | 'certificate-revoked', Pick<Identity, 'name' | 'role' | 'token'>>
  | ChangeOf<'brake-on' | 'brake-off', Pick<Brake, 'isOn' | 'machines'>>
  | EventOf<'leader-elected' | 'leader-lost', { apiUrl: string | null }>
  | EventOf<'record-corrupt', { key: string; problem: string }>;

interface EventFields {
  /**
   * In ms since the epoch, by the clock of the machine that caused the event, or null if not
   * recorded. To order events of different machines, compare their revisions.
   */
  readonly time: number | null;
  readonly unit: string | null;
  /** Machine id. */
  readonly machine: string | null;
  /** The requester of the change. Null if there is none, or if it is unknown. */
  readonly by: string | null;
  /** The reason in one phrase for people. Null if there is none, or if it is unknown. */
  readonly reason: string | null;
  /** The whole event in one sentence for people. */
  readonly text: string;
}

/** An event without its position in the history. Fields that are left out are null. */
export type EventContent = EventDetails & Partial<EventFields> & Pick<EventFields, 'text'>;

/** One event. Every musterd derives exactly the same event from the same change, at any time. */
export type EventBody = EventContent &
  EventFields & {
    /** `REVISION.INDEX`. A client continues after this event by sending its id as `after`. */
    readonly id: string;
    /** The revision of etcd, which all events of one transaction share. */
    readonly revision: Revision;
    /** Position of the changed key in the transaction. Not every position has an event. */
    readonly index: number;
  };

/** The last line of a stream that does not follow: all events up to this revision were sent. */
export interface EventsEnd {
  readonly revision: Revision;
}

/** The last line of a stream that cannot continue. */
export interface EventsError {
  readonly code: string;
  readonly message: string;
  /** With the code `compacted`: the revision after which the client can continue. */
  readonly oldest?: Revision;
}
