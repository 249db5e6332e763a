import { comparePaths } from '@muster/core/files/manifest';
import type { Manifest, ManifestEntry } from '@muster/core/files/manifest';
import type { Digest, BundleSize } from '@muster/core/model/bundle';

/** The old and new bundle at one destination of a unit. A digest is null if there is no bundle. */
export interface BundleDigestPair {
  /**
   * The destination or relative host path, with a suffix `:arch=…` if it is for one architecture.
   */
  readonly place: string;
  readonly before: Digest | null;
  readonly after: Digest | null;
}

export interface FileChange {
  /** The path inside the bundle. It is empty if the bundle is a single file. */
  readonly path: string;
  readonly change: 'changed' | 'new' | 'removed';
  readonly before: ManifestEntry | null;
  readonly after: ManifestEntry | null;
  /** Lines as in a unified diff without context. Only some changed text files have them. */
  readonly diff?: readonly string[];
}

export interface BundleComparison {
  /** The differing files: changed ones first, then new ones, then removed ones. */
  readonly files: readonly FileChange[];
  readonly unchanged: number;
}

/** The change that a plan makes to the bundle at one destination, as `-o json` prints it. */
export interface BundleChange extends BundleDigestPair {
  /** The source as the unit file names it. Null if it is unknown, as in an undo. */
  readonly source: string | null;
  /** The size of the new bundle. Null if there is no new bundle, or its size is unknown. */
  readonly size: BundleSize | null;
  /** Null if there is no new bundle, or if either manifest is unavailable. */
  readonly comparison: BundleComparison | null;
  /** Set if `apply` has yet to build the files. `after` is then a hash of the build's inputs. */
  readonly isUnbuilt?: true;
  /** Set if `apply` has yet to download the files. `after` is then a hash of their checksum. */
  readonly needsDownload?: true;
}

export function bundlePairKey({ place, before, after }: BundleDigestPair): string {
  return `${before} ${after} ${place}`;
}

/** Compares the files, links and empty folders of two bundles. Other folders are implied. */
export function compareBundles(older: Manifest | null, newer: Manifest): BundleComparison {
  const [olds, news] = [leavesOf(older), leavesOf(newer)];
  const folders = new Set(newer.entries.filter(isFolder).map(({ path }) => path));
  const oldFolders = new Set(older?.entries.filter(isFolder).map(({ path }) => path));
  const files: FileChange[] = [];
  let unchanged = 0;
  for (const path of [...new Set([...olds.keys(), ...news.keys()])].sort(comparePaths)) {
    const [before, after] = [olds.get(path) ?? null, news.get(path) ?? null];
    if (folders.has(path) && oldFolders.has(path)) continue;
    if (before === null) files.push({ path, change: 'new', before, after });
    else if (after === null) files.push({ path, change: 'removed', before, after });
    else if (contentOf(before) === contentOf(after)) unchanged += 1;
    else files.push({ path, change: 'changed', before, after });
  }
  const order = ['changed', 'new', 'removed'];
  files.sort((a, b) => order.indexOf(a.change) - order.indexOf(b.change));
  return { files, unchanged };
}

function isFolder({ type }: ManifestEntry): boolean {
  return type === 'folder';
}

function leavesOf(manifest: Manifest | null): Map<string, ManifestEntry> {
  const leaves = new Map<string, ManifestEntry>();
  // A folder precedes its contents, so each entry removes its parent from the leaves.
  for (const entry of manifest?.entries ?? []) {
    leaves.delete(entry.path.slice(0, Math.max(entry.path.lastIndexOf('/'), 0)));
    leaves.set(entry.path, entry);
  }
  return leaves;
}

function contentOf(entry: ManifestEntry): string {
  if (entry.type === 'file') return `file ${entry.sha256} ${entry.isExecutable}`;
  return entry.type === 'link' ? `link ${entry.target}` : 'folder';
}
