import type { Assignment, Revision } from '@muster/core';
import type { UnitFileReader } from '../decide/unit-task.ts';

/** With more files, one round trip does not matter. */
const maxFiles = 20;

/** Reads the files of new assignments from etcd while the agent waits for systemd's list. */
export class ReadAhead {
  #newest: Revision = 0;

  /**
   * Begins to read. @returns a reader that uses the answer, for this pass only
   * @param files - unit → hash of its file on disk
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
