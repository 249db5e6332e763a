import type { Assignment, Revision } from '@muster/core';
import type { UnitFileReader } from '../decide/unit-task.ts';

/** With more new files than this, prefetching is skipped, because one round trip hardly matters. */
const maxFiles = 20;

/** Prefetches the files of new assignments from etcd while systemd is listing its units. */
export class UnitFilePrefetcher {
  #newest: Revision = 0;

  /**
   * Starts the prefetch, and returns a reader that uses its result. The reader is for this pass
   * only.
   * @param files - the hash of each unit's file on disk
   */
  begin(
    assignments: readonly Assignment[],
    files: ReadonlyMap<string, string>,
    reader: UnitFileReader,
  ): UnitFileReader {
    const hashes = new Set<string>();
    const since = this.#newest;
    for (const { unit, hash, modRevision } of assignments) {
      if (modRevision <= since) continue;
      this.#newest = Math.max(this.#newest, modRevision);
      if (files.get(unit) !== hash) hashes.add(hash);
    }
    if (hashes.size === 0 || hashes.size > maxFiles) return reader;
    const texts = reader.unitFiles([...hashes]);
    // A failure is reported only if the pass needs the texts.
    texts.catch(() => undefined);
    return {
      unitFiles: (wanted) =>
        wanted.every((hash) => hashes.has(hash)) ? texts : reader.unitFiles(wanted),
    };
  }
}
