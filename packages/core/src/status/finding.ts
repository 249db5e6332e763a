import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { PendingUnit } from '../interfaces/explainer.ts';
import type { Identity } from '../model/access.ts';
import type { ProjectSource } from '../model/project.ts';
import type { UnitState } from '../model/unit-state.ts';
import type { ServerSurvey } from '../recovery/servers.ts';
import type { StateWithCondition } from './failure-phrases.ts';

export type CopyStateWithCondition = StateWithCondition &
  Pick<UnitState, 'unit' | 'machine' | 'since' | 'check'>;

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
  readonly stuckRollouts: readonly (StuckChange & { project: string; number: number })[];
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

/** A project that follows git. The API's schema `FollowStatus` describes the fields. */
export interface FollowedProject extends Pick<ProjectSource, 'url' | 'ref' | 'commit' | 'unit'> {
  readonly project: string;
  readonly timers: readonly string[];
  readonly deployed: string | null;
  readonly resets: boolean;
  readonly hasPrune: boolean;
  readonly stopped?: SyncFault & { readonly code: 'stopped' | 'gone' };
  readonly failure?: SyncFault;
  readonly byHand?: SyncFault;
}

interface SyncFault {
  readonly why: string;
  readonly unit: string | null;
}

interface StuckChange {
  readonly why: string | null;
  readonly since?: number | null;
  readonly stuckAt?: { readonly unit: string | null };
}

/**
 * One problem of the cluster. Its texts are human-readable, and can have several lines. They
 * contain full unit names and machine ids, which clients show as host names and links.
 */
export interface ProblemFinding {
  /** Tells findings with the same code apart, and stays the same as long as the finding exists. */
  readonly subject?: string;
  /** The title says what users have lost, if they have lost anything. */
  readonly title: string;
  /** This line says what still works. It is put before `why`, also before that of the problem behind it. */
  readonly impact?: string;
  readonly why: string;
  /**
   * Each line is a step, and safe steps come first. A step that loses data says so before its
   * command. A command follows a colon and ends its line, by which the web page recognizes it.
   * Alerts carry this text too, so it never quotes a log, a secret or the output of a program.
   */
  readonly remedy: string;
  /** The commands to run if the machine is lost for good, or after a rollback. Alerts name them. */
  readonly recovery?: readonly string[];
  readonly units?: readonly string[];
  readonly machines?: readonly string[];
  readonly project?: string;
  /** When the problem began, in ms since the epoch. */
  readonly since?: number | null;
  /**
   * One affected copy, whose journal may have details. Clients fetch those with their own rights,
   * because findings also reach readers and webhooks.
   */
  readonly example?: Pick<CopyStateWithCondition, 'unit' | 'machine' | 'since'> & {
    readonly invocationId?: string;
    readonly hasFailedOnce?: true;
  };
  /** If an earlier finding lists this unit, this finding is merged into it as a consequence. */
  readonly causedBy?: string | null;
}

/** A finding with its code, and a key that no other problem has. */
export interface ClusterProblem extends Omit<ProblemFinding, 'subject' | 'causedBy' | 'impact'> {
  readonly code: string;
  readonly key: string;
  /** The key of the problem from which this one follows, and which people see in its place. */
  readonly partOf?: string;
}

/** Returns one finding or a list of them, like a callback of `flatMap`. */
export type ProblemFinder = (
  evidence: ProblemEvidence,
) => ProblemFinding | readonly ProblemFinding[];

/** Whether `at` is within `ms` of now. It comes from another clock, which may be far ahead. */
export function isRecent({ now }: ProblemEvidence, at: number | undefined, ms: number): boolean {
  return at !== undefined && Math.abs(now - at) < ms;
}
