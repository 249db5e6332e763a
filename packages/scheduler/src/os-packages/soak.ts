import { movesUnderWay, maxParallelMoves } from '@muster/core/model/move';
import type { RequestedMove } from '@muster/core/model/move';
import { osUpdatesRequester } from '@muster/core/model/package-updates';
import type { Canary, PackageUpdates } from '@muster/core/model/package-updates';
import type { ErrorComparison } from '@muster/core/model/traffic';
import {
  describeErrorCounts,
  errorCheckBounds,
  exceedsErrorLimit,
} from '@muster/core/routes/error-limit';
import { lastHealthyVersion } from '@muster/core/status/failed-change';
import { describeCrash } from '@muster/core/status/failure-phrases';
import { isSurgeName } from '@muster/core/unit-file/surge-name';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { isExcused, unexercisedServices } from '@muster/core/updates/package-rollout';
import {
  conditionOn,
  hasFailedOn,
  hasJobFinished,
  healthStatusOn,
  hostOfHolder,
  isRunning,
  reportedState,
} from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { movingUnits } from '../model/stored-moves.ts';
import { instancesOf } from '../model/workload.ts';
import { affinityGroupOf, decideMove } from '../moves/decide-move.ts';
import { hasDataToKeep, initialMoveFields, moveOrderFor } from '../moves/move-group.ts';
import { isFailing } from '../reboots/health.ts';
import { hashOnCanary, isNewUnitFile } from '../reboots/old-packages.ts';
import { isUsualCrash } from '../reboots/usual-crashes.ts';

export type Soak = NonNullable<Canary['soak']>;

/** A canary may always get this many units, however few the other machines have. */
const minUnitLimit = 10;

/** Returns the invocation ids of the crashes that the machine's units report now. */
export function crashesOn(model: Model, id: string, counts = (_name: string) => true): string[] {
  return [...(model.hosts.get(id)?.placed.keys() ?? [])].filter(counts).flatMap((name) => {
    const crash = reportedState(model, name, id)?.crash;
    return crash === undefined ? [] : (crash.invocationId ?? name);
  });
}

/** A unit that flaps runs for at most this long on average. */
const flappingRunMs = 120_000;
/** The state of a flapping unit may be five minutes old, because its writes are rate-limited. */
const flappingSteadyMs = 6 * 60_000;

function countsAgainstUpdate(model: Model, canary: Canary, name: string): boolean {
  return !isExcused(canary, name) && !isBeingDeployed(model, name, canary.machine);
}

/** Returns the crashes on the canary that are neither forgiven nor usual for their service. */
export function unusualCrashes(model: Model, updates: PackageUpdates, canary: Canary) {
  const { machine, soak } = canary;
  return [...(model.hosts.get(machine)?.placed.keys() ?? [])].sort().flatMap((name) => {
    const { crash, hash } = reportedState(model, name, machine) ?? {};
    if (
      crash === undefined ||
      crash.result === 'success' ||
      !countsAgainstUpdate(model, canary, name)
    )
      return [];
    // The state still has the crash of a file that a deploy has just replaced.
    if (hash !== hashOnCanary(model, canary, name)) return [];
    const [id, service] = [crash.invocationId ?? name, templateOrName(name)];
    if (soak?.forgiven.includes(id) || isUsualCrash(updates, name, crash.ranMs)) return [];
    const isIsolated = crash.upMs > 0 && soak?.repeatedFor?.includes(service) !== true;
    return { id, unit: name, service, isIsolated, why: `${name}: ${describeCrash(name, crash)}` };
  });
}

/** Whether a unit on the canary has crashed and has yet to show that it can start again. */
export function isRecoveringFromCrash(model: Model, canary: Canary): boolean {
  const { machine } = canary;
  return [...(model.hosts.get(machine)?.placed.keys() ?? [])].some((name) => {
    const { result = 'success' } = reportedState(model, name, machine)?.crash ?? {};
    const condition = conditionOn(model, name, machine);
    const isDown = condition === 'restarting' || condition === 'starting';
    return result !== 'success' && isDown && countsAgainstUpdate(model, canary, name);
  });
}

/** Returns the units of the host that have newly failed, by the soaking canary's last report. */
export function failedHostUnits({ snapshot }: Model, canary: Canary): string[] {
  const ofHost = snapshot.machines.get(canary.machine)?.system?.failedUnits ?? [];
  return ofHost.filter((name) => !isExcused(canary, name));
}

/** Returns what has gone wrong with the units on the soaking canary, whatever the cause. */
export function unitFailures(
  model: Model,
  updates: PackageUpdates,
  canary: Canary,
  at: number,
): { readonly unit: string; readonly why: string }[] {
  const { machine } = canary;
  const crashes = unusualCrashes(model, updates, canary).filter(({ isIsolated }) => !isIsolated);
  const counts = (name: string): boolean => countsAgainstUpdate(model, canary, name);
  const names = [...(model.hosts.get(machine)?.placed.keys() ?? [])].filter(counts);
  const failures = names.sort().flatMap((unit) => {
    if (healthStatusOn(model, unit, machine) === 'failing')
      return { unit, why: `${unit} fails its check` };
    const isFlapping = conditionOn(model, unit, machine) === 'flapping';
    if (isFlapping && isUsualCrash(updates, unit, flappingRunMs)) return [];
    if (!hasFailedOn(model, unit, machine) || isSteady(model, unit, machine, at)) return [];
    const last = reportedState(model, unit, machine)?.crash;
    const how = last === undefined ? '' : `: ${describeCrash(unit, last)}`;
    return { unit, why: `${unit} has failed${how}` };
  });
  // The leader may have taken a failed unit back before its state was seen here.
  const moves = movesUnderWay(model.snapshot.moves).flatMap(({ to, failure, units }) => {
    const unit = units.find(counts);
    return to === machine && failure && unit !== undefined ? { unit, why: failure } : [];
  });
  return [...crashes, ...failures, ...moves];
}

/** Whether a copy fails, or has crashed and has not run steadily since. */
export function isAiling(model: Model, name: string, machine: string, at: number): boolean {
  if (isSteady(model, name, machine, at)) return false;
  const { result = 'success' } = reportedState(model, name, machine)?.crash ?? {};
  const isUnhealthy = healthStatusOn(model, name, machine) === 'failing';
  return result !== 'success' || isUnhealthy || hasFailedOn(model, name, machine);
}

/** A unit counts as flapping for up to ten minutes after its last crash, which this sees through. */
function isSteady(model: Model, name: string, machine: string, at: number): boolean {
  const { since = at, problem, flapping } = reportedState(model, name, machine) ?? {};
  const isUp = isRunning(model, name, machine) || hasJobFinished(model, name, machine);
  return isUp && problem === null && at - since > (flapping ? flappingSteadyMs : flappingRunMs);
}

/** Returns the services on the canary that have `RouteErrorLimit=`, with their copies there and elsewhere. */
export function soakedRoutes(model: Model, canary: Canary) {
  const limits = new Map<string, number>();
  for (const { name, requirements } of model.hosts.get(canary.machine)?.placed.values() ?? []) {
    const limit = requirements.errorLimitPercent;
    if (limit === undefined || isExcused(canary, name)) continue;
    if (!isBeingDeployed(model, name, canary.machine)) limits.set(templateOrName(name), limit);
  }
  return [...limits].map(([name, limit]) => {
    const copies = instancesOf(model, name)
      .flatMap((unit) => [...(model.snapshot.addresses.get(unit)?.values() ?? [])])
      .filter(({ unit, machine }) => !isBeingDeployed(model, unit, machine));
    const tested = copies.filter(({ machine, isUp }) => isUp && machine === canary.machine);
    const baseline = copies.filter(({ machine }) => machine !== canary.machine);
    return { key: `${name} on ${canary.machine}`, name, limit, tested, baseline };
  });
}

/** Returns which service on the canary has exceeded its `RouteErrorLimit=`, or null. */
export function soakErrorFailure(
  model: Model,
  canary: Canary,
  all: ReadonlyMap<string, ErrorComparison>,
): string | null {
  const isNew = ({ unit }: { readonly unit: string }): boolean =>
    isNewUnitFile(canary, hashOnCanary(model, canary, unit));
  for (const { key, name, limit, tested, baseline } of soakedRoutes(model, canary)) {
    // The errors of a new version prove nothing unless it has fewer on the old packages.
    if (baseline.length === 0 && tested.some(isNew)) continue;
    const counts = all.get(key);
    if (counts === undefined || counts.tested.requests < errorCheckBounds.minRequests) continue;
    if (exceedsErrorLimit(counts, limit))
      return `${name} has exceeded RouteErrorLimit=${limit}%: ${describeErrorCounts(counts, 'on other machines')}`;
  }
  return null;
}

/** A rolling update judges its new version, whose failure says nothing about the packages. */
function isBeingDeployed({ snapshot }: Model, name: string, machine: string): boolean {
  const unit = snapshot.units.get(name);
  const healthy = unit === undefined ? null : lastHealthyVersion(snapshot, unit);
  const copy = snapshot.assignments.get(name)?.get(machine);
  return isSurgeName(name) || (healthy !== null && copy?.hash !== healthy);
}

/**
 * Chooses moves that bring one instance of each service to the canary. It takes only services that
 * move without downtime, replicated ones first, and stops at twice a machine's usual number of units.
 * @returns the new moves, and whether more can follow or some are still under way
 */
export function planSoakLoad(
  model: Model,
  { group }: PackageUpdates,
  canary: Canary,
): { readonly moves: readonly RequestedMove[]; readonly isComplete: boolean } {
  const { snapshot, hosts } = model;
  const underWay = movesUnderWay(snapshot.moves);
  if (underWay.some(({ to }) => to === canary.machine)) return { moves: [], isComplete: false };
  const total = hosts.values().reduce((sum, { placed }) => sum + placed.size, 0);
  const limit = Math.max(minUnitLimit, (2 * total) / hosts.size);
  const services = [...unexercisedServices(snapshot, group, canary)].sort(
    ([a, ofA], [b, ofB]) => ofB.length - ofA.length || (a < b ? -1 : 1),
  );
  const moves: RequestedMove[] = [];
  const busy = movingUnits(snapshot);
  let isComplete = true;
  model.index.tentatively(() => {
    for (const [, instances] of services) {
      if ((hosts.get(canary.machine)?.placed.size ?? limit) >= limit) return;
      const isFull = underWay.length + moves.length >= maxParallelMoves;
      const names = instances.filter((name) => !isExcused(canary, name));
      const move = isFull ? 'later' : moveOneOf(model, names, { to: canary.machine, busy });
      isComplete &&= move === null;
      if (move !== null && move !== 'later') moves.push(move);
    }
  });
  return { moves, isComplete };
}

/** Moves the first instance that can go now, in the model too. Null if none will ever be able to. */
function moveOneOf(
  model: Model,
  instances: readonly string[],
  { to, busy }: { readonly to: string; readonly busy: ReadonlySet<string> },
): RequestedMove | 'later' | null {
  let mayGoLater = false;
  for (const name of instances) {
    const from = hostOfHolder(model, name);
    const unit = from?.placed.get(name);
    if (from === undefined || unit === undefined) continue;
    // It came along with a unit that `MachineOf=` ties it to.
    if (model.hosts.get(to)?.placed.has(name) === true) return null;
    const group = affinityGroupOf(model, unit, from);
    if (moveOrderFor(group) !== 'successor-first' || isFailing(model, name, from.id)) continue;
    if (group.some((each) => hasDataToKeep(model, each))) continue;
    const budget = { refusal: () => ({ reason: '', isFinal: true }), spend: () => undefined };
    const decision = decideMove(model, group, from, { budget, busy, isTarget: (id) => id === to });
    mayGoLater ||= decision.type === 'waits';
    if (decision.type !== 'goes') continue;
    const move = { units: group.map((each) => each.name), from: from.id, to };
    return {
      ...move,
      ...initialMoveFields(model, move),
      order: decision.order,
      reason: `${to} soaks new packages`,
      asker: { type: 'user', by: osUpdatesRequester },
      failedOn: [],
    };
  }
  return mayGoLater ? 'later' : null;
}
