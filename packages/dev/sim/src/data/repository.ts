import { parseSnapshots } from '@muster/data/operations/snapshots';
import type { DataSnapshot } from '@muster/data/operations/snapshots';
import { dataPath } from './disk.ts';

export const clusterName = 'sim';
export const firstSnapshotId = 'a'.repeat(64);
/** The first snapshot has the database's first row. */
export const firstRows = [0];

interface Stored {
  readonly id: string;
  /** In ms since the epoch. */
  readonly at: number;
  readonly rows: readonly number[];
  /** It follows a start that muster took for an empty one, so a restore passes over it. */
  readonly isUnchecked: boolean;
}

/** The snapshots of the database. */
export class Repository {
  readonly #method: string;
  readonly #stored: Stored[];

  constructor(method: string, now: number) {
    this.#method = method;
    this.#stored = [{ id: firstSnapshotId, at: now, rows: firstRows, isUnchecked: false }];
  }

  add(snapshot: Omit<Stored, 'id'>): void {
    const id = this.#stored.length.toString(16).padStart(2, '0').repeat(32);
    // A row list of its own tells a restored snapshot from the directory that it was taken of.
    this.#stored.push({ ...snapshot, id, rows: [...snapshot.rows] });
  }

  rowsOf(id: string): readonly number[] {
    const found = this.#stored.find((each) => each.id === id);
    if (found === undefined) throw new Error(`there is no snapshot ${id}`);
    return found.rows;
  }

  /** Returns what `restic snapshots --json` prints. */
  listing(): string {
    const listed = this.#stored.map(({ id, at, isUnchecked }) => ({
      id,
      time: new Date(at).toISOString(),
      hostname: clusterName,
      paths: [dataPath],
      tags: [
        `method=${this.#method}`,
        'kib=1',
        ...(isUnchecked ? ['series=2', 'start=unchecked'] : ['series=1']),
      ],
    }));
    return JSON.stringify(listed);
  }

  snapshots(): DataSnapshot[] {
    return parseSnapshots(this.listing());
  }
}
