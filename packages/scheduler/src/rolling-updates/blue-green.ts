/*
 * How a blue-green update switches all requests to a new version at once.
 *
 * It is a rolling update (`evaluate-update.ts`) in which each instance first gets a surge copy: a
 * temporary unit with the new version. That is an ordinary unit, so it is placed and run like any
 * other. The only further state is the `stage` of the request in `change/<name>`:
 *
 * - `starting`: the old instances get the requests, and the surge copies start on standby. The
 *   stage ends when all of them are up, and the proxies reach them and have any new access rules.
 * - `switched`: the surge copies get the requests, and the old instances run on standby. The stage
 *   ends when each copy has served for `CanarySec=`, and any `RouteErrorLimit=` has been checked.
 * - `restarting`: the instances get their new file, regardless of `MaxUnavailable=`, because the
 *   surge copies stand in for them. A surge copy is destroyed once its instance has taken over.
 *
 * A failure leads back to `starting`, so the old version gets the requests again. The exception is
 * a failure during `restarting` when most instances already work with the new file. An update skips
 * `starting` if enough instances serve its version already, as after an undo.
 *
 * If another version is applied while surge copies have the requests, the roles are swapped. The
 * surge copies go on serving, and the instances start that version on standby.
 *
 * This file decides the stage, and whether a surge copy has failed. The rest follows from the stage
 * and the other records, so a new leader continues where the last one stopped:
 *
 * - `surge/plan-surge-copies.ts` creates and destroys the surge copies.
 * - `addresses/standby-copies.ts` marks the addresses that are on standby.
 * - `turns/blue-green-turns.ts` says when an instance may be restarted.
 *
 * These rules must always hold:
 *
 * - Unless the roles are swapped, a working instance keeps its old process until `restarting`. So a
 *   switch back before that stage has nothing to start.
 * - A proxy uses copies on standby if no other copy is up. So requests return to the old version
 *   when all surge copies crash, without a decision about the stage.
 * - A surge copy that serves is kept until an instance can take over, even after its update has
 *   ended. It goes earlier only if its instance is no longer launched, or needs its room.
 */

import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Address } from '@muster/core/model/address';
import type { Assignment } from '@muster/core/model/assignment';
import type {
  BlueGreenStage,
  RollingUpdateFields,
  RollingRequestGroup,
} from '@muster/core/model/rolling-update';
import type { Unit } from '@muster/core/model/unit';
import { enforcesAccessRules, strictestAccessRules } from '@muster/core/routes/route-settings';
import { findBlockingFailure } from '@muster/core/status/failed-change';
import { surgeSourceHash } from '@muster/core/unit-facts/surge-file';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { surgeNameOf } from '@muster/core/unit-file/surge-name';
import { rejectionReason } from '../constraints/filter.ts';
import { hasClients, hasFailedOn, holderOf, isRunning } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { needsSurgeCopy } from '../model/rolling-units.ts';
import { judgeReach } from '../placement/availability.ts';
import type { PlanState } from '../placement/plan-state.ts';
import { awaitsErrorCheck } from './error-checks.ts';
import { reachFaultOf, rollingUpdateFaultOf, watchesInParallel } from './faults.ts';
import type { ChangeFault } from './faults.ts';
import { hasRunningAgent } from './members.ts';
import { instancesOf } from '../model/workload.ts';
import type { ChangeMember, ChangeMembers } from '../model/workload.ts';

/** How long a surge copy may find no machine before that fails the update. */
const placementMs = 2_000;

/** Returns the hash of the file that a unit's surge copy was derived from. Null without a copy. */
export function surgeVersionOf({ units, files }: ClusterSnapshot, name: string): string | null {
  const surge = units.get(surgeNameOf(name));
  return surge === undefined ? null : surgeSourceHash(files.get(surge.hash));
}

/** Returns the stage of the blue-green update that the unit is part of, if there is one. */
export function blueGreenStageIn(
  requests: readonly RollingRequestGroup[] | undefined,
  { rolling }: Unit,
): BlueGreenStage | undefined {
  return requests?.find(({ id }) => id === rolling?.id)?.stage;
}

/**
 * Whether the instance has no address that is meant to get requests. The addresses on all machines
 * count, because the holder of a moving instance has none until it is up.
 */
export function isOnStandby({ addresses }: ClusterSnapshot, { unit }: Assignment): boolean {
  return [...(addresses.get(unit)?.values() ?? [])].every(({ isStandby }) => isStandby === true);
}

/** Whether the unit's surge copy is up and, unless `orOnStandby` is set, is meant to get requests. */
export function isSurgeCopyServing(
  { addresses }: ClusterSnapshot,
  name: string,
  { orOnStandby = false } = {},
): boolean {
  const own = [...(addresses.get(surgeNameOf(name))?.values() ?? [])];
  return own.some(({ isUp, isStandby }) => isUp && (orOnStandby || isStandby !== true));
}

/**
 * Whether the surge copy of an earlier update has the instance's requests. The two then swap roles:
 * the instance starts the new version on standby, and the surge copy serves until the switch.
 */
export function isCoveredByEarlierSurgeCopy(
  snapshot: ClusterSnapshot,
  { unit, copy }: ChangeMember,
): boolean {
  const version = surgeVersionOf(snapshot, unit.name);
  if (version === null || version === unit.hash) return false;
  return isSurgeCopyServing(snapshot, unit.name) && isOnStandby(snapshot, copy);
}

/** Returns the record's requests, each with the next stage of its blue-green update. */
export function advanceBlueGreenStages(
  plan: PlanState,
  members: ChangeMembers,
  record: RollingUpdateFields,
): RollingRequestGroup[] {
  return record.requests.map((request) => {
    // Requests with the same file switch together, because requests are routed by version.
    const own = members.units.filter(({ rolling }) => rolling?.id === request.id);
    const files = new Set(own.map(({ hash }) => hash));
    const joined = members.units.filter(({ hash }) => files.has(hash));
    const ids = new Set(joined.map(({ rolling }) => rolling?.id));
    const isOwn = ({ unit, copy }: ChangeMember): boolean =>
      ids.has(unit.rolling?.id) && hasRunningAgent(plan.model, copy.machine);
    const waiting = members.waiting.filter(
      (each) => isOwn(each) && needsSurgeCopy(plan.model, each.copy),
    );
    if (request.stage === undefined && waiting.length === 0) return request;
    const { stage } = record.requests.find((each) => ids.has(each.id) && each.stage) ?? request;
    const updated = members.updated.filter(isOwn);
    return { ...request, stage: nextStage(plan, stage, { waiting, updated }, record) };
  });
}

function nextStage(
  { model, upTimer }: PlanState,
  stage: BlueGreenStage | undefined,
  { waiting, updated }: Omit<ChangeMembers, 'units'>,
  { failures, lastHealthy, requests }: RollingUpdateFields,
): BlueGreenStage {
  const { snapshot } = model;
  const all = [...waiting, ...updated];
  const serves = ({ copy }: ChangeMember): boolean => hasClients(model, copy.unit, copy.machine);
  if (stage === undefined) {
    // No surge copies are needed if the new version carries the load already, as after an undo.
    const old = waiting.filter(
      (each) => !isOnStandby(snapshot, each.copy) || isCoveredByEarlierSurgeCopy(snapshot, each),
    );
    if (updated.filter(serves).length < Math.max(1, old.length)) return 'starting';
    // With `watchesInParallel`, the stage `restarting` does not wait for `MinReadySec=`. So a version
    // that is not the last healthy one has to spend that time in the stage `switched`.
    const isUnproven = ({ unit, copy }: ChangeMember): boolean =>
      watchesInParallel(model, copy) &&
      waiting.every((each) => lastHealthy.get(each.unit.name) !== unit.hash);
    return updated.some(isUnproven) ? 'switched' : 'restarting';
  }
  if (all.length === 0) return stage;
  if (all.some(({ unit }) => findBlockingFailure(failures, unit) !== null)) {
    // Once the instances have been restarted, the version that most of them have gets the requests.
    const working = updated.filter(({ copy }) => !hasFailedOn(model, copy.unit, copy.machine));
    return stage === 'restarting' && working.length * 2 > all.length ? stage : 'starting';
  }
  const ready = [
    ...updated,
    ...waiting.map(({ unit }) => ({ unit, copy: currentSurgeCopy(snapshot, unit) })),
  ].flatMap(({ unit, copy }) => {
    const address = copy && snapshot.addresses.get(copy.unit)?.get(copy.machine);
    const isUp = address?.isUp === true && isRunning(model, address.unit, address.machine);
    return isUp ? [{ unit, address }] : [];
  });
  if (stage === 'restarting')
    return ready.length === 0 && waiting.some(serves) ? 'starting' : stage;
  const reached = ready.filter(
    ({ address }) => judgeReach({ model, upTimer }, address).type === 'reached',
  );
  if (stage === 'starting')
    return reached.length === all.length && areNewRulesLoaded(model, waiting, ready)
      ? 'switched'
      : stage;
  const available = ready.filter(({ unit: { name, hash }, address }) => {
    const { availability, replacement } = unitFactsIn(snapshot, name, hash).requirements;
    const ms = lastHealthy.get(name) === hash ? availability.minReadyMs : replacement.canaryMs;
    return address.isStandby !== true && upTimer.hasLasted(snapshot, address, ms);
  });
  const isChecked = !all.some(({ unit }) => awaitsErrorCheck(requests, unit));
  const isProven = available.length === all.length && reached.length === all.length;
  return isChecked && isProven ? 'restarting' : stage;
}

/**
 * Whether the proxies have loaded the access rules that the new version adds. Until then they would
 * answer 503 after a switch. A proxy that cannot make progress does not hold the update back.
 */
export function areNewRulesLoaded(
  model: Model,
  waiting: readonly ChangeMember[],
  ready: readonly { readonly address: Address }[],
): boolean {
  const { addresses, proxies, routes } = model.snapshot;
  const old = strictestAccessRules(
    waiting.flatMap(({ copy }) => addresses.get(copy.unit)?.get(copy.machine)?.routes ?? []),
  );
  const needed = ready
    .flatMap(({ address }) => address.routes ?? [])
    .filter((route) => !enforcesAccessRules(old, route))
    .map(({ host }) => routes.get(host)?.modRevision ?? 0);
  return [...proxies.values()]
    .filter((each) => each.hash !== null && !each.problem && hasRunningAgent(model, each.machine))
    .every(({ revision }) => needed.every((each) => revision >= each));
}

/** Returns the assignment of the unit's surge copy, if that has the unit's latest file. */
function currentSurgeCopy(snapshot: ClusterSnapshot, unit: Unit): Assignment | undefined {
  const name = surgeNameOf(unit.name);
  const copy = holderOf(snapshot, name);
  const isCurrent =
    surgeVersionOf(snapshot, unit.name) === unit.hash &&
    copy?.incarnation === snapshot.units.get(name)?.createRevision;
  return isCurrent ? copy : undefined;
}

/** Returns how the surge copy of a waiting instance has failed, and on which machine, or null. */
export function surgeFaultOf(
  plan: PlanState,
  { unit, copy: own }: ChangeMember,
): (ChangeFault & { readonly machine: string }) | null {
  const { model, upTimer, options } = plan;
  if (surgeVersionOf(model.snapshot, unit.name) !== unit.hash) return null;
  const sidecar = dependencyStoppedWith(model.snapshot, unit);
  if (sidecar !== null) {
    const reason = `its temporary instance needs ${sidecar}, which stops when the instance restarts: use Wants= for it, or remove Strategy=blue-green`;
    return { code: 'failed', reason, invocationId: null, machine: own.machine };
  }
  const copy = currentSurgeCopy(model.snapshot, unit);
  if (copy !== undefined && model.hosts.has(copy.machine)) {
    const fault = rollingUpdateFaultOf(model, copy) ?? reachFaultOf(plan, copy);
    return (
      fault && {
        ...fault,
        machine: copy.machine,
        reason: `as a temporary instance, ${fault.reason}`,
      }
    );
  }
  const [spec, host] = [model.specs.get(surgeNameOf(unit.name)), model.hosts.get(own.machine)];
  if (spec === undefined || host === undefined || !hasRunningAgent(model, host.id)) return null;
  // A machine that has only lost its lease may still run the copy.
  if (copy !== undefined && !options.absentSince.has(copy.machine)) return null;
  const refusal = rejectionReason(model, spec, host);
  const isFull = model.schedulable.every(
    (each) => each.terminating.size === 0 && rejectionReason(model, spec, each) !== null,
  );
  if (refusal === null || !isFull || !upTimer.hasRunLasted(spec.name, placementMs)) return null;
  const reason = `no machine can take its temporary instance (${refusal.reason})`;
  return { code: 'failed', reason, invocationId: null, machine: host.id };
}

/** Returns a unit through which systemd would pass the instance's restart on to its surge copy. */
function dependencyStoppedWith(snapshot: ClusterSnapshot, { name, hash }: Unit): string | null {
  const own = unitFactsIn(snapshot, name, hash).stopping;
  const needed = new Set(own.stoppedBy);
  for (const other of needed) {
    const unit = snapshot.units.get(other);
    const stoppedBy =
      unit === undefined ? [] : unitFactsIn(snapshot, other, unit.hash).stopping.stoppedBy;
    if (stoppedBy.includes(name) || own.stops.includes(other)) return other;
    for (const each of stoppedBy) needed.add(each);
  }
  return null;
}

/**
 * Whether a surge copy of this template or unit still exists on a machine with an agent. With
 * `watchesInParallel`, a destroyed one does not count while it finishes its open requests.
 */
export function hasSurgeCopies(model: Model, name: string): boolean {
  const { units, assignments, states } = model.snapshot;
  return instancesOf(model, name).some((instance) => {
    const surge = surgeNameOf(instance);
    const own = holderOf(model.snapshot, instance);
    if (!units.has(surge) && own !== undefined && watchesInParallel(model, own)) return false;
    const machines = [assignments, states].flatMap((of) => [...(of.get(surge)?.keys() ?? [])]);
    if (machines.length === 0) return units.has(surge);
    return machines.some((machine) => hasRunningAgent(model, machine));
  });
}
