import type {
  ChangedRecords,
  ChangeTracker,
  ClusterSnapshot,
} from '@muster/core/interfaces/cluster-view';
import type { Model } from '../model/model.ts';
import type { UnitSpecCache } from '../model/read-unit-spec.ts';
import { allRecordsAsChanged, IncrementalModel } from '../planner/incremental-model.ts';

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
    return this.#specs.getOrInsertComputed(units, () => new Map());
  }

  /** Calls `act` with the model of the snapshot, and then undoes its changes to the model. */
  use<T>(snapshot: ClusterSnapshot, act: (model: Model) => T): T {
    const { model } = this.#read(snapshot);
    return model.index.tentatively(() => act(model));
  }

  /** Like `use`, for a copy of the snapshot in which only these units are placed differently. */
  useVariant<T>(
    snapshot: ClusterSnapshot,
    { variant, units }: { readonly variant: ClusterSnapshot; readonly units: ReadonlySet<string> },
    act: (model: Model) => T,
  ): T {
    const { incremental } = this.#read(snapshot);
    const changed = recordsOfUnits(units, [snapshot, variant]);
    try {
      const model = incremental.update(variant, changed);
      const result = model.index.tentatively(() => act(model));
      incremental.update(snapshot, changed);
      return result;
    } catch (error) {
      this.#models.delete(snapshot.units);
      throw error;
    }
  }

  #read(snapshot: ClusterSnapshot): { incremental: IncrementalModel; model: Model } {
    const changed = this.#changesOf(snapshot);
    if (changed === null) {
      const incremental = new IncrementalModel(this.specsOf(snapshot));
      return { incremental, model: incremental.update(snapshot, allRecordsAsChanged(snapshot)) };
    }
    if (changed.isAll) this.#specs.delete(snapshot.units);
    const known = changed.isAll ? undefined : this.#models.get(snapshot.units);
    // If the update throws, the next read begins with a new model.
    this.#models.delete(snapshot.units);
    const incremental = known ?? new IncrementalModel(this.specsOf(snapshot));
    const model = incremental.update(snapshot, known ? changed : allRecordsAsChanged(snapshot));
    this.#models.set(snapshot.units, incremental);
    return { incremental, model };
  }
}

/** Marks the placements, assignments and states of the units as changed. */
function recordsOfUnits(
  units: ReadonlySet<string>,
  snapshots: readonly ClusterSnapshot[],
): ChangedRecords {
  const records = snapshots.flatMap(({ assignments, states }) => [assignments, states]);
  const machinesOf = (unit: string): Set<string> =>
    new Set(records.flatMap((byUnit) => [...(byUnit.get(unit)?.keys() ?? [])]));
  const copies = new Map([...units].map((unit) => [unit, machinesOf(unit)]));
  const none = new Set<string>();
  const others = { addresses: none, changes: none, credentials: none, machines: none, files: none };
  return { ...others, isAll: false, units, assignments: copies, states: copies };
}
