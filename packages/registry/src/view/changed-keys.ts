import type { ChangedRecords } from '@muster/core';
import type { KeyPath } from '../records/keys.ts';

/**
 * Collects the names of changed records until `take` returns them. It holds names only, so its size
 * is limited even if nobody calls `take`.
 */
export class ChangedKeys {
  #isAll = true;
  #units = new Set<string>();
  #machines = new Set<string>();
  #addresses = new Set<string>();
  #credentials = new Set<string>();
  #files = new Set<string>();
  #assignments = new Map<string, Set<string>>();
  #states = new Map<string, Set<string>>();

  /** @returns the changes since the last call; the first call returns `isAll` */
  take(): ChangedRecords {
    const taken = {
      isAll: this.#isAll,
      units: this.#units,
      machines: this.#machines,
      addresses: this.#addresses,
      credentials: this.#credentials,
      files: this.#files,
      assignments: this.#assignments,
      states: this.#states,
    };
    this.#reset(false);
    return taken;
  }

  /** Marks all records as changed, because the cluster is being read again from the start. */
  addAll(): void {
    this.#reset(true);
  }

  add(path: KeyPath): void {
    if (this.#isAll) return;
    switch (path.type) {
      case 'unit':
      case 'home':
      case 'placement':
        this.#units.add(path.unit);
        return;
      case 'machine':
      case 'settings':
      case 'maintenance':
        this.#machines.add(path.machine);
        return;
      case 'address':
        this.#addresses.add(path.unit);
        return;
      case 'credential':
        this.#credentials.add(path.name);
        return;
      case 'file':
        this.#files.add(path.hash);
        return;
      case 'assignment':
        return addTo(this.#assignments, path);
      case 'state':
        return addTo(this.#states, path);
      case 'updates':
      case 'project':
      case 'revision':
      case 'loss':
      case 'leader':
      case 'brake':
      case 'policy':
      case 'rebalance':
      case 'moves':
      case 'last-cordon':
      case 'cluster':
      case 'told':
      case 'audit':
      case 'holder':
      case 'unknown':
        return;
    }
  }

  #reset(isAll: boolean): void {
    this.#isAll = isAll;
    this.#units = new Set();
    this.#machines = new Set();
    this.#addresses = new Set();
    this.#credentials = new Set();
    this.#files = new Set();
    this.#assignments = new Map();
    this.#states = new Map();
  }
}

function addTo(
  sets: Map<string, Set<string>>,
  { unit, machine }: { readonly unit: string; readonly machine: string },
): void {
  const machines = sets.get(unit);
  if (machines === undefined) sets.set(unit, new Set([machine]));
  else machines.add(machine);
}
