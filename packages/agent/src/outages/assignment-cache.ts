import { isDeepStrictEqual } from 'node:util';
import type { AgentRegistry, AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import type { AssignmentDiskStore, CachedAssignments } from '@muster/core/interfaces/local-state';
import type { Assignment } from '@muster/core/model/assignment';
import type { Revision } from '@muster/core/model/unit';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import type { KeptUnitFileCollector } from './kept-files.ts';

export interface AssignmentCacheOptions extends ClockAndLog {
  readonly registry: AgentRegistry;
  readonly assignments: AssignmentDiskStore;
  readonly keptFiles?: Pick<KeptUnitFileCollector, 'hasCollected' | 'onChange'>;
}

/** Changes within this time are written together. */
const gatherMs = 2_000;
/** The pause after each write. */
const restMs = 8_000;
const resyncMs = 10 * 60_000;

/**
 * Copies this machine's assignments to disk. `OfflineStart` reads them if the machine boots while
 * etcd cannot be reached.
 *
 * The file stays as it is while etcd cannot be read or is not trusted, and while the machine is not
 * registered. After a restore it stays until the hold is over, and `KeptUnitFileCollector` has read it.
 */
export class AssignmentCache {
  readonly #options: AssignmentCacheOptions;
  readonly #loop: ReconcileLoop;
  /** The assignments in the file, or null until this process has checked it. */
  #stored: readonly Assignment[] | null = null;
  #storedAcceptance: Revision | undefined;

  constructor(options: AssignmentCacheOptions) {
    this.#options = options;
    const { clock, log } = options;
    this.#loop = new ReconcileLoop({
      clock,
      pass: (signal) => this.#pass(signal),
      resyncMs,
      maxBackoffMs: 60_000,
      onFailure: (err, failures) => {
        if (failures === 3)
          log.warn({ err }, 'cannot copy the assignments to disk, will try again');
      },
    });
  }

  /** Runs until the signal aborts. Then it writes the last changes. */
  async run(signal: AbortSignal): Promise<void> {
    const { registry, keptFiles } = this.#options;
    const kick = (): void => this.#loop.kick();
    const unsubscribe = [registry.onChange(kick), keptFiles?.onChange(kick)];
    await this.#loop.run(signal);
    for (const undo of unsubscribe) undo?.();
    await this.#saveIfChanged().catch((err: unknown) =>
      this.#options.log.warn({ err }, 'the latest assignments were not copied to disk'),
    );
  }

  async #pass(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    if (!this.#hasChanged()) return;
    await clock.sleep(gatherMs, signal);
    if (signal.aborted) return;
    await this.#saveIfChanged();
    await clock.sleep(restMs, signal);
  }

  #hasChanged(): boolean {
    const { registry, keptFiles } = this.#options;
    if (registry.session() === null) return false;
    const snapshot = registry.snapshot();
    if (snapshot.isOnHold === true || keptFiles?.hasCollected(snapshot) === false) return false;
    if (acceptanceOf(snapshot) !== this.#storedAcceptance) return true;
    return !areSame(this.#stored, holders(snapshot.assignments));
  }

  async #saveIfChanged(): Promise<void> {
    if (!this.#hasChanged()) return;
    const { registry, assignments: store } = this.#options;
    const snapshot = registry.snapshot();
    const held = holders(snapshot.assignments);
    const acceptedAt = acceptanceOf(snapshot);
    const before = await store.load();
    const files = await this.#texts(held, before);
    const next = { assignments: held, files, ...(acceptedAt === undefined ? {} : { acceptedAt }) };
    if (!isDeepStrictEqual(before, next)) await store.save(next);
    this.#stored = held;
    this.#storedAcceptance = acceptedAt;
  }

  /** Reads only those unit files from etcd that are not on disk yet. */
  async #texts(
    held: readonly Assignment[],
    before: CachedAssignments | null,
  ): Promise<ReadonlyMap<string, string>> {
    const hashes = [...new Set(held.map(({ hash }) => hash))].sort();
    const known = before?.files ?? new Map<string, string>();
    const missing = hashes.filter((hash) => !known.has(hash));
    const fetched = await this.#options.registry.unitFiles(missing);
    return new Map(
      hashes.flatMap((hash) => {
        const text = known.get(hash) ?? fetched.get(hash);
        return text === undefined ? [] : [[hash, text]];
      }),
    );
  }
}

function acceptanceOf({ keepsUnits, acceptedAt }: AgentSnapshot): Revision | undefined {
  return keepsUnits === true ? acceptedAt : undefined;
}

function holders(assignments: readonly Assignment[]): Assignment[] {
  return assignments.filter(({ role }) => role === 'holder');
}

/** Compares revisions only. That is enough, because both lists come from the same etcd. */
function areSame(stored: readonly Assignment[] | null, held: readonly Assignment[]): boolean {
  return (
    stored?.length === held.length &&
    held.every((a, i) => stored[i]?.unit === a.unit && stored[i].modRevision === a.modRevision)
  );
}
