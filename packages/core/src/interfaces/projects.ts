import type { LimitsByProject, StoredLimits } from '../model/limits.ts';
import type { Project, ProjectRevision } from '../model/project.ts';
import type { RouteClaimWrite } from '../model/route.ts';
import type { SyncAttempt } from '../model/sync-attempt.ts';
import type { Origin, Revision } from '../model/unit.ts';

/** A write that points a project to a new revision. */
export interface ProjectRevisionSwitch {
  /** The new project record, with the expected mod revision, or 0 for a new project. */
  readonly project: Project;
  /** The new revision, or null if only the project's own record changes. */
  readonly revision: Omit<ProjectRevision, 'createRevision'> | null;
  /** The numbers of old revisions to delete. */
  readonly expired: readonly number[];
  /** Allows the write during the hold that follows a restore. */
  readonly passesHold?: boolean;
  /** The mod revision of the limits that the revision was checked against, if there are any. */
  readonly limitsRevision?: Revision | undefined;
}

/** Sets or removes the limits of a project. Like a host claim, the write bumps `last-claim`. */
export interface ProjectLimitsWrite {
  readonly project: string;
  /** Null removes the record. */
  readonly limits: Omit<StoredLimits, 'modRevision'> | null;
  /** The mod revisions that the records must still have, or 0 for one that must not exist. */
  readonly expect: Readonly<Record<'limits' | 'project' | 'lastClaim', Revision>>;
}

/** The API's access to projects. */
export interface ProjectRegistry {
  /** Reads from etcd whether the project has a record, even one that does not parse. */
  exists(name: string): Promise<boolean>;
  /** Reads from etcd the last revision that changed the project, its attempt, limits or any claim, or 0. */
  modRevision(name: string): Promise<Revision>;
  /**
   * Stores unit files ahead of a revision. If none follows, they are deleted after 10 minutes.
   * @param files - the normalised texts, by hash
   */
  storeFiles(files: ReadonlyMap<string, string>): Promise<void>;
  /**
   * Writes all in one transaction, and returns its revision. Null if the project or its limits have
   * changed, or the claim has a conflict.
   * @throws {InvalidInputError} when the list of units does not fit into a transaction
   */
  switchTo(change: ProjectRevisionSwitch, claim?: RouteClaimWrite): Promise<Revision | null>;
  /**
   * Deletes old revisions ahead of their time. Returns the revision of the transaction, or null if
   * the project has changed.
   */
  expire(project: Project, numbers: readonly number[], origin: Origin): Promise<Revision | null>;
  /** Returns all projects' limits, from the cached cluster view if there is one, unless `isFresh`. */
  limits(options?: { readonly isFresh: boolean }): Promise<LimitsByProject>;
  /** Removes the pins and the `Once=yes` runs of these units, except of those that still exist. */
  forgetUnits(names: readonly string[]): Promise<void>;
  /** Returns the revision of the transaction. Null if an expected record has changed. */
  writeLimits(write: ProjectLimitsWrite): Promise<Revision | null>;
  /** Sets or removes the record. Returns null unless it still has the mod revision `expect`. */
  writeAttempt(
    project: string,
    expect: Revision,
    attempt: SyncAttempt | null,
  ): Promise<Revision | null>;
}
