import type { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { MemoryStore } from '@muster/registry/memory/memory-store';
import type { Invariant } from '../checks/invariants.ts';
import type { Network } from '../cluster/network.ts';
import type { Say } from '../trace.ts';
import type { Disk } from './disk.ts';
import type { Records } from './records.ts';
import type { SkippingClock } from './skipping-clock.ts';

/** The simulated cluster of the scenario `files`. */
export interface FilesScene {
  readonly clock: VirtualClock;
  readonly days: SkippingClock;
  readonly store: MemoryStore;
  readonly records: Records;
  readonly network: Network;
  readonly disks: readonly Disk[];
  /** The machines that the roster names. null: the leader picks the replicas. */
  readonly servers: readonly string[] | null;
  readonly say: Say;
  /** Adds one to a counter in the summary of the run. */
  readonly count: (what: string) => void;
  /** Ends the run with a violation. @param about - as in `Violation` */
  readonly report: (invariant: Invariant, about: readonly string[], seen: string) => void;
}
