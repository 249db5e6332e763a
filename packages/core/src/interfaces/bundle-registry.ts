import type { Digest, Bundle } from '../model/bundle.ts';
import type { Revision } from '../model/unit.ts';

/** The API's access to the records of bundles. */
export interface BundleRegistry {
  /**
   * Creates or updates the record of a bundle, and returns it. An existing record keeps its latest
   * `downloads` and its `isSafe`.
   * @throws {ConflictError} if others keep changing it
   */
  note(bundle: Omit<Bundle, 'modRevision'>): Promise<Bundle>;
  /**
   * Marks a bundle as safe, unless its record has changed since its copies were counted. That
   * suffices, because a replica deletes its copy only while there is no record.
   * @returns the revision of the write, or null if the record has changed or is gone
   */
  markSafe(bundle: Bundle): Promise<Revision | null>;
  /**
   * Stores unit files ahead of the units or the revision that will use them. The same transaction
   * compares and rewrites the records of their bundles, so it cannot race with a bundle's removal.
   * Files that stay unused are deleted after 10 minutes.
   * @param files - the normalised texts, by hash
   * @returns the bundles that are missing or not safe; no file that names one of them was stored
   * @throws {ConflictError} if others keep changing the records
   */
  storeTexts(files: ReadonlyMap<string, string>): Promise<readonly Digest[]>;
}
