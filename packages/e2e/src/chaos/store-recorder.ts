import { setTimeout as pause } from 'node:timers/promises';
import { monotonicMs } from './evidence.ts';
import type { Election, StoreChange } from './evidence.ts';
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
  #next: number;
  #gap: string | null = null;
  #isOver = false;
  #running: readonly Promise<void>[] = [];

  /** @param from - the first revision to record */
  constructor(access: StoreAccess, from: number) {
    this.#access = access;
    this.#next = from;
  }

  start(): void {
    this.#running = this.#access.members.flatMap((member) => [
      this.#repeat(() => this.#follow(member)),
      this.#repeat(() => this.#askWhoLeads(member)),
    ]);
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
    const status = await this.#access.status(member);
    // A leader that was replaced while it hung still names its old term.
    if (status?.role !== 'leader' || status.term <= (this.#elections.at(-1)?.term ?? 0)) return;
    this.#elections.push({ term: status.term, member, seenAt: monotonicMs() });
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
