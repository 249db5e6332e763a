import { Listeners } from '@muster/core';
import type { Clock, Unsubscribe } from '@muster/core';
import { FilesUnavailableError } from '@muster/core/files';
import type { Digest, Manifest, TreeSupply } from '@muster/core/files';

/** Gives an agent trees without a store or another machine. A fetch takes 1 s for each MiB. */
export class FakeSupply implements TreeSupply {
  readonly architecture = 'x86-64';
  /** The trees on the machine's disk. */
  readonly present = new Map<Digest, Manifest>();
  /** What a fetch ends with. */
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

  async provide(
    ...[digest, progress, signal]: Parameters<TreeSupply['provide']>
  ): Promise<Manifest> {
    const found = this.present.get(digest) ?? this.#elsewhere.get(digest);
    if (found === undefined) throw new FilesUnavailableError('no machine with it answers');
    if (found instanceof Error) throw found;
    for (let bytes = 0; bytes < found.bytes && !this.present.has(digest); bytes += 2 ** 17) {
      progress(bytes, found.bytes);
      await this.#clock.sleep(125, signal);
      signal.throwIfAborted();
    }
    this.present.set(digest, found);
    return found;
  }

  onChange(listener: () => void): Unsubscribe {
    return this.#listeners.add(listener);
  }
}
