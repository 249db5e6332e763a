import type { Revision } from './unit.ts';

/**
 * The records from which the leader concluded that a copy may stop or restart. A write can reach
 * etcd long after its decision, so it succeeds only if they still have these mod revisions.
 */
export interface StopGuard {
  readonly copies: readonly {
    readonly unit: string;
    readonly machine: string;
    readonly stateRevision: Revision;
    readonly placementRevision: Revision;
  }[];
  /** The mod revision of `last-cordon`, which changes when a machine is permitted to reboot. */
  readonly lastCordon: Revision;
}
