import type { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { MemoryStore } from '@muster/registry/memory/memory-store';
import type { FakeProber } from '@muster/systemd/fake/fake-prober';
import type { Invariant } from '../checks/invariants.ts';
import type { SimMachine } from '../cluster/machine.ts';
import type { Network } from '../cluster/network.ts';
import type { Records } from '../files/records.ts';
import type { Say } from '../trace.ts';
import type { FakeHaproxy } from './haproxy.ts';

/** A machine, with what runs on it beside musterd. */
export interface Site {
  readonly id: string;
  readonly ip: string;
  readonly machine: SimMachine;
  readonly prober: FakeProber;
  readonly haproxy: FakeHaproxy;
  /** What becomes of the probes of its proxy, by the address that they go to. Others succeed. */
  readonly probes: Map<string, 'dropped' | 'stuck'>;
  /** The faults of its musterd or of its way to etcd, including those that have just ended. */
  faults: number;
}

/** The simulated cluster of the scenario `routes`. */
export interface RoutesScene {
  readonly clock: VirtualClock;
  readonly store: MemoryStore;
  readonly records: Records;
  readonly network: Network;
  readonly sites: readonly Site[];
  /** By unit. All others have `Ports=auto`. */
  readonly fixedPorts: ReadonlyMap<string, number>;
  /** Whether `web@.service` has `Strategy=blue-green`. */
  readonly isBlueGreen: boolean;
  /** Whether the files with routes have `RouteOnly=yes` instead of a short `MinReadySec=`. */
  readonly isRouteOnly: boolean;
  readonly say: Say;
  /** Adds one to a counter in the summary of the run. */
  readonly count: (what: string) => void;
  /** Ends the run with a violation. @param about - as in `Violation` */
  readonly report: (invariant: Invariant, about: readonly string[], seen: string) => void;
}
