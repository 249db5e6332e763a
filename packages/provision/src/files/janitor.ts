import { isSpareBundleCopy } from '@muster/core/model/bundle';
import type { Digest } from '@muster/core/model/bundle';
import { isClockTrusted } from '@muster/core/runtime/clock';
import { Mutex } from '@muster/core/runtime/concurrency';
import { tryOrNull } from '@muster/core/runtime/errors';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { untilAborted } from '@muster/core/runtime/signals';
import type { BundleAnnouncer } from './announcer.ts';
import type { MachineBundlesOptions, BundleTimestamps } from './bundle-parts.ts';

const hourMs = 3600_000;
const dayMs = 24 * hourMs;
const weekMs = 7 * dayMs;
/** Each pass verifies at most one bundle, so that the disk is not kept busy. */
const passEveryMs = 10 * 60_000;
/**
 * A bundle is protected for this long after a claim ends, and after musterd starts. By then its
 * upload has written the bundle's record, or the unit's assignment has arrived.
 */
const claimMs = 60_000;

/** Garbage-collects unneeded bundles and files, and verifies the remaining bundles once a week. */
export class BundleJanitor {
  readonly #parts: MachineBundlesOptions;
  readonly #announcer: BundleAnnouncer;
  readonly #loop: ReconcileLoop;
  readonly #startedAt: number;
  readonly #claims = new Map<Digest, { open: number; endedAt: number }>();
  readonly #removals = new Map<Digest, Promise<unknown>>();
  #notes: Map<Digest, BundleTimestamps> | null = null;
  #saved = '{}';
  #surveyedAt = -Infinity;
  #prunedAt = -Infinity;
  readonly #surveys = new Mutex();
  #recorded: ReadonlySet<Digest> = new Set();
  #backups = 0;

  constructor(parts: MachineBundlesOptions, announcer: BundleAnnouncer) {
    const { clock, log } = parts;
    this.#parts = parts;
    this.#announcer = announcer;
    this.#startedAt = clock.monotonic();
    const onFailure = (err: unknown): void =>
      log.warn({ err }, 'cannot tidy the uploaded files now');
    // Catch failures here, so that the loop waits its usual interval instead of retrying.
    const pass = (signal: AbortSignal): Promise<void> => this.#pass(signal).catch(onFailure);
    this.#loop = new ReconcileLoop({ clock, pass, resyncMs: passEveryMs, onFailure });
  }

  async run(signal: AbortSignal): Promise<void> {
    await this.#parts.clock.sleep(2 * claimMs, signal);
    await this.#loop.run(signal);
  }

  /** Protects a bundle from removal while `work` runs, and for `claimMs` afterwards. */
  async claim<T>(digest: Digest, work: () => Promise<T>): Promise<T> {
    const claim = this.#claims.getOrInsertComputed(digest, () => ({ open: 0, endedAt: 0 }));
    claim.open += 1;
    try {
      await this.#removals.get(digest);
      return await work();
    } finally {
      claim.open -= 1;
      claim.endedAt = this.#parts.clock.monotonic();
    }
  }

  get isBackupRunning(): boolean {
    return this.#backups > 0;
  }

  /** Protects all bundles from removal until the returned function is called. */
  keepForBackup(): () => void {
    this.#backups += 1;
    return () => void (this.#backups -= 1);
  }

  /** Ends the protection after a claim for the bundles whose record has been removed since. */
  noteRecords(): void {
    const bundles = tryOrNull(() => this.#parts.registry.snapshot().bundles);
    if (bundles === null) return;
    for (const digest of this.#recorded) {
      if (bundles.has(digest)) continue;
      this.#claims.getOrInsertComputed(digest, () => ({ open: 0, endedAt: 0 })).endedAt = -Infinity;
    }
    this.#recorded = new Set(bundles.keys());
  }

  /**
   * Removes all unneeded bundles and files now, without the usual grace period, and then caches
   * until there is room for `bytes`. Never rejects.
   */
  async makeRoom(bytes = 0): Promise<void> {
    const { store, log, roomBytes, freeCaches } = this.#parts;
    const failed = (err: unknown): void => log.debug({ err }, 'cannot make room for files');
    await this.#survey(0).catch(failed);
    await store.prune(0).catch(failed);
    await freeCaches?.(async () => (await roomBytes()) >= bytes).catch(failed);
  }

  async #pass(signal: AbortSignal): Promise<void> {
    const { store, clock, roomBytes, freeCaches, log } = this.#parts;
    const now = clock.monotonic();
    const hasTrees = (await store.list()).length + (await store.damaged()).length > 0;
    const isShort = (await roomBytes()) < 0;
    if (isShort && !hasTrees) await freeCaches?.(async () => (await roomBytes()) >= 0);
    if (isShort && hasTrees) await this.makeRoom();
    else if (now - this.#surveyedAt >= hourMs && isClockTrusted(clock)) {
      await this.#survey(dayMs).catch((err: unknown) => {
        log.warn({ err }, 'no upload is removed, because it is not known which ones are needed');
      });
    }
    if (now - this.#prunedAt >= 6 * hourMs && isClockTrusted(clock)) {
      this.#prunedAt = now;
      await store.prune(dayMs);
    }
    if (hasTrees) await this.#verifyOne(signal);
  }

  /** Removes the bundles that have been unneeded for at least `spareMs`. Calls never overlap. */
  #survey(spareMs: number): Promise<void> {
    return this.#surveys.run(() => this.#removeSpare(spareMs).then(() => this.#save()));
  }

  async #removeSpare(spareMs: number): Promise<void> {
    const { clock } = this.#parts;
    const [before, now] = [this.#surveyedAt, clock.now()];
    this.#surveyedAt = clock.monotonic();
    const notes = await this.#currentNotes();
    // The registry's snapshot may be ahead of its notification.
    this.noteRecords();
    const spare = await this.#findSpare([...notes.keys()]);
    for (const [digest, note] of notes) {
      const wasClaimed = (this.#claims.get(digest)?.endedAt ?? -Infinity) > before;
      const since = wasClaimed ? now : Math.min(note.spareSince ?? now, now);
      notes.set(digest, { ...note, spareSince: spare.includes(digest) ? since : null });
    }
    for (const digest of spare) {
      if (now - (notes.get(digest)?.spareSince ?? now) >= spareMs) await this.#remove(digest);
    }
    for (const [digest, { open, endedAt }] of this.#claims) {
      // Without its entry, a bundle counts as claimed at the start of musterd.
      const isOver = Math.max(endedAt, this.#startedAt) < this.#surveyedAt - claimMs;
      if (open === 0 && isOver) this.#claims.delete(digest);
    }
  }

  async #findSpare(digests: readonly Digest[]): Promise<Digest[]> {
    const { registry, machine } = this.#parts;
    if (digests.length === 0) return [];
    const { bundleReplicas, bundles } = registry.snapshot();
    // A replica needs every bundle that has a record. Skipping those here only saves reads of etcd.
    const others = digests.filter(
      (digest) => !(bundleReplicas.includes(machine) && bundles.has(digest)),
    );
    const spare: Digest[] = [];
    for (const digest of await this.#unused(others)) {
      if (isSpareBundleCopy(machine, await registry.standing(digest))) spare.push(digest);
    }
    return spare;
  }

  /**
   * Returns the bundles that nothing uses. A reference moves from assignment to unit file to
   * process, so checking in this order cannot miss one.
   */
  async #unused(digests: readonly Digest[]): Promise<readonly Digest[]> {
    const { registry, inUse } = this.#parts;
    if (registry.snapshot().hasUnreadable) throw new Error('a record about uploads does not parse');
    let unused = digests;
    for (const kind of ['assigned', 'installed', 'mounted'] as const) {
      const used = new Set(unused.length === 0 ? [] : await inUse[kind]());
      unused = unused.filter((digest) => !used.has(digest));
    }
    return unused;
  }

  async #remove(digest: Digest): Promise<void> {
    const { store, registry, machine, log } = this.#parts;
    const over = new AbortController();
    const ended = untilAborted(over.signal);
    const withdraw = async (): Promise<boolean> => {
      const standing = await registry.standing(digest);
      if (!isSpareBundleCopy(machine, standing) || this.#isClaimed(digest)) return false;
      if (!(await registry.withdraw(digest, standing)) || this.#isClaimed(digest)) return false;
      // From here on, a new claim cannot stop the removal, and waits until the bundle is gone.
      this.#removals.set(digest, ended);
      return true;
    };
    // The store may queue the removal behind other work, so check again right before it.
    const mayRemove = async (): Promise<boolean> =>
      (await this.#unused([digest])).length > 0 && this.#announcer.pause(withdraw, ended);
    try {
      if (this.#isClaimed(digest) || !(await store.remove(digest, mayRemove))) return;
      this.#notes?.delete(digest);
      log.info({ tree: digest }, 'removed an upload that nothing needs here');
    } finally {
      this.#removals.delete(digest);
      over.abort();
    }
  }

  #isClaimed(digest: Digest): boolean {
    const { open = 0, endedAt = this.#startedAt } = this.#claims.get(digest) ?? {};
    return open > 0 || this.isBackupRunning || this.#parts.clock.monotonic() - endedAt < claimMs;
  }

  async #verifyOne(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#parts;
    const notes = await this.#currentNotes();
    const now = clock.now();
    const ageOf = (digest: Digest): number => Math.abs(now - (notes.get(digest)?.checkedAt ?? now));
    // Verify the most overdue bundle, because there may be more bundles than passes in a week.
    const due = (await store.list()).filter((digest) => ageOf(digest) >= weekMs);
    const [digest] = due.sort((a, b) => ageOf(b) - ageOf(a));
    try {
      if (digest !== undefined) await store.verify(digest, signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      // Record the check even after a failure, so that an unreadable bundle cannot starve the
      // others.
      if (digest !== undefined && !signal.aborted) {
        const spareSince = notes.get(digest)?.spareSince ?? null;
        notes.set(digest, { spareSince, checkedAt: clock.now() });
      }
      await this.#save();
    }
  }

  /** Returns the timestamps of each bundle in the store, also for the damaged ones. */
  async #currentNotes(): Promise<Map<Digest, BundleTimestamps>> {
    const { store, clock, log } = this.#parts;
    const digests = new Set([...(await store.list()), ...(await store.damaged())]);
    if (this.#notes === null) {
      const saved = await this.#parts.notes.load().catch((err: unknown) => {
        log.warn({ err }, 'the notes about uploads are ignored');
      });
      this.#notes ??= new Map(Object.entries(saved ?? {}));
      this.#saved = JSON.stringify(saved ?? {});
    }
    const notes = this.#notes;
    for (const digest of notes.keys()) if (!digests.has(digest)) notes.delete(digest);
    for (const digest of digests) {
      if (!notes.has(digest)) notes.set(digest, { checkedAt: clock.now(), spareSince: null });
    }
    return notes;
  }

  async #save(): Promise<void> {
    const notes = Object.fromEntries(this.#notes ?? []);
    const text = JSON.stringify(notes);
    if (text === this.#saved) return;
    await this.#parts.notes.save(notes);
    this.#saved = text;
  }
}
