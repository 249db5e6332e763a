import { FilesUnavailableError } from '@muster/core/files/errors';
import type { Manifest } from '@muster/core/files/manifest';
import type { BundleProvider } from '@muster/core/interfaces/bundle-store';
import type { Digest } from '@muster/core/model/bundle';
import type { Clock, Unsubscribe } from '@muster/core/runtime/clock';
import { Listeners } from '@muster/core/runtime/listeners';

/** Gives an agent bundles without a store or another machine. A fetch takes 1 s for each MiB. */
export class FakeSupply implements BundleProvider {
  readonly architecture = 'x86-64';
  /** The bundles on the machine's disk. */
  readonly present = new Map<Digest, Manifest>();
  /** path → how often a bundle has arrived there */
  readonly #arrivals = new Map<string, number>();
  /** The result of each fetch. */
  readonly #elsewhere = new Map<Digest, Manifest | Error>();
  readonly #listeners = new Listeners();
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  offer(manifest: Manifest, result: Manifest | Error = manifest): void {
    this.#elsewhere.set(manifest.digest, result);
    this.#listeners.call();
  }

  pathOf(digest: Digest): string {
    return `/store/${digest}`;
  }

  readonly touched: (readonly [Digest, Digest | null])[] = [];

  async touchChanged(digest: Digest, replaced: Digest | null): Promise<void> {
    this.touched.push([digest, replaced]);
  }

  async provide(
    ...[digest, progress, signal]: Parameters<BundleProvider['provide']>
  ): Promise<Manifest> {
    const found = this.present.get(digest) ?? this.#elsewhere.get(digest);
    if (found === undefined) throw new FilesUnavailableError('no machine with it answers');
    if (found instanceof Error) throw found;
    for (let bytes = 0; bytes < found.bytes && !this.present.has(digest); bytes += 2 ** 17) {
      progress(bytes, found.bytes);
      await this.#clock.sleep(125, signal);
      signal.throwIfAborted();
    }
    if (!this.present.has(digest)) this.put(found);
    return found;
  }

  /** Stores a bundle, also in place of an earlier copy. */
  put(manifest: Manifest): void {
    const path = this.pathOf(manifest.digest);
    this.#arrivals.set(path, (this.#arrivals.get(path) ?? 0) + 1);
    this.present.set(manifest.digest, manifest);
    this.#listeners.call();
  }

  identityOf(path: string): string {
    const isThere = [...this.present.keys()].some((digest) => this.pathOf(digest) === path);
    return isThere ? String(this.#arrivals.get(path)) : '';
  }

  onChange(listener: () => void): Unsubscribe {
    return this.#listeners.add(listener);
  }
}
