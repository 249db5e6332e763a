import { isWatched } from '@muster/core/model/assignment';
import type { Log } from '@muster/core/runtime/log';
import { runtimeOptionsHash } from '@muster/core/unit-file/compare';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFileReader, UnitInput } from '../decide/unit-task.ts';

/**
 * Finds out which changed unit files need no restart. Both versions are read from etcd by their
 * hashes, because the file on disk may have been replaced already by a musterd that died.
 */
export class UnitFileComparer {
  readonly #log: Pick<Log, 'warn'>;
  /** The `runtimeOptionsHash` of each compared file, by its hash. Null if etcd has no valid text. */
  readonly #known = new Map<string, string | null>();

  constructor(log: Pick<Log, 'warn'>) {
    this.#log = log;
  }

  /** Reads the files that `compare` needs. If that fails, the next call tries again. */
  async read(inputs: readonly UnitInput[], source: UnitFileReader): Promise<void> {
    const wanted = new Set(inputs.flatMap(versionsOf));
    for (const hash of this.#known.keys()) if (!wanted.has(hash)) this.#known.delete(hash);
    const missing = [...wanted.difference(this.#known)];
    if (missing.length === 0) return;
    try {
      const texts = await source.unitFiles(missing);
      for (const hash of missing) this.#known.set(hash, runtimeHashOf(texts.get(hash)));
    } catch (err) {
      this.#log.warn({ err }, 'cannot read changed unit files now; their units stay as they are');
    }
  }

  /** Adds `equivalentHashes` to the input. Returns null if its files have not been read yet. */
  compare(input: UnitInput): UnitInput | null {
    const versions = versionsOf(input);
    const assigned = versions[0];
    if (assigned === undefined) return input;
    const older = versions.slice(1);
    if (!versions.every((hash) => this.#known.has(hash))) return null;
    const wanted = this.#known.get(assigned);
    if (wanted === null) return input;
    return { ...input, equivalentHashes: older.filter((hash) => this.#known.get(hash) === wanted) };
  }
}

/**
 * Returns the hash of the assigned file, and then those of other files with which the unit may have
 * been started. Returns none if there is nothing to compare.
 */
function versionsOf({ assignment, checkpoint }: UnitInput): string[] {
  if (assignment === null || !isWatched(assignment) || checkpoint === null) return [];
  if (assignment.role === 'released' || assignment.isLeaving === true) return [];
  const hasOneFile = checkpoint.runsWith === undefined && checkpoint.begins === undefined;
  if (hasOneFile && checkpoint.hash === assignment.hash) return [];
  const hashes = [checkpoint.hash, checkpoint.runsWith ?? '', checkpoint.begins?.hash ?? ''];
  const older = hashes.filter((hash) => hash !== '' && hash !== assignment.hash);
  return older.length === 0 ? [] : [assignment.hash, ...older];
}

function runtimeHashOf(text: string | undefined): string | null {
  const file = tryParseUnitFile(text);
  return file && runtimeOptionsHash(file);
}
