import type { UnitState } from '../model/unit-state.ts';
import type { StateWithCondition } from './failure-phrases.ts';

export type CopyStateWithCondition = StateWithCondition &
  Pick<UnitState, 'unit' | 'machine' | 'since' | 'check'>;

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
