import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Revision } from '@muster/core/model/unit';
import { usedUnitFiles } from '@muster/core/projects/used-unit-files';
import { isRestorePending } from '@muster/core/recovery/restore';
import { compactionRemedy } from '@muster/core/recovery/servers';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { UnusedBundleTracker } from '../files/unused-bundles.ts';
import type { TermContext } from './scheduler-options.ts';

interface GarbageCollectorOptions extends Pick<TermContext, 'view' | 'leadership'>, ClockAndLog {
  /**
   * Returns the current setting for how long etcd keeps old revisions. Null disables compaction.
   */
  readonly compactMs: () => number | null;
}

const everyMs = 60_000;
/** The grace period of an unreferenced file, since the record that refers to it may come later. */
const unusedMs = 10 * 60_000;

/** An unreferenced `file/` key, and since when this leader has seen it so, in boot-clock ms. */
interface Unused {
  readonly revision: Revision;
  readonly since: number;
}

/** Finds unreferenced files. `since` is taken from `before`, unless the file was rewritten. */
export function unusedUnitFiles(
  snapshot: ClusterSnapshot,
  before: ReadonlyMap<string, Unused>,
  now: number,
): Map<string, Unused> {
  const used = usedUnitFiles(snapshot);
  const unused = new Map<string, Unused>();
  for (const [hash, revision] of snapshot.fileRevisions) {
    if (used.has(hash)) continue;
    const known = before.get(hash);
    unused.set(hash, known?.revision === revision ? known : { revision, since: now });
  }
  return unused;
}

/**
 * Removes unit files that no record refers to and bundles that no unit file names, and compacts
 * etcd. If any record cannot be read, nothing is removed, because that record may refer to it.
 * Nor is anything removed during the hold after a restore.
 */
export class GarbageCollector {
  readonly #options: GarbageCollectorOptions;
  #unused: ReadonlyMap<string, Unused> = new Map();
  readonly #bundles = new UnusedBundleTracker();
  #compacted: Revision = 0;
  /** The revision at each minute, oldest first. `at` is in boot-clock ms. */
  #history: { readonly revision: Revision; readonly at: number }[] = [];

  constructor(options: GarbageCollectorOptions) {
    this.#options = options;
  }

  /** Runs until the signal aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    await runPeriodically({ clock, everyMs, firstAfterMs: everyMs, signal }, async () => {
      try {
        await this.#sweep();
        await this.#compact();
      } catch (err) {
        log.warn({ err }, 'garbage collection failed, will try again');
      }
    });
  }

  async #sweep(): Promise<void> {
    const { view, leadership, clock, log } = this.#options;
    const snapshot = view.snapshot();
    if (snapshot.corrupt.length > 0 || isRestorePending(snapshot.restore)) return;
    const now = clock.monotonic();
    this.#unused = unusedUnitFiles(snapshot, this.#unused, now);
    const due = [...this.#unused].filter(([, { since }]) => now - since >= unusedMs);
    const bundles = this.#bundles.due(snapshot, now);
    if (bundles.size > 0) {
      const removed = await leadership.removeBundles(bundles);
      log.info({ removed }, 'removed the records of uploads that no unit file names');
    }
    if (due.length === 0) return;
    const removed = await leadership.removeFiles(
      new Map(due.map(([hash, { revision }]) => [hash, revision])),
    );
    log.info({ removed }, 'removed unit files that nothing refers to');
  }

  async #compact(): Promise<void> {
    const { view, leadership, clock, log } = this.#options;
    const compactMs = this.#options.compactMs();
    if (compactMs === null) {
      this.#history = [];
      return this.#noteRefusal(false);
    }
    const now = clock.monotonic();
    this.#history.push({ revision: view.snapshot().revision, at: now });
    const old = this.#history.filter(({ at }) => now - at >= compactMs);
    const last = old.at(-1);
    if (last === undefined) return;
    this.#history = this.#history.slice(old.length);
    if (last.revision <= this.#compacted) return;
    const isRefused = (await leadership.compact(last.revision)) === 'refused';
    await this.#noteRefusal(isRefused);
    if (isRefused) return;
    this.#compacted = last.revision;
    log.debug({ revision: last.revision }, 'compacted');
  }

  async #noteRefusal(isRefused: boolean): Promise<void> {
    const { view, leadership, log } = this.#options;
    if (isRefused === (view.snapshot().leader?.isCompactionRefused === true)) return;
    if (isRefused) log.warn({ remedy: compactionRemedy }, 'etcd refuses to be compacted');
    await leadership.noteCompaction(isRefused);
  }
}
