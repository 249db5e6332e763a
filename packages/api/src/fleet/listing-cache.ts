import { randomBytes } from 'node:crypto';
import type { Revision } from '@muster/core/model/unit';
import type { Clock } from '@muster/core/runtime/clock';
import { listingIdLength } from './page-token.ts';
import type { FleetListRow } from './rows.ts';

export interface FleetPagingCacheOptions {
  readonly clock: Clock;
  /** Ends the loop that removes old listings. */
  readonly signal: AbortSignal;
}

export interface FleetListing {
  /** Identifies the listing and its filters. A page token is valid only for the same listing. */
  readonly what: string;
  /** etcd's revision of the snapshot. */
  readonly revision: Revision;
  /** Sorted by key. */
  readonly rows: readonly FleetListRow[];
}

interface CachedListing {
  readonly listing: FleetListing;
  lastUse: number;
}

const maxListings = 16;
const maxIdleMs = 60_000;

/**
 * Keeps the listings of which clients have read some pages, so that the next pages come from the
 * same snapshot. Holds at most 16, each for at most two minutes after its last use. The least
 * recently used one is removed first.
 */
export class FleetPagingCache {
  readonly #options: FleetPagingCacheOptions;
  /** In order of use, the most recent last. */
  readonly #listings = new Map<string, CachedListing>();
  #isRemoving = false;

  constructor(options: FleetPagingCacheOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#listings.size;
  }

  /** @returns a random id in hex, which clients cannot guess */
  add(listing: FleetListing): string {
    const id = randomBytes(listingIdLength).toString('hex');
    this.#listings.set(id, { listing, lastUse: this.#options.clock.monotonic() });
    const [oldest] = this.#listings.keys();
    if (this.#listings.size > maxListings && oldest !== undefined) this.#listings.delete(oldest);
    if (!this.#isRemoving) void this.#removeOldListings();
    return id;
  }

  /** Returns null when there is no such listing, or not any more. */
  find(id: string, what: string): FleetListing | null {
    const cached = this.#listings.get(id);
    if (cached === undefined || cached.listing.what !== what || this.#isTooOld(cached)) return null;
    cached.lastUse = this.#options.clock.monotonic();
    this.#listings.delete(id);
    this.#listings.set(id, cached);
    return cached.listing;
  }

  /** Returns the same listing if it was made for another client at this revision, or else null. */
  findAt(what: string, revision: Revision): FleetListing | null {
    const found = [...this.#listings.values()].find(
      ({ listing }) => listing.what === what && listing.revision === revision,
    );
    return found?.listing ?? null;
  }

  remove(id: string): void {
    this.#listings.delete(id);
  }

  #isTooOld({ lastUse }: CachedListing): boolean {
    return this.#options.clock.monotonic() - lastUse >= maxIdleMs;
  }

  /** Removes listings that have not been used for a minute, until none is left. */
  async #removeOldListings(): Promise<void> {
    const { clock, signal } = this.#options;
    this.#isRemoving = true;
    while (this.#listings.size > 0 && !signal.aborted) {
      await clock.sleep(maxIdleMs, signal);
      for (const [id, cached] of this.#listings)
        if (this.#isTooOld(cached)) this.#listings.delete(id);
    }
    this.#isRemoving = false;
  }
}
