import type { DesiredState, Origin, Revision } from './unit.ts';

export const projectNamePattern = /^[a-z0-9-]{1,63}$/;

/** A revision lists all its units in one record, which has to fit into a transaction of etcd. */
export const maxProjectUnits = 10_000;

/**
 * The units that one directory of unit files owns, stored under `project/<name>`. The API points it
 * to a new revision, and the leader notes how far it has carried that out. The revisions of a
 * project count from 1, and have nothing to do with those of etcd.
 */
export interface Project {
  readonly name: string;
  /** The revision that is wanted. */
  readonly revision: number;
  /** The last revision whose units the leader has written, except `unwritten`. 0: none. */
  readonly written: number;
  /** Units of that revision that wait for others (`After=`), or whose name is taken. */
  readonly unwritten: readonly string[];
  /** The stored revisions whose rollout was completed, in ascending order. */
  readonly done: readonly number[];
  /** When the last of them was completed, in ms since the epoch. */
  readonly doneAt?: number;
  /** The hash of the units that `musterctl sync` brought last. An undo does not change it. */
  readonly synced?: string;
  readonly modRevision: Revision;
}

/** The desired state of one unit of a directory. */
export interface WantedUnit {
  readonly hash: string;
  readonly desiredState: DesiredState;
  /** A template for which the directory says which instances there are. */
  readonly isCounted?: true;
}

export interface ProjectUnit extends WantedUnit {
  /** The revision that last asked for the unit to be made like this. */
  readonly since: number;
  /** A template without a number that had launched instances then. One has to prove its file. */
  readonly hasInstances?: true;
}

/**
 * The policy for a unit that the directory does not have any more:
 * - `never`: it stays, until an apply is told to prune.
 * - `last`: it is destroyed when everything else is up.
 * - `first`: it is destroyed in a handover, because a new unit needs its place.
 */
export const removals = ['never', 'last', 'first'] as const;
export type Removal = (typeof removals)[number];

/** Old units that have to end so that new ones have a place. */
export interface HandoverStep {
  readonly ends: readonly string[];
  /** Other instances of their templates may take the places. Empty: `ends` have no machine. */
  readonly starts: readonly string[];
  /** Where the places are. Absent: on several machines, or it is not known. */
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
  /** All units of the directory. Empty: the project is being destroyed. */
  readonly units: ReadonlyMap<string, ProjectUnit>;
  /** Units of the project that the directory does not have. */
  readonly dropped: ReadonlyMap<string, Removal>;
  /** Units that the project takes over from others → their incarnation. */
  readonly adopted: ReadonlyMap<string, Revision>;
}

/** One state of a directory, stored under `revision/<project>/<number>`. It never changes. */
export interface ProjectRevision extends RevisionContent {
  readonly project: string;
  readonly number: number;
  readonly origin: Origin;
  /** The first line of the commit's message. */
  readonly subject?: string;
  /** For an undo: the revision whose units it brings back. */
  readonly restores?: number;
  /** The units for which others are destroyed `first`. */
  readonly needRoom: readonly string[];
  /** The order in which that is done. An older leader destroys all those units at once. */
  readonly handovers?: readonly Handover[];
  /**
   * Unit → the machine that the plan has named for it. Until the rollout is complete, the leader
   * prefers that machine. Otherwise the choice would depend on the order in which units come up.
   */
  readonly planned?: ReadonlyMap<string, string>;
  /** A unit that was created later than this is not the one that `dropped` means. */
  readonly createRevision: Revision;
}
