import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import { movesUnderWay } from '@muster/core/model/move';
import { isUpgraded } from '@muster/core/model/releases';
import type { ChangeFailure } from '@muster/core/model/rolling-update';
import type { Unit } from '@muster/core/model/unit';
import { maxUnavailableCount } from '@muster/core/options/availability';
import { currentProjectRevision, isRolledOut } from '@muster/core/projects/pending-writes';
import { rolloutScope } from '@muster/core/projects/rollout-scope';
import {
  findBlockingFailure,
  availableLastHealthyVersion,
  isMarkedForRollback,
} from '@muster/core/status/failed-change';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { copyKey } from '../hosts/copy-key.ts';
import { conditionOn, hasClients, hasFailedOn } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { affinityGroupOf } from '../moves/decide-move.ts';
import { DisruptionBudget } from '../moves/disruption-budget.ts';
import type { PlanState } from '../placement/plan-state.ts';
import { requirementsOf } from './faults.ts';
import { hasRunningAgent, isAssignmentCurrent } from './members.ts';
import { workloadOf } from '../model/workload.ts';
import type { ChangeMember, ChangeMembers } from '../model/workload.ts';

/** Whether a copy that has failed the change is rolled back now. */
export function mayRollBack(
  plan: PlanState,
  member: ChangeMember,
  group: ChangeMembers & { readonly failures: readonly ChangeFailure[] },
): boolean {
  const { model } = plan;
  const { unit, copy } = member;
  const { goesBack } = requirementsOf(model, copy).replacement;
  if (goesBack === 'never' || (goesBack === 'elsewhere' && !isInAtomicRollout(model, unit)))
    return false;
  // A moving unit needs no rollback, because a failed move returns to the old copy.
  const isMoving = movesUnderWay(model.snapshot.moves).some(({ units }) => {
    return units.includes(unit.name);
  });
  if (isMoving || !hasWayBack(model, member) || !mayBeStopped(plan, member, group.failures))
    return false;
  // If the copies with the old file are all unhealthy too, a rollback would not help.
  const old = group.waiting.filter((each) => model.hosts.has(each.copy.machine));
  return old.length === 0 || !old.every((each) => isUnhealthy(model, each));
}

/**
 * Whether a unit without a check goes back at once. The undo of its revision may have to wait for a
 * job, or be refused for the data of another unit, and this one would be down meanwhile.
 */
function isInAtomicRollout({ snapshot }: Model, unit: Unit): boolean {
  const project = snapshot.projects.get(unit.project?.name ?? '');
  if (project === undefined || isRolledOut(project) || !isUpgraded(snapshot)) return false;
  const revision = currentProjectRevision(snapshot, project);
  if (revision?.isAtomic !== true) return false;
  // A migration with `Rollback=no` says that the old code must not run again.
  return !rolloutScope(snapshot, project, revision).changed.some(
    ({ name, hash }) => unitFactsIn(snapshot, name, hash).requirements.replacement.refusesRollback,
  );
}

/**
 * A copy with clients is rolled back only within `MaxUnavailable=`, and never as the last one that
 * is up. If the cause lies elsewhere, no restarted copy would get requests.
 */
function mayBeStopped(
  { model, disrupted }: PlanState,
  { copy }: ChangeMember,
  failures: readonly ChangeFailure[],
): boolean {
  if (!hasClients(model, copy.unit, copy.machine)) return true;
  const others = workloadOf(model, templateOrName(copy.unit))
    .launched.flatMap(({ name }) => holderAssignmentsOf(model.snapshot, name))
    .filter((other) => other !== copy && hasRunningAgent(model, other.machine));
  const down = others.filter(
    (each) => isMarkedForRollback(failures, each) || !hasClients(model, each.unit, each.machine),
  );
  const { maxUnavailable } = requirementsOf(model, copy).availability;
  const most = Math.min(maxUnavailableCount(maxUnavailable, others.length + 1), others.length);
  const counted = new Set([copy, ...down].map(({ unit }) => unit));
  const spent = new DisruptionBudget(model, 'update', disrupted).spentWith(copy.unit);
  return down.length + spent.filter((name) => !counted.has(name)).length < Math.max(1, most);
}

/** Charges the copies that are about to be rolled back to the ledger of disruptions. */
export function chargeRollbacks(
  { model, disrupted }: PlanState,
  failures: readonly ChangeFailure[],
): void {
  for (const { unit, machine } of failures.flatMap(({ rolledBack }) => rolledBack)) {
    const copy = model.snapshot.assignments.get(unit)?.get(machine);
    if (copy === undefined || !isMarkedForRollback(failures, copy)) continue;
    disrupted.add(requirementsOf(model, copy).isGlobal ? copyKey(unit, machine) : unit);
  }
}

function hasWayBack({ snapshot }: Model, { unit }: ChangeMember): boolean {
  return (availableLastHealthyVersion(snapshot, unit) ?? unit.hash) !== unit.hash;
}

function isUnhealthy(model: Model, { copy: { unit, machine } }: ChangeMember): boolean {
  return conditionOn(model, unit, machine) === 'unhealthy' && hasFailedOn(model, unit, machine);
}

/** Returns the copies that were restarted together with this one, and are rolled back with it. */
export function copiesRestartedWith(model: Model, { unit, copy }: ChangeMember): ChangeMember[] {
  const { snapshot, hosts } = model;
  const host = hosts.get(copy.machine);
  const spec = host?.placed.get(unit.name);
  if (host === undefined || spec === undefined) return [];
  return affinityGroupOf(model, spec, host).flatMap(({ name }) => {
    const other = snapshot.units.get(name);
    const own = snapshot.assignments.get(name)?.get(host.id);
    if (other === undefined || own === undefined || name === unit.name) return [];
    const member = { unit: other, copy: own };
    const isTied = other.rolling?.id === unit.rolling?.id && isAssignmentCurrent(member);
    const mayGoBack = requirementsOf(model, own).replacement.goesBack !== 'never';
    return isTied && mayGoBack && hasWayBack(model, member) ? [member] : [];
  });
}

/** Returns the failures with this copy added to `rolledBack`. */
export function markForRollback(
  failures: readonly ChangeFailure[],
  { unit, copy: { machine } }: ChangeMember,
): readonly ChangeFailure[] {
  const holding = findBlockingFailure(failures, unit);
  return failures.map((failure) => {
    const { rolledBack } = failure;
    const isListed = rolledBack.some((each) => each.unit === unit.name && each.machine === machine);
    if (failure !== holding || isListed) return failure;
    return { ...failure, rolledBack: [...rolledBack, { unit: unit.name, machine }] };
  });
}
