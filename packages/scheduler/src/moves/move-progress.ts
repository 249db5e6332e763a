/*
 * How the leader moves running units to another machine.
 *
 * Drains, rebalances, users and rolling updates all move units in this way. A move takes a unit and
 * all that `MachineOf=` ties to it. It is first stored, in the record `moves` or `rebalance`, and
 * only a later plan changes an assignment for it. The record does not say how far a move is. Each
 * plan derives that from the assignments and the units' states, so any leader can continue it.
 *
 * Each unit goes through the steps `waits`, `leaves`, `arrives` and `there` (see `Step`), in one of
 * two orders:
 *
 * - `successor-first`: the new machine becomes the holder at once, so `leaves` is skipped. The old
 *   copy runs on as `released` until the new ones have been up for `MinReadySec=`, and the proxies
 *   reach them (`proxy-reach.ts` in core). This is only for services that may run twice, which
 *   excludes `OnPartition=stop` and a pin.
 * - `stop-first`: the new machine fetches images and files while the old copy still runs
 *   (`successors.ts`). The old copy is then stopped, and the unit is assigned to the new machine
 *   once it has ended. Its room there is reserved meanwhile.
 *
 * Before a move begins, the timers and other triggers among its units are paused until their jobs
 * have ended (`triggered-jobs.ts`). A move ends in one of three ways:
 *
 * - `done`: all units are up on the new machine, and run nowhere else.
 * - `void`: nothing is left to move, or the move cannot begin any more, for example because a unit
 *   has changed or the new machine can no longer take it.
 * - `fails`: a unit has failed on the new machine. If all old copies still run, they become the
 *   holders again. `mover.ts` decides what follows: a drain tries up to three machines, and so does
 *   a rolling update unless a health check has failed, while a user's move goes back. Units that
 *   were down before the move get no further attempt.
 *
 * These rules must always hold:
 *
 * - A decision may be out of date when its move begins. So the constraints are checked again then,
 *   and so is `MaxUnavailable=` before a rolling update, a rebalance or an unforced drain stops a unit.
 * - No old copy of a `successor-first` move is given up until all new ones have proved themselves,
 *   so that the units can go back together.
 * - A leader that inherits such a move keeps the old copies for one more lease time
 *   (`placement/released.ts`). The new machine may have been the previous leader, and its units
 *   would seem to be up until its lease expires.
 */

import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import { movesUnderWay } from '@muster/core/model/move';
import type { PlannedMove, RequestedMove, StartedMove } from '@muster/core/model/move';
import { parseMachineOf } from '@muster/core/options/machine-of';
import { isActive } from '@muster/core/status/activity';
import { rollingUpdateOf } from '@muster/core/status/failed-change';
import { describeFailedOutcome } from '@muster/core/status/failure-phrases';
import { DisruptionBudget } from './disruption-budget.ts';
import type { BudgetRefusal } from './disruption-budget.ts';
import { judgeReach, mayReplaceOldCopy } from '../placement/availability.ts';
import { evict } from '../placement/plan-state.ts';
import type { DesiredPlacements, PlanState } from '../placement/plan-state.ts';
import { addUnit, isSchedulable, removeUnit, startTermination } from '../hosts/host.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import {
  failureVerb,
  hasFailedOn,
  hasReachedDesiredState,
  healthStatusOn,
  isLaunched,
  isLoadedOrLaunched,
  reportedState,
  servesWhileUnhealthy,
} from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { assignedSpecOn, pendingSpecForMove } from '../model/rolling-units.ts';
import { groupRejectionReason } from '../selection/group-filter.ts';
import type { MoveProgress, MoveState, Plan } from '../placement/plan.ts';
import { withWarmUpStage } from './move-slots.ts';
import {
  isMoveCanceled,
  keepSuccessors,
  mayBecomeHealthySoon,
  prepareSuccessors,
} from './successors.ts';
import { nextJobPauseStep, triggeredJobs } from './triggered-jobs.ts';
import type { TriggeredJobs } from './triggered-jobs.ts';
import { latestChangeRevision } from '../model/credential-index.ts';
import { copyKey } from '../hosts/copy-key.ts';

/** Advances the stored moves by one step. It has to run before their units are placed. */
export function continueMoves(plan: PlanState): Pick<Plan, 'moves' | 'requestedMoves'> {
  const { model } = plan;
  const rebalance = model.snapshot.rebalance?.moves ?? [];
  const requested = movesUnderWay(model.snapshot.moves);
  const stopped = [...rebalance, ...requested].flatMap((move) =>
    move.order === 'stop-first'
      ? move.units.filter((unit, i) => stepOf(model, move, unit, i) !== 'waits')
      : [],
  );
  const budget = new DisruptionBudget(model, 'move', new Set([...stopped, ...plan.disrupted]));
  const continued = <Move extends StartedMove>(move: Move): MoveState<Move> => {
    const progress = continueMove(plan, move, budget);
    keepSuccessors(plan, move, progress);
    return { move, progress };
  };
  const moves = rebalance.map(continued);
  return { moves, requestedMoves: requested.map((move) => withWarmUpStage(plan, continued(move))) };
}

/**
 * The progress of one unit of a move:
 * - `waits`: it has not been moved yet.
 * - `leaves`: it has lost its old machine and is not assigned to the new one yet.
 * - `arrives`: it is assigned to the new machine, but is not up there yet, or still runs elsewhere.
 * - `failed`: it does not run on the new machine, or is flapping there.
 * - `there`: it is up on the new machine and nowhere else.
 * - `gone`: it should not run any more, was placed elsewhere or has to stay, so the move ignores it.
 */
type Step = 'waits' | 'leaves' | 'arrives' | 'failed' | 'there' | 'gone';

function continueMove(plan: PlanState, move: StartedMove, budget: DisruptionBudget): MoveProgress {
  const { model } = plan;
  const steps = new Map(move.units.map((unit, i) => [unit, stepOf(model, move, unit, i)]));
  for (const [unit, step] of steps) steps.set(unit, afterWaiting(plan, move, unit, step));
  const at = (...wanted: readonly Step[]): string[] =>
    move.units.filter((unit) => wanted.some((step) => steps.get(unit) === step));
  for (const unit of at('leaves', 'arrives')) plan.activeMoves.set(unit, move);
  if (isRolling(move)) {
    const hasBegun = at('waits').length < move.units.length;
    const isNeeded = move.units.some(
      (unit) =>
        pendingSpecForMove(model, unit) !== undefined || model.credentials.outdated.has(unit),
    );
    if (!hasBegun && !(isNeeded && isMoveForLatestChange(model, move))) return { type: 'void' };
    for (const unit of at('waits', 'leaves')) {
      const next = pendingSpecForMove(model, unit);
      if (next !== undefined) plan.renewing.set(unit, next);
    }
  }
  const [failed] = at('failed');
  if (failed !== undefined) {
    const reason = failurePhrase(plan, failed, move.to);
    const isReverted = revertMove(plan, move, { reason, except: at('gone') });
    // A shutdown of the new machine is not the change's fault, so the unit gets another turn.
    const isShutDown = model.snapshot.machines.get(move.to)?.isShuttingDown === true;
    if (isReverted && isShutDown && isRolling(move)) return { type: 'void' };
    return { type: 'fails', reason, isReverted };
  }
  if (at('waits').length > 0) {
    const isUntouched = at('leaves', 'arrives', 'there').length === 0;
    // Cancel the move if a changed unit would stay behind, or `MachineOf=` would stop a unit.
    const staysBehind = at('gone').some((unit) => isAssignedTo(model, unit, move.from));
    if (isUntouched && staysBehind) return { type: 'void' };
    const progress = tryToBegin(plan, move, at('waits'), { isUntouched, budget });
    if (progress !== null) return progress;
  }
  reserveTarget(plan, move, at('leaves'));
  const active = at('leaves', 'arrives', 'there');
  if (active.length === 0) return { type: 'void' };
  if (isWithData(move) && at('leaves', 'arrives').length === 0) return { type: 'done' };
  // Use `filter`, not `some`: the first call of `mayReplaceOldCopy` for a unit starts its timers.
  if (active.filter((unit) => !mayReplaceOldCopy(plan, unit, move.to)).length === 0) {
    return { type: at('arrives').length === 0 ? 'done' : 'moves' };
  }
  for (const unit of active) plan.retainedCopies.add(unit);
  return { type: 'moves' };
}

/** Corrects a step by what depends on time: a check may still pass, or the proxies' time is over. */
function afterWaiting(plan: PlanState, move: StartedMove, unit: string, step: Step): Step {
  if (step === 'failed') return mayBecomeHealthySoon(plan, unit, move) ? 'arrives' : step;
  if (step !== 'arrives' && step !== 'there') return step;
  return judgeReach(plan, { unit, machine: move.to }).type === 'failed' ? 'failed' : step;
}

/** Describes a failure with the health check's result, since the copy's state will be deleted. */
function failurePhrase(plan: PlanState, unit: string, machine: string): string {
  const { model } = plan;
  const reach = judgeReach(plan, { unit, machine });
  if (reach.type === 'failed') return `${unit} failed on ${machine}: ${reach.reason}`;
  const state = reportedState(model, unit, machine);
  const isUnhealthy = state !== null && healthStatusOn(model, unit, machine) === 'failing';
  const why = isUnhealthy ? `: ${describeFailedOutcome(state)}` : '';
  return `${unit} ${failureVerb(model, unit, machine)} on ${machine}${why}`;
}

/**
 * Starts the move, or prepares it. Returns null if it is dropped, which resumes paused triggers.
 * @param names - the units of the move that are still on their old machine
 */
function tryToBegin(
  plan: PlanState,
  move: StartedMove,
  names: readonly string[],
  { isUntouched, budget }: { isUntouched: boolean; budget: DisruptionBudget },
): MoveProgress | null {
  const { model } = plan;
  const unpaused = names.filter(
    (name) => model.snapshot.assignments.get(name)?.get(move.from)?.isPaused !== true,
  );
  const isPaused = unpaused.length < names.length;
  const preparing = isUntouched && !isPaused ? prepareSuccessors(plan, move, names) : null;
  if (preparing !== null) return preparing;
  const refusal = stopRefusal(plan, unpaused, { move, budget });
  // Do not keep triggers paused while waiting for a blocker that may last long.
  if (refusal !== null) return refusal.isFinal || isPaused ? null : { type: 'moves' };
  const route = routeOf(plan, move, names);
  if (route === null) return null;
  const jobs = jobsAwaitedByMove(model, move);
  if (jobs.refusal !== null) return null;
  const pause = nextJobPauseStep(model, jobs);
  if (pause.waitsFor === null) {
    begin(plan, move, route);
    return { type: 'begins' };
  }
  if (isUntouched && (isMoveCanceled(model, move) || hasLostItsDrain(model, move))) return null;
  for (const { unit, machine } of pause.copies) plan.paused.add(copyKey(unit, machine));
  return { type: 'moves' };
}

/** The jobs that a move waits for on its old machine. A forced drain waits for none. */
export function jobsAwaitedByMove(model: Model, { units, from }: PlannedMove): TriggeredJobs {
  const isForced = model.snapshot.maintenance.get(from)?.task?.isForced === true;
  return triggeredJobs(model, isForced ? [] : units, from);
}

function hasLostItsDrain({ snapshot }: Model, move: StartedMove | RequestedMove): boolean {
  if (!('asker' in move) || move.asker.type !== 'drain') return false;
  return snapshot.maintenance.get(move.asker.machine)?.task?.state !== 'draining';
}

function stepOf(model: Model, move: StartedMove, unit: string, i: number): Step {
  const { from, to, revisions, units } = move;
  const { snapshot, specs, unreadableUnits } = model;
  if (!isLoadedOrLaunched(model, unit) || unreadableUnits.has(unit) || !specs.has(unit))
    return 'gone';
  const assignments = liveAssignments(model, unit);
  const holder = assignments.find(isHolder);
  if (holder === undefined) return mayHaveLostItsPeer(model, unit, units) ? 'gone' : 'leaves';
  const isAsDecided = holder.modRevision === revisions[i] || holder.isPaused === true;
  if (holder.machine === from && isAsDecided) return 'waits';
  if (holder.machine !== to) return 'gone';
  // It waits for a user, who may also want to move it back to its data.
  if (reportedState(model, unit, to)?.awaitsData?.needsRestore) return 'gone';
  // The old copy cannot take over any more, and moving back would stop the one with the requests.
  const isLast = move.order === 'successor-first' && assignments.length === 1;
  if (isLast && servesWhileUnhealthy(model, unit, to)) return 'gone';
  if (hasFailedItsChange(model, holder) || hasFailedOn(model, unit, to)) return 'failed';
  const reporting = [...(snapshot.states.get(unit)?.keys() ?? [])];
  const isAlone = assignments.length === 1 && reporting.every((machine) => machine === to);
  return isAlone && hasReachedDesiredState(model, unit, to) ? 'there' : 'arrives';
}

/** A stored failure counts even if systemd has started the copy again. */
function hasFailedItsChange({ snapshot }: Model, { unit, machine, hash }: Assignment): boolean {
  const failures = rollingUpdateOf(snapshot, unit)?.failures ?? [];
  return failures
    .filter(({ isRestart }) => isRestart !== true)
    .some((each) => each.unit === unit && each.machine === machine && each.hash === hash);
}

/** Whether the units may be stopped whatever `MaxUnavailable=` says. */
function isExempt(model: Model, move: StartedMove): boolean {
  if (!('asker' in move)) return false;
  const { asker, failedOn } = move as RequestedMove;
  if (asker.type === 'rolling') return false;
  // A unit that has failed on its new machine is down already.
  if (asker.type === 'user' || failedOn.includes(move.from)) return true;
  return model.snapshot.maintenance.get(asker.machine)?.task?.isForced === true;
}

/** Checks `MaxUnavailable=` again, as other units may have gone down since the move was decided. */
function stopRefusal(
  { model }: PlanState,
  names: readonly string[],
  { move, budget }: { readonly move: StartedMove; readonly budget: DisruptionBudget },
): BudgetRefusal | null {
  if (move.order === 'successor-first') return null;
  const launched = names.filter((name) => isLaunched(model, name));
  const units = launched.flatMap((name) => model.specs.get(name) ?? []);
  for (const unit of isExempt(model, move) ? [] : units) {
    const refusal = budget.refusal(unit);
    // A rebalance does not wait, because it can choose another move.
    if (refusal !== null) return 'asker' in move ? refusal : { ...refusal, isFinal: true };
  }
  for (const unit of units) budget.spend(unit);
  return null;
}

interface Route {
  readonly from: Host;
  readonly to: Host;
  readonly units: readonly UnitSpec[];
  /** The specs that the units have on the new machine, which are newer in a rolling update. */
  readonly arriving: readonly UnitSpec[];
}

/** Resolves the hosts and units of a move. Returns null if the move is no longer possible. */
function routeOf(plan: PlanState, move: StartedMove, names: readonly string[]): Route | null {
  const { hosts } = plan.model;
  const [from, to] = [hosts.get(move.from), hosts.get(move.to)];
  if (!isSchedulable(from) || !isSchedulable(to)) return null;
  const units = names.flatMap((name) => from.placed.get(name) ?? []);
  if (units.length < names.length) return null;
  if (names.some((name) => liveAssignments(plan.model, name).length !== 1)) return null;
  const arriving = units.map((unit) => plan.renewing.get(unit.name) ?? unit);
  for (const { name } of units) removeUnit(from, name);
  const refused = groupRejectionReason(plan.model, arriving, to);
  for (const unit of units) addUnit(from, unit);
  return refused === null ? { from, to, units, arriving } : null;
}

function begin(plan: PlanState, move: StartedMove, { from, to, units, arriving }: Route): void {
  for (const unit of units) {
    plan.activeMoves.set(unit.name, move);
    if (move.order === 'stop-first') evict(plan, { unit, host: from }, move.reason);
    else plan.movePlacements.set(unit.name, handOver(plan, move, { unit, from }));
  }
  for (const unit of arriving) {
    addUnit(to, unit);
    if (move.order === 'stop-first') plan.groupReservations.set(unit.name, to);
  }
}

/** `move --with-data` starts its units only after the move, so `MinReadySec=` would be downtime. */
function isWithData(move: StartedMove | RequestedMove): boolean {
  return 'asker' in move && move.asker.type === 'user' && move.wasDown === true;
}

/** Whether the move is part of a rolling update, and so gives its units their new file. */
function isRolling(move: StartedMove): move is RequestedMove {
  return 'asker' in move && (move as RequestedMove).asker.type === 'rolling';
}

/** Whether the move belongs to the units' latest rolling update, not to a superseded one. */
export function isMoveForLatestChange(model: Model, { asker, units }: RequestedMove): boolean {
  if (asker.type !== 'rolling') return false;
  return units.some((unit) => latestChangeRevision(model, unit) === asker.unitRevision);
}

/** Whether the unit is wanted, and has a holder assignment on this machine. */
function isAssignedTo(model: Model, name: string, machine: string): boolean {
  const assignment = model.snapshot.assignments.get(name)?.get(machine);
  return isLoadedOrLaunched(model, name) && assignment !== undefined && isHolder(assignment);
}

/**
 * Whether the unit has `MachineOf=`, and a member or named peer of its group was unloaded or
 * destroyed. The unit may then never be placed, so the move must not wait for it. If its own peer
 * still exists, normal placement takes it there.
 */
function mayHaveLostItsPeer(model: Model, name: string, group: readonly string[]): boolean {
  const peersOf = (unit: string): readonly string[] =>
    model.specs.get(unit)?.requirements.machineOf ?? [];
  if (peersOf(name).length === 0) return false;
  const named = group.flatMap(peersOf).filter((peer) => parseMachineOf(peer).type === 'name');
  return [...group, ...named].some((unit) => !isLoadedOrLaunched(model, unit));
}

/** Returns the unit's assignments without successors and released copies on absent machines. */
export function liveAssignments({ snapshot, hosts }: Model, name: string): Assignment[] {
  const stored = [...(snapshot.assignments.get(name)?.values() ?? [])];
  return stored.filter(
    ({ role, machine }) => role === 'holder' || (role === 'released' && hosts.has(machine)),
  );
}

/** Returns the unit's new placement, plus its released copies on absent machines. */
function withAbsentCopies(
  { model: { snapshot, hosts } }: PlanState,
  name: string,
  place: Pick<Assignment, 'machine' | 'role' | 'reason'>,
): DesiredPlacements {
  const stored = [...(snapshot.assignments.get(name)?.values() ?? [])];
  const absent = stored.filter(({ role, machine }) => role === 'released' && !hosts.has(machine));
  return new Map([...absent, place].map((each) => [each.machine, each]));
}

/** Makes the new machine the holder. The old copy of a launched unit stays as a released one. */
function handOver(
  plan: PlanState,
  { to, reason }: StartedMove,
  { unit, from }: { readonly unit: UnitSpec; readonly from: Host },
): DesiredPlacements {
  const { name } = unit;
  startTermination(from, name, unit);
  const wanted = withAbsentCopies(plan, name, { machine: to, role: 'holder', reason });
  if (isLaunched(plan.model, name)) {
    wanted.set(from.id, { machine: from.id, role: 'released', reason });
  } else plan.withdrawalReasons.set(copyKey(name, from.id), reason);
  return wanted;
}

/** Reserves the new machine for units that have left the old one. */
function reserveTarget(plan: PlanState, move: StartedMove, names: readonly string[]): void {
  const { hosts, specs } = plan.model;
  for (const name of names) {
    if (!plan.relocations.has(name)) plan.relocations.set(name, { reason: move.reason, to: null });
  }
  const to = hosts.get(move.to);
  const units = names.flatMap((name) => plan.renewing.get(name) ?? specs.get(name) ?? []);
  if (!isSchedulable(to) || groupRejectionReason(plan.model, units, to) !== null) return;
  for (const unit of units) {
    addUnit(to, unit);
    plan.groupReservations.set(unit.name, to);
  }
}

/**
 * Makes the released copies on the old machine the holders again, for all units of the move.
 * Changes nothing and returns false if one of them has stopped or may not stay there.
 */
function revertMove(
  plan: PlanState,
  { units: all, from, to }: StartedMove,
  { reason, except }: { readonly reason: string; readonly except: readonly string[] },
): boolean {
  const { hosts, specs, snapshot } = plan.model;
  const names = all.filter((name) => !except.includes(name));
  const [origin, target] = [hosts.get(from), hosts.get(to)];
  const areUp = names.every((name) => {
    const isReleased = snapshot.assignments.get(name)?.get(from)?.role === 'released';
    return isReleased && isActive(reportedState(plan.model, name, from));
  });
  if (!isSchedulable(origin) || target === undefined || !areUp) return false;
  const units = names.flatMap((name) => assignedSpecOn(plan.model, name, from) ?? []);
  for (const { name } of units) removeUnit(target, name);
  const refused = groupRejectionReason(plan.model, units, origin);
  if (refused !== null) {
    for (const unit of units.flatMap(({ name }) => specs.get(name) ?? [])) addUnit(target, unit);
    return false;
  }
  const place = { machine: from, role: 'holder' as const, reason: `it runs there and ${reason}` };
  for (const unit of units) {
    addUnit(origin, unit);
    plan.movePlacements.set(unit.name, withAbsentCopies(plan, unit.name, place));
    plan.withdrawalReasons.set(copyKey(unit.name, to), `${reason}, and it runs on ${from}`);
  }
  return true;
}
