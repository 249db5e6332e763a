import { bundlesNamedIn } from '@muster/core/files/bundle-lines';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Digest } from '@muster/core/model/bundle';
import type { Revision } from '@muster/core/model/unit';

const unusedMs = 3_600_000;
/** How long an unreferenced bundle is kept at most while its upload may still be in progress. */
const maxUploadMs = 24 * 3_600_000;

/** Tracks since when no stored unit file has referred to each bundle, for one term of a leader. */
export class UnusedBundleTracker {
  #unused: ReadonlyMap<Digest, { readonly revision: Revision; readonly since: number }> = new Map();
  /** The revision of the previous snapshot. */
  #seen: Revision = Infinity;
  /** When an unreferenced bundle was last written, in boot-clock ms. */
  #uploadedAt = -Infinity;

  /**
   * Returns the bundle records to remove, with their mod revisions. musterctl uploads the bundles
   * first and the unit files last, so a bundle is kept longer while others arrive or it is not
   * replicated.
   * @param snapshot - must have no unreadable record
   * @param now - boot-clock ms
   */
  due(
    { bundles, files, revision }: Pick<ClusterSnapshot, 'bundles' | 'files' | 'revision'>,
    now: number,
  ): Map<Digest, Revision> {
    const named = new Set(bundles.size === 0 ? [] : [...files.values()].flatMap(bundlesNamedIn));
    const unnamed = [...bundles.values()].filter(({ digest }) => !named.has(digest));
    if (unnamed.some(({ modRevision }) => modRevision > this.#seen)) this.#uploadedAt = now;
    this.#seen = revision;
    const isUploading = now - this.#uploadedAt < unusedMs;
    const unused = new Map<Digest, { revision: Revision; since: number }>();
    const due = new Map<Digest, Revision>();
    for (const { digest, modRevision, isSafe } of unnamed) {
      const known = this.#unused.get(digest);
      const since = known?.revision === modRevision ? known.since : now;
      unused.set(digest, { revision: modRevision, since });
      if (now - since >= (isUploading || !isSafe ? maxUploadMs : unusedMs))
        due.set(digest, modRevision);
    }
    this.#unused = unused;
    return due;
  }
}
