import { isHolder } from '@muster/core/model/assignment';
import { waitsForTurn } from '@muster/core/model/rolling-update';
import type {
  RollingUpdate,
  RollingUpdateFields,
  ChangeWrite,
} from '@muster/core/model/rolling-update';
import { rollingUpdateOf, findBlockingFailure } from '@muster/core/status/failed-change';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { copyKey, parseCopyKey } from '../hosts/copy-key.ts';
import { hasReachedDesiredState } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import type { Plan } from '../placement/plan.ts';
import type { PlanState } from '../placement/plan-state.ts';
import { hasRunningAgent } from './members.ts';
import { workloadOf } from '../model/workload.ts';
import type { ChangeMember } from '../model/workload.ts';
import { truncateChangeRecord } from './record-size.ts';
import { evaluateRollingUpdate } from './evaluate-update.ts';
import type { RollingUpdateStatus } from './evaluate-update.ts';
import { chargeRollbacks, copiesRestartedWith, markForRollback } from './rollbacks.ts';

/** The evaluations of rolling updates, by the name of the template or unit. */
type StatusByName = ReadonlyMap<string, RollingUpdateStatus>;

/**
 * Evaluates the rolling updates that are in progress or about to begin. It has to run before moves
 * and turns are decided, and `planChangeRecordWrites` after them.
 */
export function evaluateRollingUpdates(plan: PlanState): StatusByName {
  const { pending, snapshot } = plan.model;
  const reviews = new Map<string, RollingUpdateStatus>();
  const waiting = [...pending.keys()].map((unit) => templateOf(unit) ?? unit);
  for (const name of [...new Set([...snapshot.changes.keys(), ...waiting])].sort()) {
    // A record that cannot be parsed is left alone, and the change goes on without one.
    if (snapshot.corrupt.some(({ key }) => key.endsWith(`/change/${name}`))) continue;
    const stored = snapshot.changes.get(name) ?? null;
    if (stored === null && !canBegin(plan.model, name)) continue;
    const review = evaluateRollingUpdate(plan, name, stored);
    reviews.set(name, review);
    plan.changeRequests.set(name, review.record.requests);
    if (review.awaitsCanary) plan.canaries.add(name);
  }
  for (const { rollbacks } of reviews.values())
    for (const member of rollbacks) rollBackCompanions(plan.model, reviews, member);
  for (const { record } of reviews.values()) chargeRollbacks(plan, record.failures);
  for (const name of lostMembers(plan)) if (!reviews.has(name)) updateLostCopies(plan, name);
  return reviews;
}

function canBegin(model: Model, name: string): boolean {
  const { units, waiting } = workloadOf(model, name);
  const isUnplaced = (unit: string): boolean =>
    model.pending.has(unit) && !model.snapshot.assignments.has(unit);
  return (
    waiting.some(({ copy }) => hasRunningAgent(model, copy.machine)) ||
    units.some((unit) => isUnplaced(unit.name))
  );
}

/** Returns the templates and units of which a copy waits for its turn on a lost machine. */
function lostMembers({ model: { assigned, snapshot }, options }: PlanState): Set<string> {
  const names = new Set<string>();
  for (const machine of options.absentSince.keys()) {
    for (const name of assigned.get(machine) ?? []) {
      const [unit, copy] = [snapshot.units.get(name), snapshot.assignments.get(name)?.get(machine)];
      if (unit !== undefined && copy !== undefined && isHolder(copy) && waitsForTurn(unit, copy))
        names.add(templateOf(name) ?? name);
    }
  }
  return names;
}

/**
 * After a completed change, assigns the new file to copies that are tied to a lost machine. That
 * machine would otherwise boot with the old file, and keep it while a later change is stuck.
 */
function updateLostCopies({ model, options, turns }: PlanState, name: string): void {
  const { waiting, updated } = workloadOf(model, name);
  const available = new Set(
    updated
      .filter(({ copy }) => hasReachedDesiredState(model, copy.unit, copy.machine))
      .map(({ unit }) => unit.rolling?.id),
  );
  for (const { unit, copy } of waiting) {
    const { isGlobal, isSticky, machineId } = model.specs.get(unit.name)?.requirements ?? {};
    const stays = isGlobal === true || isSticky === true || typeof machineId === 'string';
    if (stays && options.absentSince.has(copy.machine) && available.has(unit.rolling?.id))
      turns.add(copyKey(unit.name, copy.machine));
  }
}

function rollBackCompanions(
  model: Model,
  reviews: Map<string, RollingUpdateStatus>,
  failed: ChangeMember,
): void {
  for (const member of copiesRestartedWith(model, failed)) {
    const { name, hash, rolling } = member.unit;
    const key = templateOf(name) ?? name;
    const review = reviews.get(key);
    if (review === undefined || rolling === undefined) continue;
    const { failures } = review.record;
    const own = {
      id: rolling.id,
      hash,
      unit: name,
      machine: member.copy.machine,
      invocationId: null,
      code: 'companion' as const,
      reason: `it was restarted together with ${failed.unit.name}, which has failed`,
      rolledBack: [],
    };
    const all = findBlockingFailure(failures, member.unit) === null ? [...failures, own] : failures;
    const record = { ...review.record, failures: markForRollback(all, member) };
    reviews.set(key, { ...review, record, isComplete: false });
  }
}

/** Returns the `change/` records that have to be written before the plan's assignments. */
export function planChangeRecordWrites(
  { model, turns }: PlanState,
  reviews: StatusByName,
): Pick<Plan, 'changeWrites' | 'findsFailure'> {
  const { snapshot } = model;
  const trials = new Map<string, string[]>();
  for (const { unit, machine } of reviews.size === 0 ? [] : [...turns].map(parseCopyKey)) {
    if (machine === '' || model.specs.get(unit)?.requirements.isGlobal !== true) continue;
    trials.set(unit, [...(trials.get(unit) ?? []), machine]);
  }
  const writes: ChangeWrite[] = [];
  let findsFailure = false;
  for (const [name, review] of reviews) {
    const stored = rollingUpdateOf(snapshot, name);
    const tried = [...new Set([...review.record.trials, ...(trials.get(name) ?? [])])].sort();
    const record = review.isComplete
      ? null
      : truncateChangeRecord({ ...review.record, trials: tried });
    if (isSame(stored, record)) continue;
    writes.push({ name, record, expect: stored?.modRevision ?? 0 });
    findsFailure ||= (record?.failures ?? []).some(
      ({ id }) => stored?.failures.some((known) => known.id === id) !== true,
    );
  }
  return { changeWrites: writes, findsFailure };
}

/** Compares `lastHealthy` by identity, because that map is replaced only when it changes. */
function isSame(stored: RollingUpdate | null, next: RollingUpdateFields | null): boolean {
  if (stored === null || next === null) return stored === next;
  const textOf = ({ requests, failures, trials, forgiven }: RollingUpdateFields): string =>
    JSON.stringify([requests, failures, trials, forgiven]);
  return stored.lastHealthy === next.lastHealthy && textOf(stored) === textOf(next);
}
