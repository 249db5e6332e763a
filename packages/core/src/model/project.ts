import type { DesiredState, Origin, Revision } from './unit.ts';

export const projectNamePattern = /^[a-z0-9-]{1,63}$/;

/** A revision lists all its units in one record, which has to fit into a transaction of etcd. */
export const maxProjectUnits = 10_000;

/**
 * A project is the set of units that one directory of unit files owns. It is stored under
 * `project/<name>`. The API points it to a new revision, and the leader records the progress of the
 * rollout. Project revisions count from 1, and are unrelated to etcd revisions.
 */
export interface Project {
  readonly name: string;
  /** The number of the revision that is to be rolled out. */
  readonly revision: number;
  /** The last revision whose units the leader has written, apart from `unwritten`. 0 if none. */
  readonly written: number;
  /** The units of revision `written` that still wait for others (`After=`) or for a taken name. */
  readonly unwritten: readonly string[];
  /** The stored revisions whose rollout was completed, in ascending order. */
  readonly done: readonly number[];
  /** When the latest rollout was completed, in ms since the epoch. */
  readonly doneAt?: number;
  /** The hash of the units that `musterctl sync` applied last. An undo does not change it. */
  readonly synced?: string;
  /** The last revision that is known to have those units. It is written together with `synced`. */
  readonly syncedRevision?: number;
  readonly source?: ProjectSource;
  /** The last failed revision that the leader has refused to undo, and the reason. */
  readonly notUndone?: { readonly number: number; readonly why: string };
  readonly modRevision: Revision;
}

/** The git source that a project follows, as reported by the last sync that a timer started. */
export interface ProjectSource {
  /** It has no credentials. */
  readonly url: string;
  /** A phrase such as `branch main`. */
  readonly ref: string;
  /** The full id of the last commit that a sync has accepted. Its rollout may have failed. */
  readonly commit: string;
  readonly subject?: string;
  /** The project's revision with the units of that commit, or 0 if it is not known. */
  readonly revision: number;
  /** The service that syncs. */
  readonly unit: string;
  readonly hasReset: boolean;
  readonly hasPrune: boolean;
  /** The etcd revision of the report, which tells which project a unit has synced last. */
  readonly at: Revision;
}

/** The desired state of one unit of a directory. */
export interface WantedUnit {
  readonly hash: string;
  readonly desiredState: DesiredState;
  /** The unit is a template whose instances the directory lists or counts. */
  readonly isCounted?: true;
}

export interface RevisionUnitEntry extends WantedUnit {
  /** The revision that last changed this unit, or asked for it to be reset. */
  readonly since: number;
  /**
   * The unit is a template whose instances the directory does not list or count, and some were
   * launched. At least one has to come up with the new file before the rollout is complete.
   */
  readonly hasInstances?: true;
}

/**
 * The policy for a unit that the directory does not have any more:
 * - `never`: it stays, until an apply is told to prune.
 * - `last`: it is destroyed when everything else is up.
 * - `first`: it is destroyed in a handover, because a new unit needs its place.
 */
export const removalPolicies = ['never', 'last', 'first'] as const;
export type RemovalPolicy = (typeof removalPolicies)[number];

/** One step of a handover: the old units in `ends` stop to make room for those in `starts`. */
export interface HandoverStep {
  readonly ends: readonly string[];
  /** Other instances of the same templates may take the room. Empty if `ends` are unplaced. */
  readonly starts: readonly string[];
  /** The machine on which room is freed. Absent if there are several, or it is unknown. */
  readonly machine?: string;
}

/**
 * The replacement of units by others that cannot run beside them, as after the rename of a template
 * with a port. Its steps share one `MaxUnavailable=`, and a failure stops them all.
 */
export interface Handover {
  readonly steps: readonly HandoverStep[];
}

/** The units of a revision. */
export interface RevisionContent {
  /** All units of the directory. An empty map means that the project is being destroyed. */
  readonly units: ReadonlyMap<string, RevisionUnitEntry>;
  /** The project's units that are no longer in the directory, each with its removal policy. */
  readonly dropped: ReadonlyMap<string, RemovalPolicy>;
  /** The existing units that the project takes over from other owners, with their incarnations. */
  readonly adopted: ReadonlyMap<string, Revision>;
  /** For a destroy: the runs of the project's jobs are removed too. */
  readonly forgetsRuns?: true;
}

/** An immutable snapshot of a project's directory, stored under `revision/<project>/<number>`. */
export interface ProjectRevision extends RevisionContent {
  readonly project: string;
  readonly number: number;
  readonly origin: Origin;
  /** The first line of the message of the git commit. */
  readonly subject?: string;
  /** For an undo: the revision whose units it brings back. */
  readonly restores?: number;
  /** The overlays and Compose profiles that it was read with. Absent if they are not known. */
  readonly overlays?: readonly string[];
  /** The leader undoes it if a unit fails. */
  readonly isAtomic?: true;
  /** `isAtomic` is only the default, so a failure that a repair by hand can end is not undone. */
  readonly isAtomicByDefault?: true;
  /** For an undo by the leader: the revision that has failed, how, and the run with the log. */
  readonly undoes?: {
    readonly number: number;
    readonly why: string;
    readonly run?: {
      readonly unit: string;
      readonly machine: string;
      readonly invocationId: string;
    };
  };
  /** The new units that cannot be placed until units with the removal `first` are destroyed. */
  readonly needRoom: readonly string[];
  /** The order in which old units make room. Read it with `handoversOf`. */
  readonly handovers?: readonly Handover[];
  /**
   * The machine that the dry run predicted for each unit. The leader prefers it until the rollout
   * is complete, since the choice would otherwise depend on the order in which units come up.
   */
  readonly planned?: ReadonlyMap<string, string>;
  /** A unit created after this etcd revision is a new one, to which `dropped` does not apply. */
  readonly createRevision: Revision;
}
