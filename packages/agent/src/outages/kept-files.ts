import type { AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import type { BundleMountHost } from '@muster/core/interfaces/bundle-store';
import type { AssignmentDiskStore, UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { Revision } from '@muster/core/model/unit';
import { keptUnitFileExcerpt } from '@muster/core/recovery/kept';
import type { KeptUnitFile, KeptUnitFileStore } from '@muster/core/recovery/kept';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import { MusterError } from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';
import type { Log } from '@muster/core/runtime/log';
import { hashUnitFile, tryParseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { isPreRestoreCheckpoint, lastRequestedState } from '../decide/kept.ts';
import type { UnitFileReader } from '../decide/unit-task.ts';

export interface KeptFileCollectorOptions {
  readonly registry: UnitFileReader;
  readonly store: KeptUnitFileStore;
  readonly assignments: Pick<AssignmentDiskStore, 'load'>;
  readonly log: Log;
}

/**
 * Collects the files of the units that this machine had before it accepted a restored store, and
 * saves them. That store may lack them, and `AssignmentCache` is about to replace its own copies.
 */
export class KeptUnitFileCollector {
  readonly #options: KeptFileCollectorOptions;
  readonly #listeners = new Listeners();
  /** The collected files, by hash. A file that was found nowhere has no entry. */
  readonly #files = new Map<string, { text: string; excerpt: string | undefined }>();
  #collectedFor: Revision | undefined;
  /** The files that still have to be saved, or null if all are on disk. */
  #unsaved: ReadonlyMap<string, KeptUnitFile> | null = null;
  #hasWarned = false;

  constructor(options: KeptFileCollectorOptions) {
    this.#options = options;
  }

  /** Whether the files for this snapshot's store have been collected. */
  hasCollected({ keepsUnits, acceptedAt }: AgentSnapshot): boolean {
    return keepsUnits !== true || this.#collectedFor === acceptedAt;
  }

  /** Calls back when `hasCollected` may have become true. */
  onChange(listener: () => void): Unsubscribe {
    return this.#listeners.add(listener);
  }

  textOf(hash: string): string | undefined {
    return this.#files.get(hash)?.text;
  }

  excerptOf(hash: string): string | undefined {
    return this.#files.get(hash)?.excerpt;
  }

  /** Returns a reader that has the collected files as well. */
  addTo(reader: UnitFileReader): UnitFileReader {
    if (this.#files.size === 0) return reader;
    return {
      unitFiles: async (hashes) => {
        const texts = new Map(await reader.unitFiles(hashes.filter((h) => !this.#files.has(h))));
        for (const hash of hashes) {
          const text = this.textOf(hash);
          if (text !== undefined) texts.set(hash, text);
        }
        return texts;
      },
    };
  }

  /**
   * Collects the files once after each accepted restore, and retries a failed save.
   * @throws if etcd or the disk cannot be read; the next call tries again
   */
  async collect(
    snapshot: AgentSnapshot,
    checkpoints: () => readonly UnitCheckpoint[],
    host?: Pick<BundleMountHost, 'writtenText'>,
  ): Promise<void> {
    if (!this.hasCollected(snapshot)) {
      const earlier = checkpoints().filter((each) => isPreRestoreCheckpoint(each, snapshot));
      if (earlier.length > 0) await this.#read(earlier, host);
      this.#collectedFor = snapshot.acceptedAt;
      this.#listeners.call();
    }
    if (this.#unsaved !== null) await this.#save(this.#unsaved);
  }

  async #read(
    checkpoints: readonly UnitCheckpoint[],
    host: Pick<BundleMountHost, 'writtenText'> | undefined,
  ): Promise<void> {
    const { registry, store, assignments, log } = this.#options;
    const stored = await store.load().catch((err: unknown) => {
      if (!(err instanceof MusterError && err.code === 'state-file-damaged')) throw err;
      log.warn({ err }, 'the saved files of unmanaged units are ignored');
      return new Map<string, KeptUnitFile>();
    });
    const saved = new Map([...stored, ...(this.#unsaved ?? [])]);
    const texts = new Map((await assignments.load())?.files);
    for (const { hash, text } of saved.values()) texts.set(hash, text);
    const hashes = checkpoints.map((each) => lastRequestedState(each).hash);
    const missing = hashes.filter((hash) => !texts.has(hash));
    for (const [hash, text] of await registry.unitFiles(missing)) texts.set(hash, text);
    for (const checkpoint of checkpoints) {
      const { unit } = checkpoint;
      const { hash } = lastRequestedState(checkpoint);
      const text = texts.get(hash) ?? asStored(host?.writtenText(unit), hash);
      if (text === null) {
        log.warn({ unit }, 'the stored text of a unit from before the restore is not known here');
        continue;
      }
      this.#files.set(hash, { text, excerpt: keptUnitFileExcerpt(text) });
      if (saved.get(unit)?.hash !== hash) this.#unsaved = saved.set(unit, { hash, text });
    }
  }

  async #save(files: ReadonlyMap<string, KeptUnitFile>): Promise<void> {
    try {
      await this.#options.store.save(files);
      this.#unsaved = null;
    } catch (err) {
      if (!this.#hasWarned)
        this.#options.log.warn({ err }, 'cannot save the files of unmanaged units');
      this.#hasWarned = true;
    }
  }
}

/** Returns the file on disk if it has this hash, which an adapted or generated file does not. */
function asStored(written: string | null | undefined, hash: string): string | null {
  const file = tryParseUnitFile(written);
  return file !== null && hashUnitFile(file) === hash ? serializeUnitFile(file) : null;
}
