import { FilesNoSpaceError, FilesUnavailableError } from '@muster/core/files/errors';
import type { Manifest } from '@muster/core/files/manifest';
import type {
  AddBundleOptions,
  BundleProvider,
  BundleStore,
  ServedBundles,
} from '@muster/core/interfaces/bundle-store';
import type { Digest } from '@muster/core/model/bundle';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import { tryOrNull } from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';
import { BundleAnnouncer } from './announcer.ts';
import { BundleJanitor } from './janitor.ts';
import { BundleReplicator } from './replicator.ts';
import { BundleDownloader } from './bundle-fetch.ts';
import type { ProgressCallback } from './bundle-fetch.ts';
import type { MachineBundlesOptions } from './bundle-parts.ts';

type AddCall = Parameters<BundleStore['add']>;

/** The space that expiring revisions frees is an estimate, so an add may need several rounds. */
const maxAddAttempts = 5;
/** How long an add waits for a backup to end, or for the removal of records to be seen here. */
const maxWaitMs = 20_000;

/**
 * Manages the bundles of one machine: it fetches, announces, checks and removes them. Each of these
 * has a loop of its own, so that a long transfer or a refused write does not hold up the others.
 */
export class LocalBundleManager implements BundleProvider {
  readonly architecture: string;
  /** The store for the API. It protects an uploaded bundle from removal until its record exists. */
  readonly served: ServedBundles;
  readonly #parts: MachineBundlesOptions;
  readonly #announcer: BundleAnnouncer;
  readonly #replicator: BundleReplicator;
  readonly #janitor: BundleJanitor;
  readonly #transfers = new SharedTransfers((...call) => this.#fetch(...call));
  readonly #changed: Listeners;

  constructor(parts: MachineBundlesOptions) {
    this.architecture = parts.architecture;
    this.#parts = parts;
    this.#changed = new Listeners(parts.log);
    this.#announcer = new BundleAnnouncer(parts, () => this.#mayBeAvailable());
    this.#janitor = new BundleJanitor(parts, this.#announcer);
    this.#replicator = new BundleReplicator(parts, (digest, signal) =>
      this.provide(digest, () => undefined, signal),
    );
    this.served = this.#serve(parts.store);
  }

  /** Runs until the signal aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { store, registry } = this.#parts;
    const ends = [
      store.onChange(() => this.#announcer.loop.kick()),
      store.onChange(() => this.#replicator.loop.kick()),
      registry.onChange(() => this.#announcer.loop.kick()),
      registry.onChange(() => this.#mayBeAvailable()),
      registry.onChange(() => this.#janitor.noteRecords()),
    ];
    this.#janitor.noteRecords();
    const loops = [this.#announcer.loop, this.#replicator, this.#janitor];
    await Promise.all(loops.map((loop) => loop.run(signal)));
    for (const end of ends) end();
  }

  /** Removes the bundles that nothing needs now, without the usual grace period. */
  removeUnneeded(): Promise<void> {
    return this.#janitor.makeRoom();
  }

  pathOf(digest: Digest): string {
    return this.#parts.store.pathOf(digest);
  }

  provide(digest: Digest, progress: ProgressCallback, signal: AbortSignal): Promise<Manifest> {
    return this.#janitor.claim(digest, async () => {
      const manifest = await this.#parts.store.manifest(digest);
      return manifest ?? this.#transfers.join(digest, progress, signal);
    });
  }

  touchChanged(digest: Digest, replaced: Digest | null): Promise<void> {
    return this.#parts.store.touchChanged(digest, replaced);
  }

  /** Keeps all bundles on the disk until the returned function is called. */
  keepForBackup(): () => void {
    return this.#janitor.keepForBackup();
  }

  onChange(listener: () => void): Unsubscribe {
    return this.#changed.add(listener);
  }

  #mayBeAvailable(): void {
    this.#replicator.loop.kick();
    this.#changed.call();
  }

  async #fetch(digest: Digest, progress: ProgressCallback, signal: AbortSignal): Promise<Manifest> {
    const { log, observer } = this.#parts;
    const store: Pick<BundleStore, 'add'> = { add: (...call) => this.#addFetched(...call) };
    const transfer = new BundleDownloader({ ...this.#parts, store }, digest, progress, signal);
    try {
      const manifest = await transfer.run();
      log.info({ tree: digest, bytes: manifest.bytes }, 'fetched an upload');
      return manifest;
    } catch (error) {
      if (error instanceof FilesUnavailableError) observer?.failed('unavailable');
      throw error;
    }
  }

  /**
   * Adds a bundle. On a full disk it frees space, and retries unless the stream was already opened.
   * @param mayExpire - whether old revisions give way, if unneeded files and caches are not enough
   */
  async #add([manifest, open, options]: AddCall, mayExpire: boolean): Promise<void> {
    const { store, observer } = this.#parts;
    const stream = { isOpen: false };
    const openOnce: typeof open = (missing) => {
      stream.isOpen = true;
      return open(missing);
    };
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await store.add(manifest, openOnce, options);
      } catch (error) {
        if (!(error instanceof FilesNoSpaceError)) throw error;
        // Each entry may take up to a block more than its size.
        if (attempt === 1)
          await this.#janitor.makeRoom(manifest.bytes + manifest.entries.length * 4096);
        const mayRetry = !stream.isOpen && attempt < maxAddAttempts;
        if (mayRetry && attempt === 1) continue;
        if (mayRetry && mayExpire && (await this.#expireFor(manifest, error, options))) continue;
        observer?.failed('no-space');
        if (!this.#janitor.isBackupRunning) throw error;
        const message = `${error.message}; old files cannot be removed until a backup has ended`;
        throw new FilesNoSpaceError(message, { cause: error });
      }
    }
  }

  /** Removes the bundles of old revisions. Returns whether there may be more room now. */
  async #expireFor(
    arriving: Manifest,
    { missingBytes: neededBytes }: FilesNoSpaceError,
    { deployerOf, signal }: AddBundleOptions,
  ): Promise<boolean> {
    const { expireRevisions, registry, log } = this.#parts;
    if (expireRevisions === undefined || neededBytes === undefined) return false;
    if (this.#janitor.isBackupRunning) {
      if (!(await this.#waitUntil(() => !this.#janitor.isBackupRunning, signal))) return false;
    } else {
      const request = { project: deployerOf ?? null, neededBytes, arriving };
      const removed = await expireRevisions(request).catch((err: unknown) => {
        log.warn({ err }, 'cannot expire old revisions to make room');
        return [];
      });
      if (removed.length === 0) return false;
      await this.#waitUntil(
        () => !removed.some((each) => registry.snapshot().bundles.has(each)),
        signal,
      );
    }
    await this.#janitor.makeRoom();
    return true;
  }

  async #waitUntil(isDone: () => boolean, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#parts;
    const deadline = clock.monotonic() + maxWaitMs;
    while (!isDone() && clock.monotonic() < deadline) {
      await clock.sleep(50, signal);
      signal.throwIfAborted();
    }
    return isDone();
  }

  /** Only a replica has to keep old revisions, so only a replica gains room if they expire. */
  #addFetched(...[manifest, open, options]: AddCall): Promise<void> {
    const { registry, machine } = this.#parts;
    const records = tryOrNull(() => registry.snapshot());
    const record = records?.bundles.get(manifest.digest);
    const mayExpire = record !== undefined && records?.bundleReplicas.includes(machine) === true;
    return this.#add([manifest, open, { ...options, deployerOf: record?.deployerOf }], mayExpire);
  }

  async #upload(...call: AddCall): Promise<void> {
    try {
      await this.#add(call, true);
    } catch (error) {
      // Report the machine as full only if it has no room at all, not if this bundle is too large.
      const isFull = error instanceof FilesNoSpaceError && (await this.#parts.roomBytes()) <= 0;
      if (isFull) this.#replicator.foundFull();
      throw error;
    }
  }

  async *#send(...call: Parameters<BundleStore['send']>): AsyncGenerator<Uint8Array> {
    for await (const chunk of this.#parts.store.send(...call)) {
      this.#parts.observer?.transferred('sent', chunk.length);
      yield chunk;
    }
  }

  #serve(store: BundleStore): ServedBundles {
    const janitor = this.#janitor;
    return {
      list: () => store.list(),
      manifest: (digest) => store.manifest(digest),
      missing: (manifest) => janitor.claim(manifest.digest, () => store.missing(manifest)),
      add: (...call) => janitor.claim(call[0].digest, () => this.#upload(...call)),
      send: (...call) => this.#send(...call),
    };
  }
}

type Fetch = (digest: Digest, progress: ProgressCallback, signal: AbortSignal) => Promise<Manifest>;

interface Transfer {
  readonly result: Promise<Manifest>;
  readonly stop: AbortController;
  /** Contains one progress listener for each waiting caller. */
  readonly waiting: Listeners;
  progress: Parameters<ProgressCallback> | null;
}

/** Shares one download among all callers who want a bundle, and cancels it when none is left. */
class SharedTransfers {
  readonly #fetch: Fetch;
  readonly #running = new Map<Digest, Transfer>();

  constructor(fetch: Fetch) {
    this.#fetch = fetch;
  }

  join(digest: Digest, progress: ProgressCallback, signal: AbortSignal): Promise<Manifest> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const transfer = this.#running.get(digest) ?? this.#begin(digest);
      const report = (): void => {
        if (transfer.progress) progress(...transfer.progress);
      };
      const unsubscribe = transfer.waiting.add(report);
      const leave = (): void => {
        unsubscribe();
        reject(signal.reason);
        if (transfer.waiting.size > 0) return;
        this.#forget(digest, transfer);
        transfer.stop.abort();
      };
      signal.addEventListener('abort', leave, { once: true });
      void transfer.result
        .finally(() => signal.removeEventListener('abort', leave))
        .then(resolve, reject);
      report();
    });
  }

  #begin(digest: Digest): Transfer {
    const stop = new AbortController();
    const report: ProgressCallback = (...progress) => {
      transfer.progress = progress;
      transfer.waiting.call();
    };
    const result = Promise.resolve()
      .then(() => this.#fetch(digest, report, stop.signal))
      .finally(() => this.#forget(digest, transfer));
    const transfer: Transfer = { result, stop, waiting: new Listeners(), progress: null };
    this.#running.set(digest, transfer);
    return transfer;
  }

  #forget(digest: Digest, transfer: Transfer): void {
    if (this.#running.get(digest) === transfer) this.#running.delete(digest);
  }
}
