import type {
  Assignment,
  Brake,
  ChangeFailure,
  Identity,
  MachineLoss,
  Machine,
  OperatorMetadata,
  Maintenance,
  Policy,
  Rebalance,
  Revision,
  Unit,
  UnitState,
} from '@muster/core';
import type { Restore } from '@muster/core/recovery';
import type { UpdateGroupPatch } from './update-schemas.ts';
import type { RecordTransition } from './transition.ts';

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
  'loss-accepted',
  'machine-forgotten',
  'brake-on',
  'brake-off',
  'policy-changed',
  'restore-accepted',
  'restore-over',
  'rebalance-begun',
  'rebalance-stopped',
  'rebalance-failed',
  'rebalance-over',
  'rollout-begun',
  'rollout-done',
  'project-destroyed',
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

export type UnitEventFields = Pick<Unit, 'hash' | 'desiredState' | 'restarts' | 'perMachine'>;
export type AssignmentEventFields = Pick<
  Assignment,
  'hash' | 'desiredState' | 'restarts' | 'starts' | 'role' | 'incarnation'
>;
export type UnitStateEventFields = Pick<
  UnitState,
  | 'loadState'
  | 'activeState'
  | 'subState'
  | 'result'
  | 'exit'
  | 'flapping'
  | 'check'
  | 'crash'
  | 'problem'
  | 'invocationId'
  | 'hash'
  | 'since'
>;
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

type GroupFacts = Required<UpdateGroupPatch> & { readonly name: string };
type MaintenanceFacts = Pick<Maintenance, 'cordon' | 'task'>;
type LossFacts = Pick<MachineLoss, 'isForgotten'>;
type RebalanceFacts = Pick<Rebalance, 'limit' | 'atOnce' | 'moved'>;
type BrakeFacts = Pick<Brake, 'isOn' | 'machines'>;

type EventDetails =
  | {
      readonly type: 'unit-submitted' | 'unit-changed' | 'unit-destroyed';
      readonly details: RecordTransition<UnitEventFields>;
    }
  | {
      readonly type: 'unit-assigned' | 'unit-reassigned' | 'unit-withdrawn';
      readonly details: RecordTransition<AssignmentEventFields>;
    }
  | {
      readonly type: 'unit-state' | 'requests-cut' | 'unit-unhealthy' | 'unit-healthy';
      readonly details: RecordTransition<UnitStateEventFields>;
    }
  | {
      readonly type: 'change-failed' | 'change-rolled-back' | 'change-cleared';
      /** `name` is the template, or the unit if it is no instance. */
      readonly details: { readonly name: string } & Pick<
        ChangeFailure,
        'hash' | 'code' | 'invocationId' | 'rolledBack'
      >;
    }
  | {
      readonly type:
        'machine-joined' | 'machine-changed' | 'machine-away' | 'machine-back' | 'machine-left';
      readonly details: RecordTransition<MachineEventFields>;
    }
  | {
      /** The metadata that operators have set. Null hides a key of the machine's config. */
      readonly type: 'metadata-changed';
      readonly details: RecordTransition<OperatorMetadata['metadata']>;
    }
  | {
      readonly type: MaintenanceEventType;
      readonly details: RecordTransition<MaintenanceFacts>;
    }
  | {
      readonly type: 'loss-accepted' | 'machine-forgotten';
      readonly details: RecordTransition<LossFacts>;
    }
  | {
      readonly type: 'restore-accepted' | 'restore-over';
      readonly details: RecordTransition<Pick<Restore, 'id' | 'hold'>>;
    }
  | {
      readonly type: 'policy-changed';
      readonly details: RecordTransition<Pick<Policy, 'placement' | 'rebalance'>>;
    }
  | {
      readonly type:
        'rebalance-begun' | 'rebalance-stopped' | 'rebalance-failed' | 'rebalance-over';
      readonly details: RecordTransition<RebalanceFacts>;
    }
  | {
      readonly type: 'rollout-begun' | 'rollout-done' | 'project-destroyed';
      readonly details: {
        readonly project: string;
        readonly number: number;
        readonly commit?: string;
      };
    }
  | {
      readonly type: 'credential-set' | 'credential-removed';
      readonly details: { readonly name: string; readonly restartsUnits: boolean };
    }
  | {
      readonly type: 'run-begun';
      readonly details: { readonly id: string; readonly program: string | null };
    }
  | {
      readonly type: 'home-changed';
      readonly details: RecordTransition<{ readonly machine: string }>;
    }
  | { readonly type: 'updates-changed'; readonly details: RecordTransition<GroupFacts> }
  | {
      readonly type: 'certificate-issued' | 'certificate-revoked';
      readonly details: Pick<Identity, 'name' | 'role' | 'token'>;
    }
  | { readonly type: 'brake-on' | 'brake-off'; readonly details: RecordTransition<BrakeFacts> }
  | {
      readonly type: 'leader-elected' | 'leader-lost';
      readonly details: { readonly apiUrl: string | null };
    }
  | {
      readonly type: 'record-corrupt';
      readonly details: { readonly key: string; readonly problem: string };
    };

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
