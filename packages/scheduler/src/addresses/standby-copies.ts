import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Assignment } from '@muster/core/model/assignment';
import type { Unit } from '@muster/core/model/unit';
import { blockingFailure, rollingUpdateOf } from '@muster/core/status/failed-change';
import { surgeSourceHash } from '@muster/core/unit-facts/surge-file';
import { isSurgeName, surgeNameOf, withoutSurgePrefix } from '@muster/core/unit-file/surge-name';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import {
  blueGreenStageIn,
  isOnStandby,
  isSurgeCopyServing,
  surgeVersionOf,
} from '../rolling-updates/blue-green.ts';
import { instancesOf, removalOf, workloadOf } from '../model/workload.ts';
import {
  hasReachedDesiredState,
  holderOf,
  isRunning,
  reportedState,
} from '../hosts/unit-status.ts';
import { addressOf } from '../model/copy-address.ts';
import type { CopyAddressFields } from '../model/copy-address.ts';
import type { Model } from '../model/model.ts';

/**
 * Marks the copies that must not get requests in a blue-green update, because they run another
 * version than the one that serves. An instance of this class is valid for one snapshot.
 */
export class StandbyMarker {
  readonly #model: Model;
  /** The result of `servingVersions` for each template or unit. */
  readonly #serving = new Map<string, ReadonlySet<string>>();
  /** Whether any instance is in a blue-green update, for each template with pruned instances. */
  readonly #updating = new Map<string, boolean>();

  constructor(model: Model) {
    this.#model = model;
  }

  mark({ isStandby: _before, ...address }: CopyAddressFields): CopyAddressFields {
    const { unit, routes } = address;
    if (routes === undefined || !this.#takesPart(unit)) return address;
    const group = templateOrName(withoutSurgePrefix(unit));
    const serving = this.#serving.getOrInsertComputed(group, () =>
      servingVersions(this.#model, group),
    );
    // `servingVersions` judges a copy by its assigned file, so that file has to serve as well.
    const { running, assigned } = versionsOf(this.#model, address);
    const serves = serving.has(running) && serving.has(assigned);
    return serves ? address : { ...address, isStandby: true };
  }

  /**
   * A pruned instance takes part whenever another one does. An undo can end the update that added
   * it, and it has to lose its requests in the same step in which the others get theirs back.
   */
  #takesPart(name: string): boolean {
    const { snapshot } = this.#model;
    if (isInBlueGreenUpdate(snapshot, name)) return true;
    const unit = snapshot.units.get(name);
    if (unit === undefined || removalOf(snapshot, unit) === 'never') return false;
    const group = templateOrName(name);
    return this.#updating.getOrInsertComputed(group, () =>
      instancesOf(this.#model, group).some((each) => isInBlueGreenUpdate(snapshot, each)),
    );
  }
}

/** Whether the unit's addresses depend on the other instances. That outlasts the change's record. */
export function isInBlueGreenUpdate(snapshot: ClusterSnapshot, name: string): boolean {
  return (
    isSurgeName(name) ||
    rollingUpdateOf(snapshot, name)?.requests.some(({ stage }) => stage !== undefined) === true ||
    [...(snapshot.addresses.get(name)?.values() ?? [])].some(({ isStandby }) => isStandby)
  );
}

/** Returns the hashes of the files whose copies get requests. */
function servingVersions(model: Model, group: string): ReadonlySet<string> {
  const { launched, remaining } = workloadOf(model, group);
  // Instances that a rollout removes have no say. If it removes all, those with the last file have.
  const revisionOf = ({ project }: Unit): number => project?.revision ?? 0;
  const [last] =
    remaining.length > 0 ? [] : launched.toSorted((a, b) => revisionOf(b) - revisionOf(a));
  const deciding = last ? launched.filter(({ hash }) => hash === last.hash) : remaining;
  const byTarget = Map.groupBy(deciding, ({ hash }) => hash);
  const intended = new Set(
    [...byTarget].flatMap(([target, units]) => intendedVersions(model, target, units, launched)),
  );
  const fallback = fallbackVersion(model, launched, intended);
  return fallback === null ? intended : new Set([fallback]);
}

/** Returns the target after the switch, and until then the version that has the requests. */
function intendedVersions(
  model: Model,
  target: string,
  units: readonly Unit[],
  launched: readonly Unit[],
): string[] {
  const { snapshot } = model;
  const stages = new Set(
    units.map((unit) => blueGreenStageIn(rollingUpdateOf(snapshot, unit.name)?.requests, unit)),
  );
  if (stages.has('switched') || stages.has('restarting')) return [target];
  const isUpdating = stages.has('starting') || units.some(({ name }) => model.pending.has(name));
  const hasFailed = units.some((unit) => blockingFailure(snapshot, unit) !== null);
  const holders = units.flatMap(({ name }) => holderOf(snapshot, name) ?? []);
  // An earlier update's surge copies have not passed `RouteErrorLimit=` either.
  if (units.some((unit) => blockingFailure(snapshot, unit)?.code === 'errors')) {
    const isBack = (copy: Assignment): boolean =>
      copy.hash !== target && hasReachedDesiredState(model, copy.unit, copy.machine);
    if (holders.length > 0 && holders.every(isBack)) return commonestVersion(model, holders);
  }
  // The surge copies of an earlier update keep the requests, and get them back after a failure.
  const surges = units
    .filter(({ name }) => isSurgeCopyServing(snapshot, name, { orOnStandby: hasFailed }))
    // That of a pruned instance may be the only one that is up.
    .concat(launched.filter(({ name }) => isSurgeCopyServing(snapshot, name)))
    .flatMap(({ name }) => surgeVersionOf(snapshot, name) ?? [])
    .filter((version) => !hasFailed || version !== target);
  if (isUpdating && surges.length > 0) return surges.slice(0, 1);
  const copies = holders.filter(({ hash }) => hash !== target || !stages.has('starting'));
  // An instance that has missed an update, or was rolled back, does not bring its version back.
  const active = copies.filter((copy) => !isOnStandby(snapshot, copy));
  if (active.length > 0) return active.map(({ hash }) => hash);
  // The target keeps the requests that it got early, when the old version was unhealthy.
  const hasRequests = ({ unit, machine, hash }: Assignment): boolean => {
    const address = snapshot.addresses.get(unit)?.get(machine);
    return hash === target && address?.isUp === true && address.isStandby !== true;
  };
  return !hasFailed && holders.some(hasRequests) ? [target] : commonestVersion(model, copies);
}

/**
 * If no copy of an intended version is up, proxies use all copies on standby. Returns one of their
 * versions if they have several: the one that has the requests already, or else the commonest.
 */
function fallbackVersion(
  model: Model,
  units: readonly Unit[],
  intended: ReadonlySet<string>,
): string | null {
  const { snapshot } = model;
  const all = units
    .flatMap(({ name }) => [name, surgeNameOf(name)])
    .filter((name) => snapshot.units.has(name))
    .flatMap((name) => [...(snapshot.assignments.get(name)?.values() ?? [])])
    .flatMap((copy) => (copy.role === 'successor' ? [] : (addressOf(model, copy) ?? [])));
  const usable = all.filter(all.some(({ isUp }) => isUp) ? (a) => a.isUp : (a) => a.isFailing);
  const byVersion = Map.groupBy(usable, (address) => versionsOf(model, address).running);
  if (byVersion.size < 2 || byVersion.keys().some((hash) => intended.has(hash))) return null;
  const isActive = ({ unit, machine }: CopyAddressFields): boolean => {
    const stored = snapshot.addresses.get(unit)?.get(machine);
    return stored !== undefined && stored.isStandby !== true;
  };
  const rank = (copies: CopyAddressFields[]): number =>
    copies.length + (copies.some(isActive) ? usable.length : 0);
  return [...byVersion].sort(([, a], [, b]) => rank(b) - rank(a))[0]?.[0] ?? null;
}

/** Returns the hashes of the files that a copy runs and is to run. A surge copy has its source's. */
function versionsOf(
  model: Model,
  { unit, machine }: CopyAddressFields,
): Record<'running' | 'assigned', string> {
  const { assignments, files } = model.snapshot;
  const source = (hash = ''): string =>
    isSurgeName(unit) ? (surgeSourceHash(files.get(hash)) ?? '') : hash;
  const assigned = assignments.get(unit)?.get(machine)?.hash;
  const running = reportedState(model, unit, machine)?.hash;
  return { running: source(running ?? assigned), assigned: source(assigned ?? running) };
}

/** Returns the one hash that most running copies have, or most copies if none runs. */
function commonestVersion(model: Model, copies: readonly Assignment[]): string[] {
  const running = copies.filter(({ unit, machine }) => isRunning(model, unit, machine));
  const groups = Map.groupBy(running.length > 0 ? running : copies, ({ hash }) => hash);
  const [largest] = [...groups].sort(([, a], [, b]) => b.length - a.length);
  return largest === undefined ? [] : [largest[0]];
}
