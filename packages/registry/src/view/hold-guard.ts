import type { Revision } from '@muster/core/model/unit';
import { isRestorePending, RestoreHeldError } from '@muster/core/recovery/restore';
import { fallbackOnError } from '@muster/core/runtime/errors';
import { parseRestore } from '../records/restore-codec.ts';
import { unchanged, getKey } from '../store/store.ts';
import type { Compare } from '../store/store.ts';
import type { StoreContext } from './store-context.ts';

/**
 * Blocks writes that change units during the hold after a restore. A hold begins only with a new
 * `restore` record, so a write need not read it: it compares the last revision without a hold.
 */
export class RestoreHoldGuard {
  readonly #context: StoreContext;
  /** The mod revision of `restore` when it last had no hold. Null if it has to be read. */
  #revision: Revision | null = null;

  constructor(context: StoreContext) {
    this.#context = context;
  }

  /** Whether the cluster was ever restored. The result is cached, except during a hold. */
  async isRestored(): Promise<boolean> {
    if (this.#revision !== null) return this.#revision > 0;
    return this.read().then((revision) => revision > 0, fallbackOnError(RestoreHeldError, true));
  }

  /**
   * Returns a compare that fails if a hold has begun since.
   * @param onlyStops - lets a write that only stops units pass until the restore is accepted. After
   *   that, the leader could miss it.
   * @throws {RestoreHeldError}
   */
  async compare(onlyStops = false): Promise<Compare> {
    return unchanged(this.#context.keys.restore, this.#revision ?? (await this.read(onlyStops)));
  }

  /** Reads the record again, and returns its mod revision. @throws {RestoreHeldError} */
  async read(onlyStops = false): Promise<Revision> {
    const { identity, keys } = this.#context;
    this.#revision = null;
    const stored = (await identity.read([getKey(keys.restore)])).gets[0]?.keys[0];
    const parsed = stored && parseRestore(stored);
    if (parsed?.type === 'parsed' && isRestorePending(parsed.record)) {
      if (onlyStops && parsed.record.hold === 'held') return parsed.record.modRevision;
      throw new RestoreHeldError();
    }
    this.#revision = stored?.modRevision ?? 0;
    return this.#revision;
  }
}
