import type { ChangedRecords } from '@muster/core/interfaces/cluster-view';
import type { UnitAddressesWrite } from '@muster/core/interfaces/leadership';
import { routeHostRefsOf } from '@muster/core/routes/host-references';
import { instancesOf } from '../model/workload.ts';
import type { Model } from '../model/model.ts';
import type { FailedMachineTimes, Plan } from '../placement/plan.ts';
import { mayRoutesChange, routesInAddresses, unpublishedRolloutRoutes } from './address-routes.ts';
import { planAddressChange } from './listed-copies.ts';
import { isInBlueGreenUpdate, StandbyMarker } from './standby-copies.ts';

/**
 * Finds outdated address records, checking only units whose records have changed. A unit stays
 * queued until the snapshot has its addresses, so a failed write is retried.
 */
export class AddressPlanner {
  #units = new Set<string>();
  readonly #machines = new Set<string>();
  #failed: FailedMachineTimes = new Map();
  readonly #routed = new Set<string>();

  /** The units that have a `Route=`, and some that had one before. */
  get routed(): ReadonlySet<string> {
    return this.#routed;
  }

  /** Has to be called after each update of the model. */
  note({ snapshot, specs, pending, kept }: Model, changed: ChangedRecords): void {
    const { units, addresses, assignments, states, machines } = changed;
    for (const names of [units, addresses, assignments.keys(), states.keys()]) {
      for (const name of names) {
        const spec = specs.get(name);
        const hasNoName =
          spec !== undefined && (spec.ports ?? pending.get(name)?.ports) === undefined;
        if (!hasNoName || snapshot.addresses.has(name) || kept.has(name)) this.#units.add(name);
      }
    }
    const ending =
      this.#routed.size === 0 ? [] : [...states.keys()].filter((name) => this.#routed.has(name));
    for (const name of new Set([...units, ...addresses, ...kept, ...ending])) {
      const uses =
        routeHostRefsOf(snapshot, name).length + routesInAddresses(snapshot, name).length;
      if (uses > 0) this.#routed.add(name);
      else this.#routed.delete(name);
    }
    for (const machine of machines) this.#machines.add(machine);
  }

  /** Returns the address writes. `plan` has to come from this model and these failures. */
  plan(model: Model, plan: Plan, failed: FailedMachineTimes): UnitAddressesWrite[] {
    const { snapshot, unreadableUnits } = model;
    const names = this.#takeUnits(model, failed);
    if (names.size === 0) return [];
    const moving = new Set([
      ...plan.changes.map(({ unit }) => unit),
      ...[...plan.moves, ...plan.requestedMoves].flatMap(({ move }) => move.units),
    ]);
    const isOnItsWay = (unit: string): boolean =>
      moving.has(unit) || (snapshot.states.get(unit)?.size ?? 0) > 0;
    let awaited: ReadonlySet<string> | undefined;
    const isAwaited = (route: string): boolean =>
      (awaited ??= unpublishedRolloutRoutes(snapshot)).has(route);
    const standby = new StandbyMarker(model);
    return [...names].flatMap((name) => {
      const isUnreadable = unreadableUnits.has(name) && !model.kept.has(name);
      const change = isUnreadable
        ? null
        : planAddressChange(model, name, { failed, isOnItsWay, isAwaited, standby });
      const isBetween = snapshot.addresses.has(name) && !snapshot.assignments.has(name);
      const isOpen =
        this.#routed.has(name) &&
        (mayRoutesChange(snapshot, name) ||
          isInBlueGreenUpdate(snapshot, name) ||
          hasOldCopy(model, name));
      if (change !== null || isUnreadable || isBetween || isOpen) this.#units.add(name);
      return change ?? [];
    });
  }

  #takeUnits(model: Model, failed: FailedMachineTimes): ReadonlySet<string> {
    const { assigned, specs, pending, snapshot } = model;
    const names = this.#units;
    for (const { name, requests } of snapshot.changes.values()) {
      if (requests.every(({ stage }) => stage === undefined)) continue;
      for (const instance of instancesOf(model, name)) names.add(instance);
    }
    for (const machine of failed.keys())
      if (!this.#failed.has(machine)) this.#machines.add(machine);
    for (const machine of this.#machines) {
      for (const name of assigned.get(machine) ?? []) {
        const ports = specs.get(name)?.ports ?? pending.get(name)?.ports;
        if (ports !== undefined || snapshot.addresses.has(name)) names.add(name);
      }
    }
    this.#machines.clear();
    this.#failed = failed;
    this.#units = new Set();
    return names;
  }
}

/** The address of a released copy depends on the proxies' reports, which queue no unit. */
function hasOldCopy({ snapshot }: Model, name: string): boolean {
  const copies = [...(snapshot.assignments.get(name)?.values() ?? [])];
  return copies.some(({ role }) => role === 'released');
}
