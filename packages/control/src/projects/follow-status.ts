import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Project, ProjectRevision, ProjectSource } from '@muster/core/model/project';
import type { Unit } from '@muster/core/model/unit';
import { isRolledOut } from '@muster/core/projects/pending-writes';
import { shortList } from '@muster/core/text/first-few';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { optionValues, tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { FollowStatusBody } from '@muster/protocol/bodies';
import { changeByHand } from './unit-changes.ts';

/** Compares a project with what it follows. Undefined if it follows nothing, as in a trial. */
export function followStatusOf(
  snapshot: ClusterSnapshot,
  project: Project,
  current: ProjectRevision,
): FollowStatusBody | undefined {
  const { source, syncedRevision = 0 } = project;
  const isBeingDestroyed = current.units.size === 0;
  if (source === undefined || isBeingDestroyed || snapshot.restore?.isTrial) return undefined;

  const revisions = [...(snapshot.projectRevisions.get(project.name)?.values() ?? [])];
  const done = revisions.find(({ number }) => number === project.done.at(-1));
  const isUndone = revisions.some(
    ({ number, restores }) => number > syncedRevision && restores !== undefined,
  );
  const stopped = whySyncsStopped(snapshot, source);
  const failure = failureOfCommit(project, current);
  const byHand = changesByHand(snapshot, project, current);
  const { at: _at, subject: _subject, ...shown } = source;
  return {
    ...shown,
    timers: syncTimersOf(snapshot, source.unit).map(({ name }) => name),
    deployed: done?.number === source.revision ? source.commit : (done?.origin.commit ?? null),
    resets: source.hasReset && !isUndone,
    ...(stopped && { stopped }),
    ...(failure && { failure }),
    ...(byHand && { byHand }),
  };
}

/** Returns the timers that start a job repeatedly, whether they run or not. */
export function syncTimersOf(snapshot: ClusterSnapshot, job: string): Unit[] {
  return [...snapshot.units.values()].filter(({ name, hash }) => {
    if (!name.endsWith('.timer')) return false;
    const { triggered, isDelay } = unitFactsIn(snapshot, name, hash);
    return triggered === job && !isDelay;
  });
}

/** A timer that should run and does not, such as one without a machine, has a problem of its own. */
export function whySyncsStopped(
  snapshot: ClusterSnapshot,
  source: ProjectSource,
): FollowStatusBody['stopped'] {
  const { unit } = source;
  const job = snapshot.units.get(unit);
  if (job === undefined) return { code: 'gone', unit, why: `${unit} was removed` };
  if (job.desiredState === 'inactive') return { code: 'gone', unit, why: `${unit} is unloaded` };

  const timers = syncTimersOf(snapshot, unit);
  const timer = timers.find(({ desiredState }) => desiredState === 'launched') ?? timers[0];
  if (timer === undefined) return { code: 'gone', unit, why: `${unit} has no timer` };
  if (timer.desiredState !== 'launched')
    return { code: 'stopped', unit: timer.name, why: `${timer.name} is stopped` };

  const later = [...snapshot.projects.values()].find(
    (other) => other.source?.unit === unit && other.source.at > source.at,
  );
  if (later === undefined || !runsOneSync(snapshot, job)) return undefined;
  return { code: 'gone', unit, why: `${unit} now syncs the project ${later.name}` };
}

/** A script, or a unit with several commands, may sync several projects. */
function runsOneSync({ files }: ClusterSnapshot, { hash }: Unit): boolean {
  const file = tryParseUnitFile(files.get(hash) ?? '');
  const commands = file === null ? [] : optionValues(file, 'Service', 'ExecStart');
  return commands.length === 1 && /^\S*musterctl /.test(commands[0] ?? '');
}

function failureOfCommit(
  { syncedRevision }: Project,
  { undoes, dropped }: ProjectRevision,
): FollowStatusBody['failure'] {
  if (undoes === undefined || undoes.number !== syncedRevision) return undefined;
  const [left = null] = [...dropped].find(([, removal]) => removal === 'never') ?? [];
  return { why: undoes.why, unit: left };
}

function changesByHand(
  snapshot: ClusterSnapshot,
  project: Project,
  current: ProjectRevision,
): FollowStatusBody['byHand'] {
  const other = revisionByHand(snapshot, project, current);
  const applied = other && {
    unit: null,
    why: `${other.origin.by} has applied revision ${other.number}.`,
  };
  // A stored `syncedRevision` of 0 does not say which revision came from a sync, so it may be this one.
  if (applied && project.syncedRevision !== 0) return applied;

  const basis = { snapshot, project, last: current, next: current };
  const changes = comparedUnits(snapshot, project, current).flatMap((unit) => {
    const change = changeByHand(basis, unit);
    return change === null ? [] : { unit, text: `${unit}: ${change}` };
  });
  if (changes[0] === undefined) return applied;
  return { unit: changes[0].unit, why: shortList(changes.map(({ text }) => text)) };
}

/** An undo is no change by hand, but it can bring back one that was made since the last sync. */
function revisionByHand(
  snapshot: ClusterSnapshot,
  project: Project,
  revision: ProjectRevision,
): ProjectRevision | undefined {
  const { number, restores } = revision;
  const { name, syncedRevision } = project;
  if (restores === undefined) return number === syncedRevision ? undefined : revision;
  if (!syncedRevision || restores <= syncedRevision) return undefined;
  const revisions = [...(snapshot.projectRevisions.get(name)?.values() ?? [])];
  const restored = revisions.find((each) => each.number === restores);
  return restored && revisionByHand(snapshot, project, restored);
}

/** Leaves out the units that muster itself is changing, in a rollout, a move or a restore. */
function comparedUnits(
  snapshot: ClusterSnapshot,
  project: Project,
  { units, dropped }: ProjectRevision,
): string[] {
  const added = [...(isRolledOut(project) ? snapshot.units.values() : [])]
    .filter((unit) => unit.project?.name === project.name)
    .map(({ name }) => name)
    .filter((name) => !units.has(name) && !dropped.has(name));
  const busy = [...snapshot.dataOperations.values()]
    .filter(({ phase }) => phase !== 'over')
    .flatMap((operation) => operation.units);
  return [...units.keys(), ...added].filter((name) => !busy.includes(name));
}
