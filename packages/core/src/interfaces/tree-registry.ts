import type { Digest, Tree } from '../model/tree.ts';
import type { Revision } from '../model/unit.ts';

/** The API's access to the records of trees. */
export interface TreeRegistry {
  /**
   * Writes the record of a tree, and returns it. One that exists keeps its latest `downloads`, and
   * stays safe.
   * @throws {ConflictError} if others keep changing it
   */
  note(tree: Omit<Tree, 'modRevision'>): Promise<Tree>;
  /**
   * Marks a tree as safe, if its record is still the one beside which its copies were counted. A
   * keeper removes its copy only while there is no record.
   * @returns the revision of the write; null: the record has changed or is gone
   */
  markSafe(tree: Tree): Promise<Revision | null>;
  /**
   * Stores texts ahead of the units or the revision that will have them. The same transaction
   * compares and rewrites the records of their trees, so it cannot cross with a removal. If nothing
   * follows, the texts are swept after 10 minutes.
   * @param files - hash → normalised text
   * @returns the trees that are missing or not safe. No text that names one was stored.
   * @throws {ConflictError} if others keep changing the records
   */
  storeTexts(files: ReadonlyMap<string, string>): Promise<readonly Digest[]>;
}
