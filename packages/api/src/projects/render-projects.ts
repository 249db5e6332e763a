import { isRolledOut, NotFoundError, olderMachines, wantedRevision } from '@muster/core';
import type { ClusterSnapshot, Explainer, Project, ProjectRevision } from '@muster/core';
import type { ProjectsBody, RevisionsBody, RolloutBody } from '@muster/protocol';
import { rolloutUnits } from './rollout-units.ts';
import type { RolloutUnit } from './rollout-units.ts';
import { noSuchProject } from './wanted-units.ts';

type Summary = ProjectsBody['projects'][number];
type Source = Pick<Summary, 'number' | 'origin' | 'subject' | 'restores'>;

/** A project whose revision cannot be read is left out. `/v1/cluster` reports the record. */
export function renderProjects(snapshot: ClusterSnapshot, explainer: Explainer): ProjectsBody {
  const projects = [...snapshot.projects.values()].flatMap((project) => {
    const revision = wantedRevision(snapshot, project);
    if (revision === null) return [];
    const units = isRolledOut(project) ? [] : rolloutUnits(snapshot, explainer, project, revision);
    return [summaryOf(snapshot, project, revision, units)];
  });
  projects.sort((a, b) => (a.project < b.project ? -1 : 1));
  return { revision: snapshot.revision, projects };
}

/** @throws {NotFoundError} */
export function renderRollout(
  snapshot: ClusterSnapshot,
  explainer: Explainer,
  name: string,
): RolloutBody {
  const project = snapshot.projects.get(name);
  if (project === undefined) throw noSuchProject(snapshot, name);
  const revision = wantedRevision(snapshot, project);
  if (revision === null) {
    throw new NotFoundError(`revision ${project.revision} of project ${name} cannot be read`);
  }
  const units = rolloutUnits(snapshot, explainer, project, revision);
  return {
    revision: snapshot.revision,
    ...summaryOf(snapshot, project, revision, units),
    completed: project.done,
    units: units.map(({ unit, to, state, machines, reason }) => ({
      unit,
      to,
      state,
      machines,
      reason,
    })),
  };
}

/** @throws {NotFoundError} */
export function renderRevisions(
  snapshot: ClusterSnapshot,
  explainer: Explainer,
  name: string,
): RevisionsBody {
  const present = renderRollout(snapshot, explainer, name);
  const stored = [...(snapshot.projectRevisions.get(name)?.values() ?? [])];
  const revisions = stored
    .sort((a, b) => a.number - b.number)
    .map((revision) => {
      const { number, units, dropped } = revision;
      const past = present.completed.includes(number) ? ('done' as const) : ('superseded' as const);
      const written = [...units.values()].filter(({ since }) => since === number);
      const destroyed = [...dropped.values()].filter((removal) => removal !== 'never');
      return {
        ...sourceOf(revision),
        state: number === present.number ? present.state : past,
        units: units.size,
        changed: written.length + destroyed.length,
      };
    });
  return { revision: snapshot.revision, project: name, revisions };
}

function sourceOf({ number, origin, subject, restores }: ProjectRevision): Source {
  return { number, origin, subject: subject ?? null, restores: restores ?? null };
}

function summaryOf(
  snapshot: ClusterSnapshot,
  project: Project,
  revision: ProjectRevision,
  units: readonly RolloutUnit[],
): Summary {
  const common = { project: project.name, synced: project.synced ?? null, ...sourceOf(revision) };
  if (isRolledOut(project))
    return { ...common, state: 'done', why: null, since: project.doneAt ?? null };
  return { ...common, ...standingOf(snapshot, units), since: revision.origin.at ?? null };
}

function standingOf(
  snapshot: ClusterSnapshot,
  units: readonly RolloutUnit[],
): Pick<Summary, 'state' | 'why'> {
  const { leader } = snapshot;
  if (leader === null) return { state: 'rolling', why: 'there is no leader' };
  if (olderMachines(snapshot, 'projects').includes(leader.machine)) {
    return {
      state: 'stuck',
      why: `the musterd of the leader ${leader.machine} is too old: upgrade it`,
    };
  }
  const phrase = ({ unit, state, reason }: RolloutUnit): string => `${unit}: ${reason ?? state}`;
  const busy =
    units.find(({ state }) => state === 'changing') ?? units.find(({ isUnderWay }) => isUnderWay);
  if (busy !== undefined) return { state: 'rolling', why: phrase(busy) };
  const cause =
    units.find(({ state }) => state === 'failed' || state === 'blocked') ??
    units.find(({ state, to }) => state === 'waiting' && to !== null);
  if (cause !== undefined) return { state: 'stuck', why: phrase(cause) };
  return { state: 'rolling', why: 'its units have to stay up for MinReadySec=' };
}
