import type { Revision } from './unit.ts';

/**
 * The brake stops failover when many machines vanish at once: units of absent machines are not
 * placed elsewhere. The leader stores under `brake` whether it is on and which machines it is for.
 */
export interface Brake {
  readonly isOn: boolean;
  /** The absent machines whose failover is stopped, or was until the brake went off. Sorted. */
  readonly machines: readonly string[];
  /** A human-readable explanation of why failover is stopped, or why it is allowed again. */
  readonly reason: string;
  /** When the leader wrote this record, in ms since the epoch. */
  readonly at: number;
  readonly modRevision: Revision;
}

/** A record in etcd that cannot be parsed. It is reported, left as it is, and stops no unit. */
export interface CorruptRecord {
  readonly key: string;
  readonly problem: string;
}

/**
 * A term that has ended because its leader could not renew its lease. That musterd stores it under
 * `lost-term/<fence>`, so a leader that resigns, is killed or loses its power leaves none.
 */
export interface LostTerm {
  readonly machine: string;
  readonly modRevision: Revision;
}

/** How long a `LostTerm` exists. While there is one, leaders have the extended lease. */
export const lostTermKeptMs = 600_000;

/** The machine whose musterd places units, stored under `leader`. */
export interface Leader {
  readonly machine: string;
  /** URL of the leader's API. Null if the API has no TCP listener. */
  readonly apiUrl: string | null;
  /** The `recordVersion` of its musterd. Absent means 0. */
  readonly recordVersion?: number;
  /** When it was elected, in ms since the epoch. Absent if it was not recorded. */
  readonly at?: number;
  /** etcd denies this leader permission to compact, so the database grows until it is full. */
  readonly isCompactionRefused?: true;
  /** The leader's fence. etcd rejects its writes once the `leader` key has been created anew. */
  readonly createRevision: Revision;
}
