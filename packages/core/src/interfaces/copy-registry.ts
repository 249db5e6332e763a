import type { TreeStanding } from '../files/spare-copy.ts';
import type { Digest, Tree } from '../model/tree.ts';
import type { Unsubscribe } from '../runtime/clock.ts';

export interface TreeRecords {
  /** The ids of the keepers. */
  readonly keepers: readonly string[];
  readonly trees: ReadonlyMap<Digest, Tree>;
  /** One of these records cannot be parsed. The other fields have what was last read of it. */
  readonly hasUnreadable: boolean;
}

/** A present machine that other machines can ask for a tree. */
export interface TreeSource {
  readonly machine: string;
  readonly apiUrl: string;
  /** It has a `copy/` key. A keeper may have the tree a moment before that. */
  readonly hasCopy: boolean;
}

/**
 * One machine's access to the records about trees. It watches `keepers` and `tree/`, and reads the
 * copies of other machines only on request. All methods but `onChange` and `isRegistered` throw
 * {StoreUnavailableError} and {StoreUntrustedError}.
 */
export interface CopyRegistry {
  /** Returns what the watch has seen, also during an outage. */
  snapshot(): TreeRecords;
  /** Calls back when the snapshot, the trust in etcd or this machine's lease has changed. */
  onChange(listener: () => void): Unsubscribe;
  isRegistered(): boolean;
  /** Returns the other keepers, also those without a copy. */
  keepers(digest: Digest): Promise<readonly TreeSource[]>;
  /**
   * Yields the other machines that have a copy, from a few dozen machines at a time, so that the
   * cost of a step does not grow with the cluster.
   * @param from - the search goes once around all ids, and begins at this text
   */
  holders(digest: Digest, from: string): AsyncIterable<readonly TreeSource[]>;
  /**
   * Makes these the `copy/` keys of this machine, on its lease. Most calls that change nothing make
   * no request. Without a lease it does nothing. Calls must not overlap with each other or `withdraw`.
   */
  announce(digests: readonly Digest[]): Promise<void>;
  /** @throws {ConflictError} if `keepers` cannot be parsed */
  standing(digest: Digest): Promise<TreeStanding>;
  /**
   * Removes this machine's `copy/` key, unless a record in `standing` has changed. So two machines
   * cannot each rely on the other's copy.
   * @returns false: the tree has to stay
   */
  withdraw(digest: Digest, standing: TreeStanding): Promise<boolean>;
}
