import { setTimeout as pause } from 'node:timers/promises';
import { monotonicMs } from './evidence.ts';
import type { Election, Evidence, RestoredStore, StoreChange } from './evidence.ts';
import type { StoreAccess, StoredRecord } from './store-access.ts';

/** A watch that is silent for this long may hang. It is opened again. */
const silenceMs = 4000;
/** The pause before a watch is opened again, and between two questions for a member's status. */
const retryMs = 200;

/**
 * Records every change in etcd from a revision on, and its elections. It asks all members at once,
 * so that the loss of one delays nothing.
 */
export class StoreRecorder {
  readonly #access: StoreAccess;
  readonly #changes: StoreChange[] = [];
  readonly #elections: Election[] = [];
  readonly #watches = new Set<AbortController>();
  readonly #answers: Evidence['answers'][number][] = [];
  #next: number;
  /** Members with a lower revision have the data from before the last restore. */
  #restoredAt = 0;
  /** A restored etcd counts its terms anew, so this is added to them; null: it is not known yet. */
  #termOffset: number | null = 0;
  #gap: string | null = null;
  #isOver = false;
  #running: readonly Promise<void>[] = [];

  /** @param from - the first revision to record */
  constructor(access: StoreAccess, from: number) {
    this.#access = access;
    this.#next = from;
  }

  start(): void {
    this.#isOver = false;
    this.#running = this.#access.members.flatMap((member) => [
      this.#repeat(() => this.#follow(member)),
      this.#repeat(() => this.#askWhoLeads(member)),
    ]);
  }

  /** Goes on, after `stop`, with the store that was restored on this member and is still held. */
  async followRestore(member: number): Promise<RestoredStore> {
    // The connections would be opened again with the certificates from before the restore.
    this.#access.close();
    const present = await this.#access.readAt(member);
    const revision = present.find(({ key }) => key === 'restore')?.revision;
    if (revision === undefined) throw new Error(`member ${member} of etcd was not restored`);
    const records = await this.#access.readAt(member, revision);
    this.#next = revision + 1;
    this.#restoredAt = revision;
    this.#termOffset = null;
    this.start();
    return { revision, records: records.map((each) => ({ ...each, seenAt: monotonicMs() })) };
  }

  get answers(): Evidence['answers'] {
    return this.#answers;
  }

  get changes(): readonly StoreChange[] {
    return this.#changes;
  }

  get elections(): readonly Election[] {
    return this.#elections;
  }

  /** All changes before this revision are recorded. */
  get next(): number {
    return this.#next;
  }

  /** Why changes are missing; null: the record is complete. */
  get gap(): string | null {
    return this.#gap;
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    for (const watch of this.#watches) watch.abort();
    await Promise.all(this.#running);
  }

  async #repeat(step: () => Promise<void>): Promise<void> {
    while (!this.#isOver && this.#gap === null) {
      await step();
      if (!this.#isOver) await pause(retryMs);
    }
  }

  async #askWhoLeads(member: number): Promise<void> {
    const at = monotonicMs();
    const status = await this.#access.status(member);
    if (status === null || status.role === 'leaderless' || status.revision < this.#restoredAt)
      return;
    this.#answers.push({ member, at });
    if (status.role !== 'leader') return;
    const last = this.#elections.at(-1)?.term ?? 0;
    this.#termOffset ??= last + 1 - status.term;
    const term = status.term + this.#termOffset;
    // A leader that was replaced while it hung still names its old term.
    if (term > last) this.#elections.push({ term, member, seenAt: monotonicMs() });
  }

  async #follow(member: number): Promise<void> {
    const watch = new AbortController();
    const silence = setTimeout(() => watch.abort(), silenceMs);
    this.#watches.add(watch);
    try {
      for await (const answer of this.#access.watch(member, this.#next, watch.signal)) {
        silence.refresh();
        this.#take(answer.changes);
        // Another member may have delivered these revisions already.
        if (answer.compactedTo > this.#next)
          this.#gap = `revisions ${this.#next} to ${answer.compactedTo} were forgotten`;
        if (answer.compactedTo !== 0) return;
      }
    } catch {
      // This member is unavailable. If changes are lost meanwhile, the next watch reports it.
    } finally {
      clearTimeout(silence);
      watch.abort();
      this.#watches.delete(watch);
    }
  }

  /** etcd never splits a transaction over several answers. */
  #take(changes: readonly StoredRecord[]): void {
    const seenAt = monotonicMs();
    const fresh = changes.filter(({ revision }) => revision >= this.#next);
    this.#changes.push(...fresh.map((change) => ({ ...change, seenAt })));
    const last = fresh.at(-1);
    if (last !== undefined) this.#next = last.revision + 1;
  }
}
