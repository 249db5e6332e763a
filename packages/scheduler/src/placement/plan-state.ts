import type { PlacementChange } from '@muster/core/interfaces/leadership';
import type { Assignment, RescheduleHistory } from '@muster/core/model/assignment';
import type { StartedMove } from '@muster/core/model/move';
import type { RollingRequestGroup } from '@muster/core/model/rolling-update';
import { startTermination } from '../hosts/host.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import type { Model } from '../model/model.ts';
import { planReschedules, storedFailuresOf } from './failures.ts';
import type { PlanOptions, PendingRelocation, ReschedulePlan, UnplacedUnit } from './plan.ts';
import { copyKey } from '../hosts/copy-key.ts';
import type { CopyKey } from '../hosts/copy-key.ts';
import { CopyUptimeTimer } from './up-timer.ts';

/** The machines that should have a unit, with the role and the reason for each. */
export type DesiredPlacements = Map<string, Pick<Assignment, 'machine' | 'role' | 'reason'>>;

/** The mutable working state of one planning pass. */
export class PlanState {
  readonly model: Model;
  readonly options: PlanOptions;
  readonly changes: PlacementChange[] = [];
  readonly unplaced: UnplacedUnit[] = [];
  /** Units that have left their machine, or wait until others have left the new one. */
  readonly relocations = new Map<string, PendingRelocation>();
  /** Why this plan withdraws each copy. */
  readonly withdrawalReasons = new Map<CopyKey, string>();
  /**
   * Maps each preempted unit to the absent machine from which its replacer fails over. If that
   * machine is back, the eviction is not written.
   */
  readonly displacedBy = new Map<string, string>();
  /** The host reserved for each unit that cannot start yet. The unit is in that host's `placed`. */
  readonly reservations = new Map<string, Host>();
  /** The host reserved for each unit that was chosen together with its peers, or by a move. */
  readonly groupReservations = new Map<string, Host>();
  /** The move that each unit is in the middle of. */
  readonly activeMoves = new Map<string, StartedMove>();
  /** The placements that a move dictates for each of its units in this plan. */
  readonly movePlacements = new Map<string, DesiredPlacements>();
  /** The machine on which each unit is prepared as a successor, until it is the holder there. */
  readonly successors = new Map<string, Pick<StartedMove, 'to' | 'reason'>>();
  /** Copies that have `Assignment.isPaused` after this plan. All others lose it. */
  readonly paused = new Set<CopyKey>();
  /** Units whose old copy may not end yet, because their move is not complete. */
  readonly retainedCopies = new Set<string>();
  /**
   * The ledger of disruptions: units, and copies of global units, that count as down for
   * `MaxUnavailable=` although they may be up. Each step of the pass sees what the earlier ones have
   * spent. Moves and handovers are charged through their stored records.
   */
  readonly disrupted = new Set<string>();
  /** Copies whose turn in a rolling update has come, so that this plan gives them the new file. */
  readonly turns = new Set<CopyKey>();
  /** Templates and units in a rolling update of which no new copy has lasted `CanarySec=` yet. */
  readonly canaries = new Set<string>();
  /** The requests of each rolling update, with the blue-green stages that this plan stores. */
  readonly changeRequests = new Map<string, readonly RollingRequestGroup[]>();
  /** Copies that get the latest values of their credentials in this plan. */
  readonly credentialTurns = new Set<CopyKey>();
  /** The new `Assignment.restartOf` of each copy that gets one. Null clears the field. */
  readonly checkRestarts = new Map<CopyKey, string | null>();
  /** The new specs of units that get their new file on their next machine. */
  readonly renewing = new Map<string, UnitSpec>();
  /** The units whose placement is final in this plan. */
  readonly decided = new Set<string>();
  readonly upTimer: CopyUptimeTimer;
  readonly failing: ReschedulePlan;

  constructor(model: Model, options: PlanOptions) {
    this.model = model;
    this.options = options;
    this.upTimer = new CopyUptimeTimer(options);
    this.failing = planReschedules(model, options, this.upTimer);
  }
}

export function assignmentsOf(plan: PlanState, name: string): Assignment[] {
  const byMachine = plan.model.snapshot.assignments.get(name);
  if (byMachine === undefined) return [];
  if (byMachine.size === 1) return [...byMachine.values()];
  return [...byMachine.values()].sort((a, b) => (a.machine < b.machine ? -1 : 1));
}

/** Whether an operator has forgotten this failed machine, so that its assignments are removed. */
export function isMachineForgotten({ options }: PlanState, machine: string): boolean {
  return options.forgotten?.has(machine) === true && options.absentSince.has(machine);
}

export interface UnitOnHost {
  readonly unit: UnitSpec;
  readonly host: Host;
}

/** Evicts a unit from a present machine. It is placed again after it has ended there. */
export function evict(plan: PlanState, { unit, host }: UnitOnHost, reason: string): void {
  startTermination(host, unit.name, unit);
  plan.relocations.set(unit.name, { reason, to: null });
  plan.withdrawalReasons.set(copyKey(unit.name, host.id), reason);
}

/** Returns the maximum number of machines whose refusals are reported for an unplaced unit. */
export function maxReasonsFor({ options }: PlanState, name: string): number {
  return options.checkAllFor?.has(name) === true ? Infinity : (options.maxReasons ?? Infinity);
}

/** Returns the failure history to store in the unit's placement, or null for none. */
export function failuresToStore(
  { model, failing }: PlanState,
  name: string,
): RescheduleHistory | null {
  if (failing.recovered.has(name)) return null;
  return failing.moves.get(name)?.failures ?? storedFailuresOf(model, name);
}
