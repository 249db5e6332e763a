import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PendingUnit } from '@muster/core/interfaces/explainer';
import type { Identity } from '@muster/core/model/access';
import type { ServerSurvey } from '@muster/core/recovery/servers';
import type { CopyStateWithCondition, ProblemFinding } from '@muster/core/status/finding';
import type { FollowedProject } from '@muster/core/status/follow-phrase';

/** Everything that is known about the cluster, as the input of the problem finders. */
export interface ProblemEvidence {
  readonly snapshot: ClusterSnapshot;
  /** The current time, in ms since the epoch. */
  readonly now: number;
  /** When etcd last responded, if it is unresponsive now. See `ClusterView.silentSince`. */
  readonly silentSince: number | null;
  /** The states of copies, sorted by unit. Copies that are up may be omitted. */
  readonly copies: readonly CopyStateWithCondition[];
  readonly pending: readonly PendingUnit[];
  readonly absent: readonly { readonly id: string; readonly isHeldBack: boolean }[];
  readonly stuckRollouts: readonly (StuckChange & {
    project: string;
    number: number;
    notUndone?: string;
  })[];
  /** Rolling updates outside a rollout. `group` is a template, or a unit that is no instance. */
  readonly stuckRollingUpdates: readonly (StuckChange & { group: string })[];
  /** The rollouts that are neither done nor stuck. Recent ones may be omitted. */
  readonly runningRollouts?: readonly RunningRollout[];
  readonly followed?: readonly FollowedProject[];
  /** Absent if nothing is known about the servers and etcd's members. */
  readonly survey?: ServerSurvey | undefined;
  /** The holders of certificates. Absent in a cluster that was set up by hand. */
  readonly identities?: readonly Identity[] | undefined;
}

/** A rollout that is under way. The API's schema `Rollout` describes the fields. */
export interface RunningRollout {
  readonly project: string;
  readonly why: string | null;
  readonly since: number;
  readonly units: readonly {
    readonly unit: string;
    readonly to: string | null;
    readonly state: string;
    readonly machines: readonly string[];
  }[];
}

interface StuckChange {
  readonly why: string | null;
  readonly since?: number | null;
  readonly stuckAt?: { readonly unit: string | null };
}

/** Returns one finding or a list of them, like a callback of `flatMap`. */
export type ProblemFinder = (
  evidence: ProblemEvidence,
) => ProblemFinding | readonly ProblemFinding[];

/** Whether `at` is within `ms` of now. It comes from another clock, which may be far ahead. */
export function isRecent({ now }: ProblemEvidence, at: number | undefined, ms: number): boolean {
  return at !== undefined && Math.abs(now - at) < ms;
}
