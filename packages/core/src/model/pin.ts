import type { Origin, Revision } from './unit.ts';

/**
 * The machine that has the data of a stateful unit, stored under `home/<unit>`. The record
 * outlives the unit, so that a unit of the same name comes back to its data.
 */
export interface StickyPin {
  readonly unit: string;
  readonly machine: string;
  /** The machine's host name, copied here because an absent machine has no record of its own. */
  readonly hostname?: string;
  /** The user who has moved the unit. Absent if the leader chose the machine. */
  readonly origin?: Origin;
  /**
   * The units whose data this unit inherits, as after a rename. The unit is not placed until they
   * are destroyed and have stopped. Its first assignment removes the field.
   */
  readonly inheritedFrom?: readonly string[];
  /** The unit has no data to keep, and is pinned only as long as a stateful unit follows it. */
  readonly isForFollowers?: true;
  /** The project that destroyed the unit last, and still owns its `data`, as in `UnitFacts`. */
  readonly project?: string;
  readonly data?: readonly string[];
  /** The renamed unit that took those data over. */
  readonly heir?: string;
  /**
   * The values of `PinnedImage=` then. On the machine, their tags may name older images. Up to 0.7.0,
   * they were stored without their digests.
   */
  readonly pinnedTags?: readonly string[];
  readonly modRevision: Revision;
}

export type StickyPinFields = Omit<StickyPin, 'unit' | 'modRevision'>;

/** The name of the global unit in which `musterctl move` runs its steps begins so. */
export const dataMoveHelperPrefix = 'move-with-data-';
