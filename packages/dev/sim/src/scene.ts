import type { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { MemoryStore } from '@muster/registry/memory/memory-store';
import type { Programs } from './changes/programs.ts';
import type { Checker } from './checks/checker.ts';
import type { DownUnits } from './checks/down-units.ts';
import type { LossChecker } from './checks/loss-checker.ts';
import type { SimEtcd } from './cluster/etcd.ts';
import type { SimMachine } from './cluster/machine.ts';
import type { Network } from './cluster/network.ts';
import type { Operation } from './plan.ts';
import type { Say } from './trace.ts';
import type { FaultHistory } from './faults/fault-history.ts';
import type { World } from './world.ts';

/** The simulated cluster, as the code that injects faults sees it. */
export interface Scene {
  readonly clock: VirtualClock;
  readonly store: MemoryStore;
  readonly network: Network;
  readonly etcd: SimEtcd;
  readonly machines: readonly SimMachine[];
  readonly programs: Programs;
  readonly world: World;
  readonly faults: FaultHistory;
  readonly checker: Checker;
  readonly downUnits: DownUnits;
  readonly losses: LossChecker;
  readonly say: Say;
  /** Adds one to a counter in the summary of the run. */
  readonly count: (what: string) => void;
  /** Sends a client's request to muster now. */
  readonly request: (operation: Operation) => void;
}

/** Reverts a fault. Calling it again has no effect. */
export type Revert = () => void;
