import type { Revision } from './unit.ts';

/** The hex SHA-256 of a tree's manifest. A tree is the content of one `Files=` source. */
export type Digest = string;

export interface TreeSize {
  /** The total size of the tree's files. */
  readonly bytes: number;
  /** The number of regular files in the tree. */
  readonly files: number;
}

/**
 * Records that the cluster has a tree, stored under `tree/<digest>`. The API writes the record, and
 * rewrites it with each unit file that names the tree. The leader removes it.
 */
export interface Tree extends TreeSize {
  readonly digest: Digest;
  /** Two keepers, or the only present one, have stored the tree. Units may name only safe trees. */
  readonly isSafe: boolean;
  /** The `downloadKey` of each URL that gave this tree, so that it is not downloaded again. */
  readonly downloads: readonly string[];
  readonly modRevision: Revision;
}

/** The machines that hold every tree, stored under `keepers`. The leader writes it. */
export interface Keepers {
  /** The machine ids of the keepers, sorted. */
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
