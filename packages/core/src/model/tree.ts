import type { Revision } from './unit.ts';

/** The SHA-256 of a tree's manifest, as 64 hex digits. A tree is the content of one source of files. */
export type Digest = string;

export interface TreeSize {
  /** The sum of the sizes of its files. */
  readonly bytes: number;
  /** The number of its regular files. */
  readonly files: number;
}

/**
 * Says that the cluster has a tree, stored under `tree/<digest>`. The API writes it, and writes it
 * again with each text that names the tree. The leader removes it.
 */
export interface Tree extends TreeSize {
  readonly digest: Digest;
  /** Two keepers have had it, or the only one that was present. A text may name only such trees. */
  readonly isSafe: boolean;
  /** The `downloadKey` of each URL that gave this tree, so that it is not downloaded again. */
  readonly downloads: readonly string[];
  readonly modRevision: Revision;
}

/** The machines that hold every tree, stored under `keepers`. The leader writes it. */
export interface Keepers {
  /** Their ids, sorted. */
  readonly machines: readonly string[];
  readonly modRevision: Revision;
}

/**
 * Says that a machine has a whole tree on its disk, stored under `copy/<machine>/<digest>`. The
 * machine writes it on its lease.
 */
export interface TreeCopy {
  readonly machine: string;
  readonly digest: Digest;
  readonly modRevision: Revision;
}
