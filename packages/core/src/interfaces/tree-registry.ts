import type { Digest, Tree } from '../model/tree.ts';

/** The API's access to the records of trees. */
export interface TreeRegistry {
  /**
   * Writes the record of a tree, and returns it. One that exists keeps its latest `downloads`, and
   * stays safe.
   * @throws {ConflictError} if others keep changing it
   */
  note(tree: Omit<Tree, 'modRevision'>): Promise<Tree>;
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
