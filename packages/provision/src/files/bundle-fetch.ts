import { createHash } from 'node:crypto';
import { FilesMismatchError, FilesUnavailableError } from '@muster/core/files/errors';
import { bundleLimits } from '@muster/core/files/manifest';
import type { Manifest } from '@muster/core/files/manifest';
import type { FileSelection } from '@muster/core/files/selection';
import type { BundleStore } from '@muster/core/interfaces/bundle-store';
import type { BundleSourceMachine } from '@muster/core/interfaces/copy-registry';
import type { Digest } from '@muster/core/model/bundle';
import type { Clock } from '@muster/core/runtime/clock';
import { errorCodeOf, MusterError, tryOrNull } from '@muster/core/runtime/errors';
import { linkSignals } from '@muster/core/runtime/signals';
import type { MachineBundlesOptions, RemoteBundleReader } from './bundle-parts.ts';

type FetchParts = Omit<MachineBundlesOptions, 'store'> & {
  readonly store: Pick<BundleStore, 'add'>;
};

export type ProgressCallback = (bytes: number, totalBytes: number) => void;

const usualMinRate = { bytes: 500_000, ms: 5_000 };
/** A lower minimum for a last try at the replicas, in case this machine's own network is slow. */
const lastResortMinRate = { bytes: 30_000, ms: 30_000 };
/** The extra timeout for a manifest, which has about 100 bytes for each file on the wire. */
const manifestMsPerFile = 2;
/**
 * How long to keep retrying busy sources while no new source appears. A replica gets longer,
 * because it may be sending large bundles, whereas a worker may only claim to be busy.
 */
const busyTimeoutMs = { keeper: 30 * 60_000, other: 2 * 60_000 };
const pauseMs = { first: 250, max: 5_000 };

/** Downloads one bundle, trying the machines that have it until one delivers. */
export class BundleDownloader {
  readonly #parts: FetchParts;
  readonly #digest: Digest;
  readonly #progress: ProgressCallback;
  readonly #signal: AbortSignal;
  readonly #failed = new Set<string>();
  readonly #slow = new Set<string>();
  #bundleReplicas: readonly BundleSourceMachine[] = [];
  #manifest: Manifest | null = null;

  constructor(parts: FetchParts, digest: Digest, progress: ProgressCallback, signal: AbortSignal) {
    this.#parts = parts;
    this.#digest = digest;
    this.#progress = progress;
    this.#signal = signal;
  }

  /**
   * @throws {FilesUnavailableError}
   * @throws {FilesNoSpaceError}
   */
  async run(): Promise<Manifest> {
    const { clock, machine } = this.#parts;
    const seen = new Set<string>();
    let progressAt = clock.monotonic();
    for (let round = 0; ; round += 1) {
      let waitMs = 0;
      for await (const source of this.#sources(round, () => waitMs > 0)) {
        if (source.hasCopy && !seen.has(source.machine)) progressAt = clock.monotonic();
        if (source.hasCopy) seen.add(source.machine);
        const result = await this.#ask(source, usualMinRate);
        if (typeof result === 'object') return result;
        const isBundleReplica = this.#bundleReplicas.includes(source);
        if (result === 'busy')
          waitMs = Math.max(waitMs, busyTimeoutMs[isBundleReplica ? 'keeper' : 'other']);
        else if (source.hasCopy) this.#failed.add(source.machine);
      }
      if (clock.monotonic() - progressAt >= waitMs) return this.#askSlowReplicas();
      const spread = 0.5 + Number.parseInt(shuffleKey(machine, round).slice(0, 2), 16) / 512;
      await clock.sleep(Math.min(pauseMs.max, pauseMs.first * (round + 1)) * spread, this.#signal);
      this.#signal.throwIfAborted();
    }
  }

  /**
   * Yields the machines to ask in one round. From the second round on, a sample of other machines
   * with a copy comes before the replicas, which spreads the load. The whole cluster is searched
   * only if no source is busy.
   */
  async *#sources(round: number, isAnyBusy: () => boolean): AsyncGenerator<BundleSourceMachine> {
    const { registry, machine } = this.#parts;
    const key = (source: BundleSourceMachine): string => shuffleKey(machine, round, source.machine);
    const order = (sources: readonly BundleSourceMachine[]): BundleSourceMachine[] =>
      sources
        .filter((source) => !this.#failed.has(source.machine))
        .toSorted((a, b) => (key(a) < key(b) ? -1 : 1));
    try {
      const bundleReplicas = (this.#bundleReplicas = await registry.bundleReplicas(this.#digest));
      const withCopy = order(bundleReplicas.filter(({ hasCopy }) => hasCopy));
      // Replicas without a `copy/` key are asked too: after an upload, that key may be written
      // last.
      const later = [
        ...(round > 0 ? withCopy : []),
        ...order(bundleReplicas.filter((k) => !k.hasCopy)),
      ];
      if (round === 0) yield* withCopy;
      for await (const holders of registry.holders(this.#digest, shuffleKey(machine, round))) {
        yield* order(
          holders.filter((each) => !bundleReplicas.some((k) => k.machine === each.machine)),
        );
        yield* later.splice(0);
        if (isAnyBusy()) return;
      }
    } catch (cause) {
      if (!(cause instanceof MusterError)) throw cause;
      throw new FilesUnavailableError('etcd does not say which machines have it', { cause });
    }
  }

  async #askSlowReplicas(): Promise<Manifest> {
    for (const replica of this.#bundleReplicas.filter(({ machine }) => this.#slow.has(machine))) {
      const result = await this.#ask(replica, lastResortMinRate);
      if (typeof result === 'object') return result;
    }
    throw new FilesUnavailableError('no machine with it answers');
  }

  /** Tries one source. It throws only for local errors, which another source would not fix. */
  async #ask(
    source: BundleSourceMachine,
    pace: MinTransferRate,
  ): Promise<Manifest | 'busy' | 'failed'> {
    const { store, peers, clock, log, observer } = this.#parts;
    const { machine, apiUrl } = source;
    const watch = new TransferRateMonitor(pace, clock, this.#signal);
    const { signal } = watch;
    const fault: { error?: unknown } = {};
    const blame = (error: unknown): never => {
      fault.error = error;
      throw error;
    };
    try {
      const peer = await peers(machine, apiUrl).catch(blame);
      const manifest = (this.#manifest ??= await this.#readManifest(peer, watch).catch(blame));
      const open = async (selection: FileSelection) => {
        const chunks = watch.stream(peer.readBundle(manifest.digest, selection, signal));
        return { selection, chunks: this.#bounded(chunks, manifest, blame) };
      };
      const progress = (bytes: number): void => this.#progress(bytes, manifest.bytes);
      await store.add(manifest, open, { signal, progress });
      return manifest;
    } catch (error) {
      this.#signal.throwIfAborted();
      const { isTooSlow } = watch;
      if (!isTooSlow && !('error' in fault) && !(error instanceof FilesMismatchError)) throw error;
      const err = fault.error ?? error;
      if (errorCodeOf(err) === 'busy') return 'busy';
      if (isTooSlow && watch.totalBytes > 0) this.#slow.add(machine);
      if (source.hasCopy) observer?.failed('holder');
      const fields = { tree: this.#digest, machine, ...(isTooSlow ? { isTooSlow } : { err }) };
      log[source.hasCopy ? 'warn' : 'debug'](fields, 'a machine did not give an upload');
      return 'failed';
    } finally {
      watch.end();
    }
  }

  #readManifest(peer: RemoteBundleReader, watch: TransferRateMonitor): Promise<Manifest> {
    const call = peer.bundleManifest(this.#digest, watch.signal);
    return watch.answer(call, this.#countFiles() * manifestMsPerFile);
  }

  #countFiles(): number {
    const bundles = tryOrNull(() => this.#parts.registry.snapshot().bundles);
    // Until the bundles' records have been read from etcd, the largest size is assumed.
    return bundles === null ? bundleLimits.entries : (bundles.get(this.#digest)?.files ?? 0);
  }

  /**
   * Fails if the stream far exceeds the bundle's size, as gzip can stream forever without content.
   */
  async *#bounded(
    chunks: AsyncIterable<Uint8Array>,
    { bytes, files }: Manifest,
    blame: (error: unknown) => never,
  ): AsyncGenerator<Uint8Array> {
    let left = 1.1 * bytes + 100 * files + 100_000;
    try {
      for await (const chunk of chunks) {
        this.#parts.observer?.transferred('fetched', chunk.length);
        left -= chunk.length;
        if (left < 0) throw new FilesMismatchError(null, 'the stream is longer than its files');
        yield chunk;
      }
    } catch (error) {
      blame(error);
    }
  }
}

/** Returns hex digits that look random, and are the same in each run of a simulation. */
function shuffleKey(...parts: readonly (string | number)[]): string {
  return createHash('sha256').update(parts.join()).digest('hex');
}

/** A source machine has to send at least `bytes` for each `ms` that is spent waiting for it. */
interface MinTransferRate {
  readonly bytes: number;
  readonly ms: number;
}

const tickMs = 500;

/**
 * Aborts a download whose source is too slow. It counts only timer ticks spent waiting for the
 * source, so neither a slow local disk nor a pause of this process is blamed on the source.
 */
export class TransferRateMonitor {
  /** Aborts when the source is too slow, when the outer signal aborts, or after `end`. */
  readonly signal: AbortSignal;
  isTooSlow = false;
  totalBytes = 0;
  readonly #pace: MinTransferRate;
  readonly #over = new AbortController();
  #isWaiting = false;
  #leftMs: number;
  #bytes = 0;

  constructor(pace: MinTransferRate, clock: Clock, outer: AbortSignal) {
    this.#pace = pace;
    this.#leftMs = pace.ms;
    this.signal = linkSignals([outer, this.#over.signal]).signal;
    void this.#tick(clock);
  }

  /** Awaits a response whose bytes cannot be counted, and extends its timeout by `extraMs`. */
  async answer<T>(call: Promise<T>, extraMs: number): Promise<T> {
    this.#leftMs += extraMs;
    this.#isWaiting = true;
    try {
      return await call;
    } finally {
      this.#isWaiting = false;
      this.#leftMs = this.#pace.ms;
    }
  }

  async *stream(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    this.#isWaiting = true;
    for await (const chunk of chunks) {
      this.#isWaiting = false;
      this.totalBytes += chunk.length;
      this.#bytes += chunk.length;
      if (this.#bytes >= this.#pace.bytes) [this.#bytes, this.#leftMs] = [0, this.#pace.ms];
      yield chunk;
      this.#isWaiting = true;
    }
    this.#isWaiting = false;
  }

  end(): void {
    this.#over.abort();
  }

  async #tick(clock: Clock): Promise<void> {
    // `>=` allows one extra tick, because a tick may come right after the timeout was reset.
    while (this.#leftMs >= 0) {
      await clock.sleep(tickMs, this.signal);
      if (this.signal.aborted) return;
      if (this.#isWaiting) this.#leftMs -= tickMs;
    }
    this.isTooSlow = true;
    this.end();
  }
}
