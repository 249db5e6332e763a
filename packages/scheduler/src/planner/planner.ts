import type { ClusterView } from '@muster/core/interfaces/cluster-view';
import { isSurgeName } from '@muster/core/unit-file/surge-name';
import type { UnitSpecCache } from '../model/read-unit-spec.ts';
import { allRecordsAsChanged, IncrementalModel } from './incremental-model.ts';
import { findPlanDifference, planFromScratch } from './full-plan.ts';
import type { PlanDifference } from './full-plan.ts';
import type { Plan, PlanOptions } from '../placement/plan.ts';
import type { Model } from '../model/model.ts';
import { planPlacements } from './plan-placements.ts';
import { AddressPlanner } from '../addresses/address-planner.ts';
import { CredentialRestartCache } from '../turns/credential-user-cache.ts';

/** The most units for a full self-check. Planning this many takes well under a second. */
const maxFullCheck = 20_000;
/** In larger clusters, each self-check covers only this many units. */
const partialCheck = 5_000;

/** Makes plans from one view of the cluster. Each costs only as much as has changed. */
export class Planner {
  readonly addresses = new AddressPlanner();
  /** The timer units with changed records. `TimerController` removes those that it has handled. */
  readonly openTimers = new Set<string>();
  /** The names of the stored surge copies. */
  readonly surges = new Set<string>();
  readonly #view: Pick<ClusterView, 'snapshot' | 'changed'>;
  readonly #cache: UnitSpecCache;
  /** The index of the unit at which the next partial self-check starts. */
  #checkedTo = 0;
  /** Null before the first read, and after a read or a self-check has failed. */
  #incremental: IncrementalModel | null = null;
  #steady: CredentialRestartCache | null = null;

  /** @param cache - may be reused with the next view */
  constructor(view: Pick<ClusterView, 'snapshot' | 'changed'>, cache: UnitSpecCache) {
    this.#view = view;
    this.#cache = cache;
  }

  /**
   * Returns the model of the current snapshot. It is valid until the next call.
   * @throws as `ClusterView.snapshot`
   */
  read(): Model {
    const snapshot = this.#view.snapshot();
    const changed = this.#view.changed();
    const known = changed.isAll ? null : this.#incremental;
    this.#incremental = null;
    const incremental = known ?? this.#begin(snapshot);
    const records = known === null ? allRecordsAsChanged(snapshot) : changed;
    const model = incremental.update(snapshot, records);
    this.addresses.note(model, records);
    this.#steady = CredentialRestartCache.update(this.#steady, model, records);
    const stored = known === null ? snapshot.timers.keys() : [];
    for (const names of [stored, records.units, records.states.keys()])
      for (const name of names) if (name.endsWith('.timer')) this.openTimers.add(name);
    for (const name of records.units) if (isSurgeName(name)) this.surges.add(name);
    for (const name of this.surges) if (!snapshot.units.has(name)) this.surges.delete(name);
    this.#incremental = incremental;
    return model;
  }

  /** Plans without changing the model, which has to come from the latest `read`. */
  plan(model: Model, options: PlanOptions): Plan {
    return model.index.tentatively(() => planPlacements(model, options, this.#steady));
  }

  /**
   * Compares a plan with one computed from scratch, and discards the incremental model if they
   * differ. In large clusters a full check would take too long, so each call rechecks only some
   * units, on the incremental model. That finds only units that are wrongly taken as settled.
   */
  check(model: Model, options: PlanOptions, plan: Plan): PlanDifference | null {
    const found = findPlanDifference(plan, this.#planFromScratch(model, options));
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
