import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Project, ProjectRevision, RevisionContent } from '../model/project.ts';
import type { DesiredState, Unit } from '../model/unit.ts';
import { wasWrittenDuringHold } from '../recovery/restore.ts';
import { templateOf } from '../unit-file/unit-name.ts';

/** A unit that a rollout still has to create or update in etcd. */
export interface DueUnitWrite {
  readonly name: string;
  /** The stored unit, or null if it does not exist yet. */
  readonly current: Unit | null;
  readonly hash: string;
  readonly desiredState: DesiredState;
}

export interface DueUnitWrites {
  readonly due: readonly DueUnitWrite[];
  /** The due units that must not be written, with the reason as a phrase to follow the name. */
  readonly blocked: ReadonlyMap<string, string>;
}

type Records = Pick<ClusterSnapshot, 'units' | 'files' | 'corrupt' | 'restore' | 'releases'>;
type Progress = Omit<Project, 'done' | 'modRevision'>;

/**
 * Finds the units that a rollout still has to write. It compares revisions, not contents, so that
 * each unit is written once under any leader, and later manual changes are not overwritten.
 */
export function dueUnitWrites(
  records: Records,
  project: Progress,
  content: RevisionContent | ProjectRevision,
): DueUnitWrites {
  const unwritten = new Set(project.unwritten);
  const isAdopted = ({ name, createRevision }: Unit): boolean =>
    (project.written < project.revision || unwritten.has(name)) &&
    content.adopted.get(name) === createRevision;
  const isBehind = (unit: Unit, since: number): boolean =>
    unit.project?.name === project.name ? unit.project.revision < since : isAdopted(unit);
  const due: DueUnitWrite[] = [];
  const blocked = new Map<string, string>();
  const add = (unit: DueUnitWrite): void => {
    const problem = storeProblem(records, unit);
    if (problem === null) due.push(unit);
    else blocked.set(unit.name, problem);
  };
  for (const [name, { hash, desiredState, since }] of content.units) {
    const current = records.units.get(name) ?? null;
    if (current === null && 'createRevision' in content && isDestroyedAfter(records, name, content))
      continue;
    const isOwed = since > project.written || unwritten.has(name);
    if (current === null ? isOwed : isBehind(current, since)) {
      add({ name, current, hash, desiredState });
    } else if (isOwed && current !== null && current.project?.name !== project.name) {
      blocked.set(name, describeUnitOwner(current));
    }
  }
  // Instances that the directory does not list get the template's file, and keep their state.
  for (const current of records.units.values()) {
    const { name, desiredState } = current;
    if (content.units.has(name) || (content.dropped.get(name) ?? 'never') !== 'never') continue;
    const template = content.units.get(templateOf(name) ?? '');
    if (template === undefined || !isBehind(current, template.since)) continue;
    add({ name, current, hash: template.hash, desiredState });
  }
  return { due, blocked };
}

/** Whether a user destroyed the unit during the hold after a restore, later than the revision. */
function isDestroyedAfter(
  { restore, releases }: Records,
  name: string,
  { createRevision }: ProjectRevision,
): boolean {
  return [...(releases.get(name)?.values() ?? [])].some(
    ({ modRevision }) => modRevision > createRevision && wasWrittenDuringHold(restore, modRevision),
  );
}

function storeProblem({ files, corrupt }: Records, { name, hash }: DueUnitWrite): string | null {
  if (!files.has(hash)) return 'has a unit file that is missing in etcd';
  const isCorrupt = corrupt.some(({ key }) => key.endsWith(`/unit/${name}`));
  return isCorrupt ? 'has a record in etcd that does not parse' : null;
}

/** Describes the owner of a unit, as a phrase to follow its name. */
export function describeUnitOwner({ project, origin }: Unit): string {
  if (project !== undefined) return `belongs to project ${project.name}`;
  return `was submitted by ${origin.by}`;
}

/** Whether the revision dropped this unit, rather than an earlier unit of the same name. */
export function isDroppedByRevision(revision: ProjectRevision, unit: Unit): boolean {
  if (unit.project?.name !== revision.project) return false;
  return revision.dropped.has(unit.name) && unit.createRevision < revision.createRevision;
}

/** Returns the revision that a project points to. Null if its record cannot be read. */
export function currentProjectRevision(
  { projectRevisions }: Pick<ClusterSnapshot, 'projectRevisions'>,
  { name, revision }: Project,
): ProjectRevision | null {
  return projectRevisions.get(name)?.get(revision) ?? null;
}

export function isRolledOut({ done, revision }: Project): boolean {
  return done.at(-1) === revision;
}
