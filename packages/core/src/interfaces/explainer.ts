import type { ClusterSnapshot } from './cluster-view.ts';
import type { StickyPinFields } from '../model/pin.ts';
import type { Unit } from '../model/unit.ts';
import type { EtcdMember } from '../model/update.ts';
import type { MoveOrder, RebalancePlan, RequestedMove } from '../model/move.ts';

/**
 * How a machine relates to a unit:
 * - `holds`: the unit is assigned to the machine.
 * - `takes`: the leader is about to assign it there.
 * - `leaves`: the unit has to end there first.
 * - `released`: an old copy runs there until the unit is up on another machine.
 * - `absent`: the unit is assigned to the machine, but the machine is absent.
 * - `able`: the machine could run the unit as well.
 * - `refuses`: the machine cannot run the unit.
 * - `away`: musterd was stopped there, so that the machine gets no new units.
 * - `unreadable`: the machine's record cannot be parsed.
 */
export const machineVerdicts = [
  'holds',
  'takes',
  'leaves',
  'released',
  'absent',
  'able',
  'refuses',
  'away',
  'unreadable',
] as const;
type Verdict = (typeof machineVerdicts)[number];

/** Why a machine cannot take a unit. */
export interface PlacementRefusal {
  /** A human-readable explanation of the refusal. */
  readonly reason: string;
  /** The other unit that is in the way. */
  readonly blockedBy?: string;
  /** The resource option that asks for more than the machine has left. */
  readonly scarce?: string;
}

export interface PlacementVerdict extends PlacementRefusal {
  readonly machine: string;
  readonly verdict: Verdict;
}

/**
 * - `placed`: a present machine has the unit.
 * - `pending`: the unit is loaded or launched, but no present machine has it.
 * - `inactive`: the unit is only stored, or it was destroyed and still has to end.
 * - `template`: a template does not run itself.
 * - `unreadable`: a record of the unit cannot be parsed. The scheduler leaves the unit as it is.
 */
type PlaceStatus = 'placed' | 'pending' | 'inactive' | 'template' | 'unreadable';

/** Says why a unit is on its machines, or why it is on none. */
export interface UnitExplanation {
  readonly unit: string;
  readonly status: PlaceStatus;
  /** A one-sentence explanation, which refers to the unit as "it". */
  readonly reason: string;
  /** Further remarks, one sentence each. */
  readonly notes: readonly string[];
  /** All present machines, and absent ones that the unit is assigned to. Sorted by id. */
  readonly machines: readonly PlacementVerdict[];
}

/**
 * Why a unit is pending:
 * - `placing`: it is on its way to a machine, and nobody has to do anything.
 * - `no-leader`: a machine could take it, but there is no leader to assign it.
 * - `refused`: no present machine can take it.
 * - `brake`: its machine is absent, and the brake has stopped failover.
 * - `data-absent`: it is sticky, and the machine with its data is absent.
 * - `unreadable`: one of its records cannot be parsed.
 */
export const pendingUnitCodes = [
  'placing',
  'no-leader',
  'refused',
  'brake',
  'data-absent',
  'unreadable',
] as const;
export type PendingUnitCode = (typeof pendingUnitCodes)[number];

/** A loaded or launched unit that no present machine has. */
export interface PendingUnit {
  readonly unit: string;
  /** The absent machine that the unit is assigned to. Null if the unit is unassigned. */
  readonly machine: string | null;
  readonly code: PendingUnitCode;
  /** A short human-readable explanation of why the unit is pending. */
  readonly reason: string;
}

/** A unit that would move because of a change to other units. */
export interface PlacementSideEffect {
  readonly unit: string;
  /** Machines that the unit would leave. Sorted by id. */
  readonly leaves: readonly string[];
  /** Machines that would take the unit. Sorted by id. */
  readonly takes: readonly string[];
  /** A human-readable explanation of why the unit would move. */
  readonly reason: string;
}

/**
 * The strategies for restarting a unit in a rolling update:
 * - `successor-first`: the old copy runs until the new one is up on another machine.
 * - `in-place`: the unit is down while it is restarted.
 * - `blue-green`: a surge copy serves while the unit is restarted, however many instances are up.
 */
export const rollingRestartOrders = ['successor-first', 'in-place', 'blue-green'] as const;

/** How a rolling update restarts a unit with a health check while no other instance is up. */
export interface LoneInstanceRestart {
  readonly order: (typeof rollingRestartOrders)[number];
  /** A human-readable explanation, which refers to the unit as "it". */
  readonly reason: string;
}

/**
 * The result of a dry run: the cluster after the leader has carried out everything that follows.
 */
export interface PlacementPreview {
  /** The requested units, in the order of the request. */
  readonly units: readonly UnitExplanation[];
  /** The other units that would move as a result, sorted by name. */
  readonly others: readonly PlacementSideEffect[];
  /** The restart strategy of each unit that needs one. Absent if none does. */
  readonly ways?: ReadonlyMap<string, LoneInstanceRestart>;
  /** A warning about the restart of each unit that has one. Absent if none has. */
  readonly warnings?: ReadonlyMap<string, string>;
}

/**
 * The ways in which a unit can leave a machine that is drained, or stay on it:
 * - `moves`: it is on its way to another machine.
 * - `goes`: it can go to another machine.
 * - `waits`: it can go later.
 * - `stays`: no other machine can take it, or it belongs to this machine.
 * - `held`: it could go, but must not be stopped, as with `MaxUnavailable=0`.
 * - `failed`: it did not run on the other machines that were tried.
 */
export const unitDrainOutcomeTypes = ['moves', 'goes', 'waits', 'stays', 'held', 'failed'] as const;

export interface UnitDrainOutcome {
  readonly unit: string;
  readonly type: (typeof unitDrainOutcomeTypes)[number];
  /** The target machine. Null if it is not known yet, or the unit does not move. */
  readonly to: string | null;
  readonly order: MoveOrder | null;
  /** A human-readable explanation, or null if there is nothing to explain. */
  readonly reason: string | null;
  /** Why a unit that stays on the machine blocks a reboot now. Absent if it does not. */
  readonly rebootRefusal?: string;
  /** The unit is not global, and keeps running on the drained machine. */
  readonly isLeftRunning: boolean;
  /** The unit is a finished job without `Once=yes`, so a move or a reboot runs it again. */
  readonly runsAgain?: true;
  /** For a finished job that stays in a drain, the machine that takes it over at a shutdown. */
  readonly takenOverBy?: string;
}

/** A unit that waits for its turn in a rolling update. */
interface WaitingUnit {
  /** What the unit waits for. Units that wait for the same thing have the same text. */
  readonly reason: string;
  /** The unit will not get its turn without manual intervention. */
  readonly isStuck: boolean;
  /** The unit waits only for machines that are absent, or whose musterd was stopped. */
  readonly isAway?: true;
}

/**
 * Explains the leader's decisions. It works on any machine, from the given snapshot alone. Only the
 * leader knows how long a machine has been absent, so such reasons are worded conditionally.
 */
export interface PlacementExplainer {
  /** Returns null if nothing is stored about the unit. */
  explain(snapshot: ClusterSnapshot, unit: string): UnitExplanation | null;
  /** Returns all pending units, sorted by name. The call is cheap if there are none. */
  pending(snapshot: ClusterSnapshot): readonly PendingUnit[];
  /** Explains those of these stored units that no machine will take, even after pending stops. */
  refused(snapshot: ClusterSnapshot, units: readonly Unit[]): readonly UnitExplanation[];
  /**
   * Predicts what would happen if `units` were stored and `destroyed` were removed. It is a dry
   * run.
   * @param files - the texts of unit files that are not stored yet, by hash
   */
  preview(
    snapshot: ClusterSnapshot,
    change: {
      readonly units: readonly Unit[];
      readonly files: ReadonlyMap<string, string>;
      readonly destroyed: readonly string[];
      /** Units that would be destroyed only after `units` have been placed. */
      readonly destroyedLater?: readonly string[];
      /** The pins that the change would also write. A null value removes a pin. */
      readonly pins?: ReadonlyMap<string, StickyPinFields | null>;
      /** The names in `units` whose new file would come as a rolling update. */
      readonly rolling?: readonly string[];
    },
  ): PlacementPreview;
  /** Returns why each unit waits for its turn in a rolling update, omitting units that do not. */
  turns(snapshot: ClusterSnapshot, units: readonly string[]): ReadonlyMap<string, string>;
  /** Like `turns`, and says whether the waiting will end by itself. */
  waiting(snapshot: ClusterSnapshot, units: readonly string[]): ReadonlyMap<string, WaitingUnit>;
  /**
   * Returns, by machine id, what each pending reboot waits for. `isWaiting` means that the
   * machine's drain cannot begin yet.
   * @param now - the time in ms since the epoch, and etcd's members, or null if they are unknown
   */
  reboots(
    snapshot: ClusterSnapshot,
    now: { readonly at: number; readonly members: readonly EtcdMember[] | null },
  ): ReadonlyMap<string, { readonly why: string; readonly isWaiting: boolean }>;
  /** Returns the moves that a rebalance would make now. */
  rebalance(snapshot: ClusterSnapshot): RebalancePlan;
  /** Returns what a drain does, or would do, with each unit of the machine, sorted by unit. */
  drain(snapshot: ClusterSnapshot, machine: string, isForced: boolean): readonly UnitDrainOutcome[];
  /**
   * Plans the move of a unit, and of the units tied to it, to a machine. Returns the reason as a
   * string if they cannot be moved there now.
   */
  move(
    snapshot: ClusterSnapshot,
    unit: string,
    machine: string,
  ): Omit<RequestedMove, 'reason' | 'asker' | 'failedOn'> | string;
}
