import type { ClusterSnapshot } from './cluster-view.ts';
import type { HomeContent } from '../model/home.ts';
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
export const verdicts = [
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
type Verdict = (typeof verdicts)[number];

/** Why a machine cannot take a unit. */
export interface Refusal {
  /** One phrase for people. */
  readonly reason: string;
  /** The other unit that is in the way. */
  readonly blockedBy?: string;
  /** The option that wants more of a resource than the other units have left. */
  readonly scarce?: string;
}

export interface MachineVerdict extends Refusal {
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
export interface Explanation {
  readonly unit: string;
  readonly status: PlaceStatus;
  /** One sentence about the unit, which it calls "it". */
  readonly reason: string;
  /** Further remarks, one sentence each. */
  readonly notes: readonly string[];
  /** All present machines, and absent ones that the unit is assigned to. Sorted by id. */
  readonly machines: readonly MachineVerdict[];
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
export const pendingCodes = [
  'placing',
  'no-leader',
  'refused',
  'brake',
  'data-absent',
  'unreadable',
] as const;
export type PendingCode = (typeof pendingCodes)[number];

/** A loaded or launched unit that no present machine has. */
export interface PendingUnit {
  readonly unit: string;
  /** The absent machine that the unit is assigned to. null: it is assigned to none. */
  readonly machine: string | null;
  readonly code: PendingCode;
  /** One short phrase. */
  readonly reason: string;
}

/** A unit that would move because of a change to other units. */
export interface SideEffect {
  readonly unit: string;
  /** Machines that the unit would leave. Sorted by id. */
  readonly leaves: readonly string[];
  /** Machines that would take the unit. Sorted by id. */
  readonly takes: readonly string[];
  /** One phrase. */
  readonly reason: string;
}

/**
 * - `successor-first`: the old copy runs until the new one is up on another machine.
 * - `in-place`: the unit is down while it is restarted.
 */
export const restartOrders = ['successor-first', 'in-place'] as const;

/** How a rolling change restarts a unit with a check while no other instance is up. */
export interface RestartWay {
  readonly order: (typeof restartOrders)[number];
  /** One phrase about the unit, which it calls "it". */
  readonly reason: string;
}

/**
 * The result of a dry run: the cluster after the leader has carried out everything that follows.
 */
export interface Preview {
  /** The requested units, in the order of the request. */
  readonly units: readonly Explanation[];
  /** Sorted by unit. */
  readonly others: readonly SideEffect[];
  /** By unit. Absent: no unit has one. */
  readonly ways?: ReadonlyMap<string, RestartWay>;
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
export const departures = ['moves', 'goes', 'waits', 'stays', 'held', 'failed'] as const;

export interface UnitDeparture {
  readonly unit: string;
  readonly type: (typeof departures)[number];
  /** null: it is not known yet, or the unit does not go. */
  readonly to: string | null;
  readonly order: MoveOrder | null;
  /** One phrase. null: there is nothing to explain. */
  readonly reason: string | null;
  /** Why a unit that stays may not go down with its machine now. Absent: it may. */
  readonly rebootRefusal?: string;
  /** The unit does not leave, is not global, and runs there. */
  readonly isLeftRunning: boolean;
  /** It is a finished job without `Once=yes`, so a move or a reboot runs it again. */
  readonly runsAgain?: true;
  /** A finished job stays in a drain, but this machine takes it over when its own one shuts down. */
  readonly takenOverBy?: string;
}

/** A unit that waits for its turn in a rolling change. */
interface WaitingUnit {
  /** One phrase. Units that wait for the same thing have the same one. */
  readonly reason: string;
  /** It does not get its turn unless a person does something. */
  readonly isStuck: boolean;
  /** It waits only for machines that are absent, or whose musterd was stopped. */
  readonly isAway?: true;
}

/**
 * Explains what the leader decides, and why. It works on every machine, from the given snapshot
 * alone. Only the leader knows how long a machine has been absent, so reasons mention that as a
 * condition.
 */
export interface Explainer {
  /** Returns null if nothing is stored about the unit. */
  explain(snapshot: ClusterSnapshot, unit: string): Explanation | null;
  /** Returns all pending units, sorted by name. Without any, the call is cheap. */
  pending(snapshot: ClusterSnapshot): readonly PendingUnit[];
  /**
   * Returns what would happen if `units` were stored and `destroyed` were removed. Nothing is
   * written.
   * @param files - unit files that are not stored yet: hash → text
   */
  preview(
    snapshot: ClusterSnapshot,
    change: {
      readonly units: readonly Unit[];
      readonly files: ReadonlyMap<string, string>;
      readonly destroyed: readonly string[];
      /** Units that would be destroyed only after `units` have been placed. */
      readonly destroyedLater?: readonly string[];
      /** Homes that would be stored as well. null removes one. */
      readonly homes?: ReadonlyMap<string, HomeContent | null>;
      /** The names in `units` whose new file would come as a rolling change. */
      readonly rolling?: readonly string[];
    },
  ): Preview;
  /** Says why units wait for their turn in a rolling change. Others are left out. */
  turns(snapshot: ClusterSnapshot, units: readonly string[]): ReadonlyMap<string, string>;
  /** Like `turns`, and says whether the waiting will end by itself. */
  waiting(snapshot: ClusterSnapshot, units: readonly string[]): ReadonlyMap<string, WaitingUnit>;
  /**
   * Says what each machine that has to reboot waits for, by its id. `isWaiting`: its drain cannot
   * begin now.
   * @param now - the time in ms since the epoch, and etcd's members; null: they are not known
   */
  reboots(
    snapshot: ClusterSnapshot,
    now: { readonly at: number; readonly members: readonly EtcdMember[] | null },
  ): ReadonlyMap<string, { readonly why: string; readonly isWaiting: boolean }>;
  /** Returns the moves that a rebalance would make now. */
  rebalance(snapshot: ClusterSnapshot): RebalancePlan;
  /** Returns what becomes of each unit of a machine that is drained, or would be. Sorted. */
  drain(snapshot: ClusterSnapshot, machine: string, isForced: boolean): readonly UnitDeparture[];
  /**
   * Returns the move of a unit and of those that have to go with it. A string is the reason why
   * they cannot be moved there now.
   */
  move(
    snapshot: ClusterSnapshot,
    unit: string,
    machine: string,
  ): Omit<RequestedMove, 'reason' | 'asker' | 'failedOn'> | string;
}
