import type { ChangeTracker, ClusterSnapshot } from '@muster/core';
import type { Model } from '../model/model.ts';
import type { UnitSpecCache } from '../model/read-unit-spec.ts';
import { allRecordsAsChanged, buildModel, IncrementalModel } from '../planner/incremental-model.ts';

/**
 * Keeps a model for the explainer up to date, so that a read costs only as much as has changed.
 * All snapshots of a view share their map of units, so the model is freed with an idle view.
 */
export class ExplainerModels {
  readonly #changesOf: ChangeTracker;
  readonly #specs = new WeakMap<ClusterSnapshot['units'], UnitSpecCache>();
  readonly #models = new WeakMap<ClusterSnapshot['units'], IncrementalModel>();

  constructor(changesOf: ChangeTracker) {
    this.#changesOf = changesOf;
  }

  specsOf({ units }: ClusterSnapshot): UnitSpecCache {
    const specs: UnitSpecCache = this.#specs.get(units) ?? new Map();
    this.#specs.set(units, specs);
    return specs;
  }

  /** Calls `act` with the model of the snapshot, and then undoes its changes to the model. */
  use<T>(snapshot: ClusterSnapshot, act: (model: Model) => T): T {
    const model = this.#read(snapshot);
    return model.index.tentatively(() => act(model));
  }

  #read(snapshot: ClusterSnapshot): Model {
    const changed = this.#changesOf(snapshot);
    if (changed === null) return buildModel(snapshot, this.specsOf(snapshot));
    if (changed.isAll) this.#specs.delete(snapshot.units);
    const known = changed.isAll ? undefined : this.#models.get(snapshot.units);
    // If the update throws, the next read begins with a new model.
    this.#models.delete(snapshot.units);
    const incremental = known ?? new IncrementalModel(this.specsOf(snapshot));
    const model = incremental.update(snapshot, known ? changed : allRecordsAsChanged(snapshot));
    this.#models.set(snapshot.units, incremental);
    return model;
  }
}
