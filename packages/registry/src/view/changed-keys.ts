import type { ChangedRecords } from '@muster/core/interfaces/cluster-view';
import type { ParsedKey } from '../records/keys.ts';
import type { KeyParts, RecordKind } from '../records/kind.ts';
import { recordKinds } from '../records/kinds.ts';

/** After this many changes without `take`, all records count as changed, which frees the names. */
const maxChanges = 200_000;

/** Collects the names of changed records until `take` returns them. */
export class ChangedKeys {
  #changed = noChanges(true);
  #count = 0;

  /** @returns the changes since the last call; the first call returns `isAll` */
  take(): ChangedRecords {
    const taken = this.#changed;
    this.#changed = noChanges(false);
    this.#count = 0;
    return taken;
  }

  hasMachine(id: string): boolean {
    return this.#changed.isAll || this.#changed.machines.has(id);
  }

  /** Marks all records as changed, because the cluster is being read again from the start. */
  addAll(): void {
    this.#changed = noChanges(true);
  }

  add(path: ParsedKey): void {
    if (++this.#count === maxChanges) this.addAll();
    if (this.#changed.isAll || path.type === 'unknown') return;
    const { changed, outer, inner }: RecordKind = recordKinds[path.type];
    if (changed === undefined || outer === undefined) return;
    const parts: KeyParts = path;
    const names = this.#changed[changed];
    const name = String(parts[outer]);
    if (names instanceof Set) names.add(name);
    else if (inner !== undefined)
      names.set(name, (names.get(name) ?? new Set<string>()).add(String(parts[inner])));
  }
}

function noChanges(isAll: boolean) {
  return {
    isAll,
    units: new Set<string>(),
    machines: new Set<string>(),
    addresses: new Set<string>(),
    changes: new Set<string>(),
    credentials: new Set<string>(),
    files: new Set<string>(),
    assignments: new Map<string, Set<string>>(),
    states: new Map<string, Set<string>>(),
  };
}
