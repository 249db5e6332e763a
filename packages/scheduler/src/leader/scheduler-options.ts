import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import type { EtcdMemberProber } from '@muster/core/interfaces/etcd-members';
import type {
  LeaderCampaign,
  CommitResult,
  Leadership,
  StoreConnectivity,
} from '@muster/core/interfaces/leadership';
import type { LeaseAgeReader } from '@muster/core/interfaces/machine-leases';
import type { CopyTraffic } from '@muster/core/model/traffic';
import type { ReconcilePassMetrics } from '@muster/core/runtime/call-observer';
import type { ClockAndLog } from '@muster/core/runtime/log';
import type { ReplicaOptions } from '../files/bundle-replica-controller.ts';
import type { SchedulerGauges } from './plan-counts.ts';

export interface SchedulerOptions extends ReplicaOptions, ClockAndLog {
  readonly campaign: LeaderCampaign;
  /** Opens a view of the cluster. The scheduler closes it when its leadership ends. */
  readonly openView: () => Promise<ClusterView>;
  readonly contact: StoreConnectivity;
  /** When a machine has vanished, overdue leases show which others are about to vanish too. */
  readonly leases: LeaseAgeReader;
  /** Probes the members of etcd. Without it, no machine that runs a member is rebooted. */
  readonly members?: EtcdMemberProber;
  /** Returns the counts of each proxy that answers, for `RouteErrorLimit=`. */
  readonly copyTraffic?: (
    snapshot: ClusterSnapshot,
    signal: AbortSignal,
  ) => Promise<ReadonlyMap<string, readonly CopyTraffic[]>>;
  /** Returns whether the API at this URL answers on a new connection. Must not reject. */
  readonly probeApi?: (url: string, signal: AbortSignal) => Promise<boolean>;
  /** The TTL of machine leases. See `FailureDetectorOptions.machineTtlMs`. */
  readonly machineTtlMs: number;
  /** How long etcd keeps old revisions. Null if the scheduler does not compact etcd. */
  readonly compactMs: number | null;
  /** How often `PlanSelfCheck` verifies a plan, in ms. The default is five minutes. */
  readonly checkMs?: number;
  /**
   * Runs further leader-only work concurrently with the passes, until the signal aborts. The view
   * contains all that earlier leaders wrote. Must not reject.
   */
  readonly whileLeading?: (
    access: {
      readonly view: Omit<ClusterView, 'changed' | 'close'>;
      readonly leadership: Leadership;
    },
    signal: AbortSignal,
  ) => Promise<void>;
  readonly observer?: SchedulerObserver;
}

/** The context that all parts of the leader share during one term of its leadership. */
export interface TermContext extends SchedulerOptions {
  readonly view: ClusterView;
  readonly leadership: Leadership;
  /** Aborts when the leadership ends, or when the daemon stops. */
  readonly signal: AbortSignal;
}

/** Receives what the scheduler does, for metrics. Must not throw. */
export interface SchedulerObserver {
  readonly passed: (pass: ReconcilePassMetrics) => void;
  /** Is called when this daemon wins or loses the leadership. */
  readonly leads: (isLeading: boolean) => void;
  readonly planned: (counts: SchedulerGauges) => void;
  readonly committed: (results: readonly CommitResult[]) => void;
  /** Is called after a plan was compared with one from scratch. A difference is a bug. */
  readonly checked: (result: 'same' | 'different') => void;
}
