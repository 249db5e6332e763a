import { FilesNoSpaceError } from '@muster/core/files/errors';
import type { Digest, Bundle } from '@muster/core/model/bundle';
import { backoffMs } from '@muster/core/runtime/backoff';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { bundleResyncIntervalMs } from './announcer.ts';
import type { MachineBundlesOptions } from './bundle-parts.ts';

/**
 * Concurrency limits. `unsafe` bundles still lack enough copies, and an upload is waiting for them,
 * so they have their own limit and never queue behind the others.
 */
const transfersAtOnce = { safe: 2, unsafe: 4 };
/**
 * The minimum time for which a machine stays marked as full. Free bytes alone do not prove that
 * there is room, because the disk may be out of inodes.
 */
const roomCheckMs = 10 * 60_000;

type FetchBundle = (digest: Digest, signal: AbortSignal) => Promise<unknown>;

/**
 * Fetches bundles in the background: all bundles on a replica, and on other machines the lost or
 * damaged ones that an installed unit file refers to. It also sets `Machine.lacksRoomForTrees`.
 */
export class BundleReplicator {
  readonly loop: ReconcileLoop;
  readonly #parts: MachineBundlesOptions;
  readonly #fetch: FetchBundle;
  /** The running transfers, and the failed ones that are waiting for their retry. */
  readonly #attempts = new Map<
    Digest,
    { tree: Bundle; isWaiting: boolean; stop: AbortController }
  >();
  readonly #failures = new Map<Digest, number>();
  #whole = new Set<Digest>();
  #damaged = new Set<Digest>();
  /** The bundles that installed unit files refer to. Null if that has to be read again. */
  #installed: ReadonlySet<Digest> | null = null;
  /** When the store was last found full, in ms of the monotonic clock. Null if it has room. */
  #fullAt: number | null = null;

  constructor(parts: MachineBundlesOptions, fetch: FetchBundle) {
    const { clock, log } = parts;
    this.#parts = parts;
    this.#fetch = fetch;
    this.loop = new ReconcileLoop({
      clock,
      pass: (signal) => this.#pass(signal),
      resyncMs: bundleResyncIntervalMs,
      maxBackoffMs: 2_000,
      onFailure: (err) => log.debug({ err }, 'cannot tell now which uploads to fetch'),
    });
  }

  /** Runs until the signal aborts, which also ends the transfers. Never rejects. */
  run(signal: AbortSignal): Promise<void> {
    // All transfers share one listener, because Node warns about more than 10.
    signal.addEventListener('abort', () => this.#attempts.forEach(({ stop }) => stop.abort()));
    return this.loop.run(signal);
  }

  /** Marks this machine as full, after the store has rejected a bundle for lack of space. */
  foundFull(): void {
    if (this.#fullAt === null) this.#parts.onRoom(true);
    this.#fullAt = this.#parts.clock.monotonic();
    this.loop.setResync(roomCheckMs);
  }

  async #pass(signal: AbortSignal): Promise<void> {
    const { registry, inUse } = this.#parts;
    const { bundles, bundleReplicas } = registry.snapshot();
    if (bundles.size === 0 && this.#attempts.size === 0 && this.#fullAt === null) return;
    await this.#readStore();
    const lacking = [...bundles.values()].filter(({ digest }) => !this.#whole.has(digest));
    // Only the list of replicas is checked, so a briefly disconnected replica continues its
    // transfers.
    const isListed = bundleReplicas.includes(this.#parts.machine);
    if (!isListed && lacking.length > 0) this.#installed ??= new Set(await inUse.installed());
    const wanted = lacking.filter(({ digest }) => isListed || this.#installed?.has(digest));
    const digests = new Set(wanted.map(({ digest }) => digest));
    for (const digest of this.#failures.keys())
      if (!digests.has(digest)) this.#failures.delete(digest);
    for (const [digest, { tree, isWaiting, stop }] of this.#attempts) {
      // A new upload rewrites the bundle's record. The fetch is then retried without its backoff.
      const isSentAgain = isWaiting && bundles.get(digest)?.modRevision !== tree.modRevision;
      const isEnding = !isWaiting && this.#whole.has(digest);
      if ((!digests.has(digest) && !isEnding) || isSentAgain) stop.abort();
    }
    if (registry.isRegistered() && !signal.aborted) this.#begin(wanted);
    await this.#checkRoom(lacking);
  }

  async #readStore(): Promise<void> {
    const { store, observer } = this.#parts;
    const whole = new Set(await store.list());
    if (!this.#whole.isSubsetOf(whole)) this.#installed = null;
    this.#whole = whole;
    const damaged = await store.damaged();
    for (const digest of damaged) if (!this.#damaged.has(digest)) observer?.failed('damaged');
    this.#damaged = new Set(damaged);
  }

  #begin(wanted: readonly Bundle[]): void {
    for (const bundle of wanted.toSorted((a, b) => b.modRevision - a.modRevision)) {
      if (this.#attempts.has(bundle.digest)) continue;
      const running = [...this.#attempts.values()].filter(
        (each) => !each.isWaiting && each.tree.isSafe === bundle.isSafe,
      );
      const limit = transfersAtOnce[bundle.isSafe ? 'safe' : 'unsafe'];
      if (running.length < limit) void this.#attempt(bundle);
    }
  }

  async #attempt(bundle: Bundle): Promise<void> {
    const { clock, log, registry, machine } = this.#parts;
    const { digest } = bundle;
    const attempt = { tree: bundle, isWaiting: false, stop: new AbortController() };
    const { signal } = attempt.stop;
    const isBundleReplica = registry.snapshot().bundleReplicas.includes(machine);
    this.#attempts.set(digest, attempt);
    try {
      await this.#fetch(digest, signal);
    } catch (err) {
      const failures = (this.#failures.get(digest) ?? 0) + 1;
      this.#failures.set(digest, failures);
      const level = failures === 1 && !signal.aborted ? 'warn' : 'debug';
      log[level]({ err, tree: digest }, 'cannot fetch an upload that this machine should have');
      if (err instanceof FilesNoSpaceError && isBundleReplica) this.foundFull();
      await this.#readAgain(digest, failures, signal);
      attempt.isWaiting = true;
      this.loop.kick();
      await clock.sleep(backoffMs(failures, 500), signal);
      this.#installed = null;
    }
    this.#attempts.delete(digest);
    this.loop.kick();
  }

  /**
   * Verifies a damaged bundle again, because a transient read error may have marked the only copy
   * as damaged. Bundles can be large, so this happens only after 1, 2, 4, 8, … failed fetches.
   */
  async #readAgain(digest: Digest, failures: number, signal: AbortSignal): Promise<void> {
    if (!this.#damaged.has(digest) || !Number.isInteger(Math.log2(failures))) return;
    const { store, log } = this.#parts;
    await store
      .verify(digest, signal)
      .catch((err: unknown) => log.debug({ err, tree: digest }, 'cannot read a damaged upload'));
  }

  /**
   * Clears `lacksRoomForTrees` once all missing bundles would fit, because a replica needs them
   * all.
   */
  async #checkRoom(lacking: readonly Bundle[]): Promise<void> {
    const { clock, roomBytes, onRoom } = this.#parts;
    const fullAt = this.#fullAt;
    if (fullAt === null) return;
    if (lacking.length > 0 && clock.monotonic() - fullAt < roomCheckMs) return;
    const hasRoom = (await roomBytes()) > lacking.reduce((sum, { bytes }) => sum + bytes, 0);
    if (!hasRoom || this.#fullAt !== fullAt) return;
    this.#fullAt = null;
    onRoom(false);
  }
}
