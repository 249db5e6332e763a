import { Mutex, ReconcileLoop, untilAborted } from '@muster/core';
import { isSpareCopy } from '@muster/core/files';
import type { Digest } from '@muster/core/files';
import type { Announcer } from './announcer.ts';
import type { TreeNote, TreeParts } from './tree-parts.ts';

const hourMs = 3600_000;
const dayMs = 24 * hourMs;
const weekMs = 7 * dayMs;
/** Each pass reads one tree at most, so that the disk is not kept busy. */
const passEveryMs = 10 * 60_000;
/**
 * A tree stays this long after a claim, and after musterd's start. By then its upload has written the
 * record, or the unit's assignment has been seen.
 */
const claimMs = 60_000;

/** Removes the trees and files that nothing needs, and reads the others once a week. */
export class Janitor {
  readonly #parts: TreeParts;
  readonly #announcer: Announcer;
  readonly #loop: ReconcileLoop;
  readonly #startedAt: number;
  readonly #claims = new Map<Digest, { open: number; endedAt: number }>();
  readonly #removals = new Map<Digest, Promise<unknown>>();
  #notes: Map<Digest, TreeNote> | null = null;
  #saved = '{}';
  #surveyedAt = -Infinity;
  #prunedAt = -Infinity;
  readonly #surveys = new Mutex();

  constructor(parts: TreeParts, announcer: Announcer) {
    const { clock, log } = parts;
    this.#parts = parts;
    this.#announcer = announcer;
    this.#startedAt = clock.monotonic();
    const onFailure = (err: unknown): void =>
      log.warn({ err }, 'cannot tidy the store of files now');
    // A failed pass is not repeated early.
    const pass = (signal: AbortSignal): Promise<void> => this.#pass(signal).catch(onFailure);
    this.#loop = new ReconcileLoop({ clock, pass, resyncMs: passEveryMs, onFailure });
  }

  async run(signal: AbortSignal): Promise<void> {
    await this.#parts.clock.sleep(2 * claimMs, signal);
    await this.#loop.run(signal);
  }

  /** Runs work that relies on a tree. The tree is not removed meanwhile, nor just after it. */
  async claim<T>(digest: Digest, work: () => Promise<T>): Promise<T> {
    const claim = this.#claims.get(digest) ?? { open: 0, endedAt: 0 };
    this.#claims.set(digest, claim);
    claim.open += 1;
    try {
      await this.#removals.get(digest);
      return await work();
    } finally {
      claim.open -= 1;
      claim.endedAt = this.#parts.clock.monotonic();
    }
  }

  /** Removes all that is spare, however young. Never rejects. */
  async makeRoom(): Promise<void> {
    const { store, log } = this.#parts;
    const failed = (err: unknown): void => log.debug({ err }, 'cannot make room for files');
    await this.#survey(0).catch(failed);
    await store.prune(0).catch(failed);
  }

  async #pass(signal: AbortSignal): Promise<void> {
    const { store, clock, roomBytes, log } = this.#parts;
    const now = clock.monotonic();
    const hasTrees = (await store.list()).length + (await store.damaged()).length > 0;
    if (hasTrees && (await roomBytes()) < 0) await this.makeRoom();
    else if (now - this.#surveyedAt >= hourMs) {
      await this.#survey(dayMs).catch((err: unknown) => {
        log.warn({ err }, 'no tree is removed, because it is not known which ones are needed');
      });
    }
    if (now - this.#prunedAt >= 6 * hourMs) {
      this.#prunedAt = now;
      await store.prune(dayMs);
    }
    if (hasTrees) await this.#verifyOne(signal);
  }

  /** Removes the trees that have been spare for this long. Surveys do not overlap. */
  #survey(spareMs: number): Promise<void> {
    return this.#surveys.run(() => this.#removeSpare(spareMs).then(() => this.#save()));
  }

  async #removeSpare(spareMs: number): Promise<void> {
    const { clock } = this.#parts;
    const [before, now] = [this.#surveyedAt, clock.now()];
    this.#surveyedAt = clock.monotonic();
    const notes = await this.#currentNotes();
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
      if (open === 0 && endedAt < this.#surveyedAt - claimMs) this.#claims.delete(digest);
    }
  }

  async #findSpare(digests: readonly Digest[]): Promise<Digest[]> {
    const { registry, machine } = this.#parts;
    if (digests.length === 0) return [];
    const { keepers, trees } = registry.snapshot();
    // This only saves reads, and errs on the side of keeping.
    const others = digests.filter((digest) => !(keepers.includes(machine) && trees.has(digest)));
    const spare: Digest[] = [];
    for (const digest of await this.#unused(others)) {
      if (isSpareCopy(machine, await registry.standing(digest))) spare.push(digest);
    }
    return spare;
  }

  /** A use passes from the assignment to the unit file and then to a process, so this order misses none. */
  async #unused(digests: readonly Digest[]): Promise<readonly Digest[]> {
    const { registry, inUse } = this.#parts;
    if (registry.snapshot().hasUnreadable) throw new Error('a record about trees does not parse');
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
      if (!isSpareCopy(machine, standing) || this.#isClaimed(digest)) return false;
      if (!(await registry.withdraw(digest, standing)) || this.#isClaimed(digest)) return false;
      // From here on a claim comes too late, and has to wait until the tree is gone.
      this.#removals.set(digest, ended);
      return true;
    };
    // The store may have waited for other work, so everything is read again.
    const mayRemove = async (): Promise<boolean> =>
      (await this.#unused([digest])).length > 0 && this.#announcer.pause(withdraw, ended);
    try {
      if (this.#isClaimed(digest) || !(await store.remove(digest, mayRemove))) return;
      this.#notes?.delete(digest);
      log.info({ tree: digest }, 'removed a tree that nothing needs here');
    } finally {
      this.#removals.delete(digest);
      over.abort();
    }
  }

  #isClaimed(digest: Digest): boolean {
    const { open = 0, endedAt = this.#startedAt } = this.#claims.get(digest) ?? {};
    return open > 0 || this.#parts.clock.monotonic() - endedAt < claimMs;
  }

  async #verifyOne(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#parts;
    const notes = await this.#currentNotes();
    const now = clock.now();
    const ageOf = (digest: Digest): number => Math.abs(now - (notes.get(digest)?.checkedAt ?? now));
    // A store may have more trees than a week has passes, so the one that has waited longest is next.
    const due = (await store.list()).filter((digest) => ageOf(digest) >= weekMs);
    const [digest] = due.sort((a, b) => ageOf(b) - ageOf(a));
    try {
      if (digest !== undefined) await store.verify(digest, signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      // A tree that cannot be read must not keep the others from their turn.
      if (digest !== undefined && !signal.aborted) {
        const spareSince = notes.get(digest)?.spareSince ?? null;
        notes.set(digest, { spareSince, checkedAt: clock.now() });
      }
      await this.#save();
    }
  }

  /** Returns a note for each tree in the store, also for the damaged ones. */
  async #currentNotes(): Promise<Map<Digest, TreeNote>> {
    const { store, clock, log } = this.#parts;
    const digests = new Set([...(await store.list()), ...(await store.damaged())]);
    if (this.#notes === null) {
      const saved = await this.#parts.notes.load().catch((err: unknown) => {
        log.warn({ err }, 'the notes about trees are ignored');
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
