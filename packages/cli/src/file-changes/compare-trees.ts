import { comparePaths } from '@muster/core/files';
import type { Digest, Manifest, ManifestEntry, TreeSize } from '@muster/core/files';

/** The trees at one place of a unit. null: the place has none. */
export interface TreePair {
  /** A destination, or a relative host path. `:arch=…` follows if it is for one architecture. */
  readonly place: string;
  readonly before: Digest | null;
  readonly after: Digest | null;
}

export interface FileChange {
  /** Inside the tree. '' is the tree itself, if that is one file. */
  readonly path: string;
  readonly change: 'changed' | 'new' | 'removed';
  readonly before: ManifestEntry | null;
  readonly after: ManifestEntry | null;
  /** Lines as in a unified diff without context. Only some changed text files have them. */
  readonly diff?: readonly string[];
}

export interface Comparison {
  /** Changed ones first, then new ones, then removed ones. */
  readonly files: readonly FileChange[];
  readonly unchanged: number;
}

/** The change that a plan makes at one place, as `-o json` prints it. */
export interface TreeChange extends TreePair {
  /** null: it is not known, as in an undo. */
  readonly source: string | null;
  /** Of the new tree. null: there is none, or it is not known. */
  readonly size: TreeSize | null;
  /** null: there is no new tree, or the list of either tree could not be had. */
  readonly comparison: Comparison | null;
}

export function pairKey({ place, before, after }: TreePair): string {
  return `${before} ${after} ${place}`;
}

/** Compares files, links and empty folders. Other folders go without saying. */
export function compareTrees(older: Manifest | null, newer: Manifest): Comparison {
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
  // A folder comes before its contents.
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
