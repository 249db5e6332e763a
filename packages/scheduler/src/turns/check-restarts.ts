import type { Assignment } from '@muster/core/model/assignment';
import { maxUnavailableCount } from '@muster/core/options/availability';
import { isMarkedForRollback, rollingUpdateOf } from '@muster/core/status/failed-change';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { copyKey } from '../hosts/copy-key.ts';
import { conditionOn, healthStatusOn, isRunning, upToDateState } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { assignedSpecOn } from '../model/rolling-units.ts';
import type { PlanState } from '../placement/plan-state.ts';
import { holdersOf } from './turn-context.ts';
import { isSchedulable } from '../hosts/host.ts';
import { movingUnits } from '../model/stored-moves.ts';
import { DisruptionBudget } from '../moves/disruption-budget.ts';
import { allowsDowntime } from './readiness.ts';

const maxIntervalMs = 15 * 60_000;

/**
 * Decides which copies are restarted now for `CheckRestartSec=`, or because their files were
 * replaced. A copy keeps `Assignment.restartOf` until it is up again, so that any leader can count
 * it against `MaxUnavailable=`. This has to run after the turns are decided.
 */
export function decideCheckRestarts(plan: PlanState): void {
  const { unhealthy, specs, instances } = plan.model;
  const groups = new Map<string, Iterable<string>>();
  for (const name of unhealthy) {
    const template = specs.get(name)?.requirements.isGlobal === true ? null : templateOf(name);
    groups.set(template ?? name, instances.get(template ?? '') ?? [name]);
  }
  for (const names of groups.values()) decideGroup(plan, [...names].sort());
}

/** Whether `decideCheckRestarts` has something to do for the unit, now or later. */
export function needsCheckRestartDecision(model: Model, name: string): boolean {
  for (const copy of model.snapshot.assignments.get(name)?.values() ?? []) {
    if (copy.restartOf !== undefined || runWithOldFiles(model, copy) !== null) return true;
    const isUnhealthy = healthStatusOn(model, name, copy.machine) === 'failing';
    if (isUnhealthy && restartMsOf(model, copy) !== null) return true;
  }
  return false;
}

function decideGroup(plan: PlanState, names: readonly string[]): void {
  const { model } = plan;
  const holders = names.flatMap((name) => holdersOf(model, name));
  // Clear the mark on absent machines: another copy may use that restart slot meanwhile.
  for (const { unit, machine, restartOf } of holders)
    if (restartOf !== undefined && !model.hosts.has(machine))
      plan.checkRestarts.set(copyKey(unit, machine), null);
  const copies = holders.filter(
    ({ desiredState, machine }) => desiredState === 'launched' && model.hosts.has(machine),
  );
  // Moving units are skipped, because changing their assignment would cancel the move.
  const moving = movingUnits(model.snapshot);
  const budget = new DisruptionBudget(model, 'update', plan.disrupted);
  const taken = new Set(
    copies.filter((copy) => copy.restartOf !== undefined || isBeingStarted(plan, copy)),
  );
  for (const copy of copies) {
    const { unit, machine, restartOf } = copy;
    if (moving.has(unit) || !canAct(model, copy)) continue;
    const restartMs = restartMsOf(model, copy);
    if (restartOf !== undefined && isRestartOver(plan, copy)) {
      plan.checkRestarts.set(copyKey(unit, machine), null);
      continue;
    }
    const unhealthyRun = restartMs === null ? null : dueRun(plan, copy, restartMs);
    const run = runWithOldFiles(model, copy) ?? unhealthyRun;
    const limit = assignedSpecOn(model, unit, machine)?.requirements.availability.maxUnavailable;
    if (run === null || limit === undefined || hasTurn(plan, copy)) continue;
    // A rollback restarts the copy in any case.
    if (isMarkedForRollback(rollingUpdateOf(model.snapshot, unit)?.failures ?? [], copy)) continue;
    // The copy counts as down already, so `MaxUnavailable=0` does not forbid its restart.
    const most = Math.max(1, maxUnavailableCount(limit, copies.length));
    const rank = taken.has(copy) ? [...taken].indexOf(copy) : taken.size;
    if (rank >= most || !spendBudget(model, budget, copy)) continue;
    taken.add(copy);
    plan.checkRestarts.set(copyKey(unit, machine), run);
  }
}

/** Charges the restart of a copy that is up, or returns false if the budget does not allow it. */
function spendBudget(
  model: Model,
  budget: DisruptionBudget,
  { unit, machine }: Assignment,
): boolean {
  const spec = assignedSpecOn(model, unit, machine);
  if (spec === undefined || !isRunning(model, unit, machine) || !allowsDowntime(spec)) return true;
  if (spec.requirements.isGlobal) return budget.spendCopy(spec, machine);
  if (budget.refusal(spec) !== null) return false;
  budget.spend(spec);
  return true;
}

/** Returns the id of an invocation whose files were replaced, unless its restart was requested. */
function runWithOldFiles(model: Model, { unit, machine, restartOf }: Assignment): string | null {
  const state = upToDateState(model, unit, machine);
  const isReplaced = state?.problemDetails?.code === 'files-replaced';
  return isReplaced && state.invocationId !== restartOf ? state.invocationId : null;
}

function isRestartOver(plan: PlanState, copy: Assignment): boolean {
  const { model } = plan;
  const { unit, machine, restartOf } = copy;
  if (assignedSpecOn(model, unit, machine)?.requirements.files === undefined)
    return restartMsOf(model, copy) === null || isUpAgain(plan, copy);
  // The old invocation runs on while its restart is blocked, as by a bundle that cannot be fetched.
  const state = upToDateState(model, unit, machine);
  const isBlocked = state?.problem != null && state.invocationId === restartOf;
  return !isBlocked && isUpAgain(plan, copy);
}

/**
 * Whether a restarted copy has been up for two check intervals. It needs only one passing probe and
 * the others need two, so this lets them recover from a shared outage without a restart.
 */
function isUpAgain({ model, upTimer }: PlanState, copy: Assignment): boolean {
  const { unit, machine } = copy;
  if (!isRunning(model, unit, machine)) return false;
  const { intervalMs = 0, timeoutMs = 0 } =
    assignedSpecOn(model, unit, machine)?.requirements.check ?? {};
  return upTimer.hasRunLasted(`${copyKey(unit, machine)} up again`, 2 * intervalMs + timeoutMs);
}

/**
 * Returns the id of an invocation that has been unhealthy long enough for a restart, or null. The
 * time that earlier invocations were unhealthy is added, which gives an exponential backoff.
 */
function dueRun(
  { model, upTimer }: PlanState,
  { unit, machine, restartOf }: Assignment,
  restartMs: number,
): string | null {
  const isUnhealthy = healthStatusOn(model, unit, machine) === 'failing';
  if (!isUnhealthy && restartOf === undefined) return null;
  const first = upTimer.since(`${copyKey(unit, machine)} unhealthy`);
  const run = upToDateState(model, unit, machine)?.invocationId ?? null;
  if (!isUnhealthy || run === null || run === restartOf) return null;
  const since = upTimer.since(`${copyKey(unit, machine)} unhealthy in ${run}`);
  const due = since + Math.max(restartMs, Math.min(maxIntervalMs, restartMs + since - first));
  return upTimer.isDue(due) ? run : null;
}

function restartMsOf(model: Model, { unit, machine }: Assignment): number | null {
  return assignedSpecOn(model, unit, machine)?.requirements.check?.restartMs ?? null;
}

/** Whether the copy can be restarted now. Where musterd is stopped, its state may be stale. */
function canAct({ hosts, snapshot, unreadableUnits }: Model, copy: Assignment): boolean {
  const isRebooting = snapshot.maintenance.get(copy.machine)?.task?.state === 'rebooting';
  return isSchedulable(hosts.get(copy.machine)) && !isRebooting && !unreadableUnits.has(copy.unit);
}

function hasTurn({ turns, credentialTurns }: PlanState, { unit, machine }: Assignment): boolean {
  return turns.has(copyKey(unit, machine)) || credentialTurns.has(copyKey(unit, machine));
}

/** Whether the copy is down for a moment, as in a rolling update or a move. */
function isBeingStarted(plan: PlanState, copy: Assignment): boolean {
  const condition = conditionOn(plan.model, copy.unit, copy.machine);
  const isOnItsWay = condition === 'starting' || condition === 'changing';
  return hasTurn(plan, copy) || (isOnItsWay && canAct(plan.model, copy));
}
