import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { SavedMachineLease, LeaseDiskStore } from '@muster/core/interfaces/local-state';
import type { Log } from '@muster/core/runtime/log';
import { isJsonObject } from '@muster/core/text/json-fields';
import type { Config } from '../config/config-model.ts';
import { StateFile, StateFileDamagedError, RetryableWriteQueue } from './state-file.ts';

/**
 * Stores the lease of this machine, so that musterd can continue it after a restart. The record is
 * only valid within one boot, so the runtime directory serves as a fallback while the state
 * directory cannot be written.
 */
export class MachineLeaseFile implements LeaseDiskStore {
  readonly #file: StateFile<SavedMachineLease>;
  /** Written when `#file` cannot be. If it exists, it is newer than `#file`. */
  readonly #fallback: StateFile<SavedMachineLease>;
  readonly #writes = new RetryableWriteQueue();
  readonly #log: Log;

  constructor({ state, runtime }: Pick<Config, 'state' | 'runtime'>, log: Log) {
    this.#file = new StateFile(join(state, 'lease.json'), parseLeaseRecord);
    this.#fallback = new StateFile(join(runtime, 'unsaved-lease.json'), parseLeaseRecord);
    this.#log = log;
  }

  /** Returns null if there is no valid record. musterd then gets a new lease. */
  async load(): Promise<SavedMachineLease | null> {
    try {
      return (await this.#fallback.load()) ?? (await this.#file.load());
    } catch (err) {
      if (!(err instanceof StateFileDamagedError)) throw err;
      this.#log.warn({ err }, 'lease file is damaged; a new lease will be asked for');
      return null;
    }
  }

  save(record: SavedMachineLease): Promise<void> {
    return this.#writes.run(() =>
      this.#file.save(record).then(
        () => rm(this.#fallback.path, { force: true }),
        () => this.#fallback.save(record),
      ),
    );
  }

  /** Retries the last `save` if it has failed. */
  catchUp(): Promise<void> {
    return this.#writes.catchUp();
  }
}

function parseLeaseRecord(value: unknown): SavedMachineLease | null {
  if (!isJsonObject(value)) return null;
  const { leaseId, bootId, token, raftTerm } = value;
  if (typeof leaseId !== 'string' || typeof bootId !== 'string' || typeof token !== 'string') {
    return null;
  }
  if ([leaseId, bootId, token].includes('')) return null;
  return { leaseId, bootId, token, ...(typeof raftTerm === 'number' ? { raftTerm } : {}) };
}
