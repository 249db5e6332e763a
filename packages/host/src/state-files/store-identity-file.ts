import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { EtcdIdentityRecord, EtcdIdentityStore } from '@muster/core/interfaces/local-state';
import type { JsonFields } from '@muster/core/text/json-fields';
import { StateFileDamagedError, recordFile } from './state-file.ts';
import type { StateFile } from './state-file.ts';

/**
 * Stores the identity of the cluster's etcd, so that musterd notices if etcd is replaced or
 * emptied.
 */
export class EtcdIdentityFile implements EtcdIdentityStore {
  readonly #file: StateFile<EtcdIdentityRecord>;
  #isHandedOver = false;

  constructor(stateDirectory: string) {
    this.#file = recordFile(join(stateDirectory, 'known-store.json'), parseKnown);
  }

  /**
   * Returns null if this machine has never connected to a cluster.
   * @throws {StateFileDamagedError} if the record is damaged. Returning null would make musterd
   *   trust any etcd.
   */
  load(): Promise<EtcdIdentityRecord | null> {
    return this.#file.loadOr((cause) => {
      const why = 'it cannot be told whether this etcd is still the one this machine belongs to';
      const remedy = 'start musterd once with --accept-store to accept etcd as it is now';
      throw new StateFileDamagedError(cause.path, `${cause.problem}; ${why}; ${remedy}`, { cause });
    });
  }

  async save(state: EtcdIdentityRecord): Promise<void> {
    if (!this.#isHandedOver) await this.#file.save(state);
  }

  /** Saves the record for the next musterd process. After a success, `save` does nothing. */
  async handOver(state: EtcdIdentityRecord): Promise<void> {
    this.#isHandedOver = true;
    await this.#file.save(state).catch((error: unknown) => {
      this.#isHandedOver = false;
      throw error;
    });
  }

  /** Retries the last `save` if it has failed. */
  catchUp(): Promise<void> {
    return this.#file.catchUp();
  }

  /** Implements `--accept-store`: musterd accepts the next etcd that it connects to. */
  async forget(): Promise<void> {
    await rm(this.#file.path, { force: true });
  }
}

const parseKnown = (f: JsonFields): EtcdIdentityRecord => ({
  clusterId: f.matching('clusterId', /./s, 'an id'),
  revision: f.count('revision'),
  ...f.optionalCounts('acceptedAt', 'actedOn'),
  ...f.marks('keepsNoUnits'),
  ...f.optionalPart('restore', (r) => ({
    id: r.text('id'),
    firstRevision: r.count('firstRevision'),
  })),
  // A record that 0.1.0 has stored has no `log`.
  ...f.optionalPart('log', (log) => ({
    etcdCluster: log.matching('etcdCluster', /./s, 'an id'),
    surplus: log.count('surplus', -Infinity),
  })),
});
