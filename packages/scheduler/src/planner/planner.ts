import type { ClusterView } from '@muster/core';
import type { UnitSpecCache } from '../model/read-unit-spec.ts';
import { allRecordsOf } from './changed-records.ts';
import { difference, planFromScratch } from './full-plan.ts';
import type { Difference } from './full-plan.ts';
import type { PlanOptions } from '../placement/plan.ts';
import type { Model } from '../model/model.ts';
import { IncrementalModel } from './incremental-model.ts';
import { planPlacements } from './plan-placements.ts';
import type { Plan } from '../placement/plan.ts';
import { AddressPlanner } from '../addresses/address-planner.ts';
import { SteadyUsers } from '../turns/steady-users.ts';

/** Planning this many units from scratch takes well under a second. */
const maxFullCheck = 20_000;
/** In larger clusters, a check covers only this many units. */
const partialCheck = 5_000;

/**
 * Makes plans from one view of the cluster. Each costs only as much as has changed since the one
 * before.
 */
export class Planner {
  readonly addresses = new AddressPlanner();
  /** The timers of which a record has changed. `TimerUpdates` removes those that it is done with. */
  readonly openTimers = new Set<string>();
  readonly #view: Pick<ClusterView, 'snapshot' | 'changed'>;
  readonly #cache: UnitSpecCache;
  /** In larger clusters: the number of units that the last checks have covered. */
  #checkedTo = 0;
  /** null: nothing has been read yet, or the last read failed. */
  #incremental: IncrementalModel | null = null;
  #steady: SteadyUsers | null = null;

  /** @param cache - may be used again with the next view */
  constructor(view: Pick<ClusterView, 'snapshot' | 'changed'>, cache: UnitSpecCache) {
    this.#view = view;
    this.#cache = cache;
  }

  /** The current cluster. It is valid until the next call. @throws as `ClusterView.snapshot` */
  read(): Model {
    const snapshot = this.#view.snapshot();
    const changed = this.#view.changed();
    const known = changed.isAll ? null : this.#incremental;
    this.#incremental = null;
    const incremental = known ?? this.#begin(snapshot);
    const records = known === null ? allRecordsOf(snapshot) : changed;
    const model = incremental.update(snapshot, records);
    this.addresses.note(model, records);
    this.#steady = SteadyUsers.update(this.#steady, model, records);
    const stored = known === null ? snapshot.timers.keys() : [];
    for (const names of [stored, records.units, records.states.keys()])
      for (const name of names) if (name.endsWith('.timer')) this.openTimers.add(name);
    this.#incremental = incremental;
    return model;
  }

  /** @param model - from the latest `read`. It is not changed. */
  plan(model: Model, options: PlanOptions): Plan {
    model.index.beginTrial();
    try {
      return planPlacements(model, options, this.#steady);
    } finally {
      model.index.rollBack();
    }
  }

  /**
   * Compares a plan with one that is computed from scratch; null: they are equal. If they differ,
   * the incremental model is discarded.
   *
   * In larger clusters, each check covers only some of the units, because a full one would take too
   * long. It uses the incremental model. It therefore only finds units that are wrongly taken as
   * settled.
   */
  check(model: Model, options: PlanOptions, plan: Plan): Difference | null {
    const found = difference(plan, this.#planFromScratch(model, options));
    if (found !== null) this.#incremental = null;
    return found;
  }

  #planFromScratch(model: Model, options: PlanOptions): Plan {
    const { units } = model.snapshot;
    if (units.size <= maxFullCheck) return planFromScratch(model.snapshot, options, this.#cache);
    const names = [...units.keys()];
    const some = names.slice(this.#checkedTo, this.#checkedTo + partialCheck);
    this.#checkedTo = some.length < partialCheck ? 0 : this.#checkedTo + partialCheck;
    return this.plan({ ...model, unsettled: new Set([...model.unsettled, ...some]) }, options);
  }

  #begin({ units }: Model['snapshot']): IncrementalModel {
    for (const name of this.#cache.keys()) if (!units.has(name)) this.#cache.delete(name);
    return new IncrementalModel(this.#cache);
  }
}
