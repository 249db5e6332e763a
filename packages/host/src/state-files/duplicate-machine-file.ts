import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Log } from '@muster/core/runtime/log';
import { recordFile } from './state-file.ts';
import type { StateFile } from './state-file.ts';

/**
 * Records in the runtime directory that another machine with the same machine-id is alive. Without
 * etcd musterd cannot determine which of the two is the clone, so it must not start units then.
 */
export class DuplicateIdMarkerFile {
  readonly #file: StateFile<{ readonly bootId: string }>;
  readonly #log: Log;

  constructor(runtimeDirectory: string, log: Log) {
    const path = join(runtimeDirectory, 'refused.json');
    this.#file = recordFile(path, (f) => ({ bootId: f.text('bootId') }));
    this.#log = log;
  }

  /**
   * Returns the id of the boot in which the machine was refused, or null.
   * @param bootId - the current boot. It is returned if the file is damaged, because a file in the
   *   runtime directory can only be from this boot.
   */
  async load(bootId: string): Promise<string | null> {
    const record = await this.#file.loadOr((err) => {
      this.#log.warn({ err }, 'this machine was refused by its cluster in this boot');
      return { bootId };
    });
    return record?.bootId ?? null;
  }

  /**
   * Removes the record, because the cluster has accepted the machine. The lease file still prevents
   * it from starting units without etcd in this boot. Never rejects.
   */
  async forget(): Promise<void> {
    await rm(this.#file.path, { force: true }).catch((err: unknown) =>
      this.#log.warn({ err }, 'could not remove the record that this machine was refused'),
    );
  }

  /** Never rejects. */
  async save(bootId: string): Promise<void> {
    await this.#file.save({ bootId }).catch((err: unknown) => {
      this.#log.error({ err }, 'could not record that this machine was refused');
    });
  }
}
