import type { Assignment, PlacementChange, PlacementFailures, StartedMove } from '@muster/core';
import { startTermination } from '../hosts/host.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import type { Model } from '../model/model.ts';
import { failuresOf } from './failures.ts';
import type { PlanOptions, ReschedulePlan, Relocation, Unplaced } from './plan.ts';
import { copyKey } from '../hosts/copy-key.ts';
import type { CopyKey } from '../hosts/copy-key.ts';
import type { UpTimer } from './up-timer.ts';

/** Where a unit should be, by machine. */
export type DesiredPlacements = Map<string, Pick<Assignment, 'machine' | 'role' | 'reason'>>;

/** A plan while it is being made. */
export interface PlanState {
  readonly model: Model;
  readonly options: PlanOptions;
  readonly changes: PlacementChange[];
  readonly unplaced: Unplaced[];
  /** Units that have left their machine, or wait until others have left the new one. */
  readonly relocations: Map<string, Relocation>;
  /** copy → why this plan withdraws it. */
  readonly withdrawalReasons: Map<CopyKey, string>;
  /**
   * unit that is evicted for another one → the absent machine from which that other unit comes. If
   * this machine is back, the eviction is not written.
   */
  readonly displacedBy: Map<string, string>;
  /** unit → the host on which it has a reservation. The unit is in `placed` of that host. */
  readonly reservations: Map<string, Host>;
  /** unit → the host that was reserved when it was chosen together with units that it follows. */
  readonly groupReservations: Map<string, Host>;
  /** unit → the move that it is part of. */
  readonly activeMoves: Map<string, StartedMove>;
  /** unit → the placements that its move requires now. */
  readonly movePlacements: Map<string, DesiredPlacements>;
  /** unit → the machine that has it as a successor, until it is the holder there. */
  readonly successors: Map<string, Pick<StartedMove, 'to' | 'reason'>>;
  /** Copies that have `Assignment.isPaused` after this plan. All others lose it. */
  readonly paused: Set<CopyKey>;
  /** Units whose old copy may not end yet, because their move is not complete. */
  readonly retainedCopies: Set<string>;
  /** Copies whose turn has come, so that they get their new content in this plan. */
  readonly turns: Set<CopyKey>;
  /** Templates and units whose change no copy has proven for `CanarySec=` yet. */
  readonly canaries: Set<string>;
  /** Copies that get the latest values of their credentials in this plan. */
  readonly credentialTurns: Set<CopyKey>;
  /** copy → the `Assignment.restartOf` that it gets in this plan; null: it loses it. */
  readonly checkRestarts: Map<CopyKey, string | null>;
  /** unit → the unit with its new content, which it gets on the next machine that it comes to. */
  readonly renewing: Map<string, UnitSpec>;
  /** Units that are decided: nothing moves them any more in this plan. */
  readonly decided: Set<string>;
  readonly upTimer: UpTimer;
  readonly failing: ReschedulePlan;
  /** Times in boot-clock ms at which the same model leads to another plan. */
  readonly deadlines: number[];
}

export function assignmentsOf(plan: PlanState, name: string): Assignment[] {
  const byMachine = plan.model.snapshot.assignments.get(name);
  if (byMachine === undefined) return [];
  if (byMachine.size === 1) return [...byMachine.values()];
  return [...byMachine.values()].sort((a, b) => (a.machine < b.machine ? -1 : 1));
}

/** Whether an operator has forgotten the absent machine, so that no assignments to it are kept. */
export function isForgotten({ options }: PlanState, machine: string): boolean {
  return options.forgotten?.has(machine) === true && options.absentSince.has(machine);
}

/** Evicts a unit from a present machine. It is placed again after it has ended there. */
export function evict(
  plan: PlanState,
  { unit, host, reason }: { unit: UnitSpec; host: Host; reason: string },
): void {
  startTermination(host, unit.name, unit);
  plan.relocations.set(unit.name, { reason, to: null });
  plan.withdrawalReasons.set(copyKey(unit.name, host.id), reason);
}

/** How many reasons of machines are reported for a unit that cannot be placed. */
export function maxReasonsFor({ options }: PlanState, name: string): number {
  return options.checkAllFor?.has(name) === true ? Infinity : (options.maxReasons ?? Infinity);
}

/** The failures to be stored with the placement; null: none. */
export function failuresToStore(
  { model, failing }: PlanState,
  name: string,
): PlacementFailures | null {
  if (failing.recovered.has(name)) return null;
  return failing.moves.get(name)?.failures ?? failuresOf(model, name);
}
