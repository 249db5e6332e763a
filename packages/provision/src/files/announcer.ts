import type { Digest } from '@muster/core/model/bundle';
import { Mutex } from '@muster/core/runtime/concurrency';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import type { MachineBundlesOptions } from './bundle-parts.ts';

/** How often a non-empty store is listed, to notice bundles that someone has deleted by hand. */
const listEveryMs = 10_000;
export const bundleResyncIntervalMs = 24 * 3600_000;

/** Keeps this machine's `copy/` keys in etcd in sync with the complete bundles on its disk. */
export class BundleAnnouncer {
  readonly loop: ReconcileLoop;
  readonly #parts: MachineBundlesOptions;
  readonly #onListed: () => void;
  #listed: readonly Digest[] = [];
  readonly #mutex = new Mutex();

  /** @param onListed - is called when the set of stored bundles has changed */
  constructor(parts: MachineBundlesOptions, onListed: () => void) {
    const { clock, log } = parts;
    this.#parts = parts;
    this.#onListed = onListed;
    this.loop = new ReconcileLoop({
      clock,
      pass: () => this.#mutex.run(() => this.#pass()),
      resyncMs: bundleResyncIntervalMs,
      maxBackoffMs: 5_000,
      onFailure: (err, failures) => {
        const level = failures === 5 && this.#listed.length > 0 ? 'warn' : 'debug';
        log[level]({ err }, 'cannot tell the cluster which uploads this machine has');
      },
    });
  }

  /**
   * Runs work between two passes. The next pass waits for `until`, so that a bundle that the work
   * has withdrawn is not announced again while it is being removed.
   */
  pause<T>(work: () => Promise<T>, until: Promise<unknown>): Promise<T> {
    const result = this.#mutex.run(work);
    void this.#mutex.run(() => until).then(() => this.loop.kick());
    return result;
  }

  async #pass(): Promise<void> {
    const { store, registry, observer } = this.#parts;
    const listed = await store.list().catch(async (error: unknown) => {
      // Withdraw all copies, because other machines must not rely on an unreadable disk.
      await registry.announce([]);
      throw error;
    });
    const isSame = listed.toSorted().join() === this.#listed.join();
    this.#listed = listed.toSorted();
    if (listed.length > 0) this.loop.setResync(listEveryMs);
    if (!isSame) this.#onListed();
    await registry.announce(listed);
    const sizes = listed.map((digest) => registry.snapshot().bundles.get(digest)?.bytes ?? 0);
    const bytes = sizes.reduce((sum, size) => sum + size, 0);
    observer?.stored(listed.length, bytes);
  }
}
