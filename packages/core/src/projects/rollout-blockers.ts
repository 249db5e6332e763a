import { takesTurns } from '../model/rolling-update.ts';
import { isBeingRestored } from '../data/backup-groups.ts';
import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { ChangeFailure } from '../model/rolling-update.ts';
import { formatUnitFailure } from '../model/exit-status.ts';
import type { Project, ProjectRevision, RevisionUnitEntry } from '../model/project.ts';
import type { Unit } from '../model/unit.ts';
import { rollingUpdateOf, changeFailureOfFile, blockingFailure } from '../status/failed-change.ts';
import { formatTimeSpan } from '../text/time-span.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';
import { templateOrName, parseUnitName } from '../unit-file/unit-name.ts';
import { lastCompletedRevision } from './rollout-scope.ts';
import type { RolloutScope } from './rollout-scope.ts';
import { unitProgress } from './unit-progress.ts';

/** Why a unit blocks the completion of a rollout, although it may have nothing left to do. */
interface RolloutBlocker {
  /** A human-readable explanation of what the rollout waits for. */
  readonly reason: string;
  /** The run that has failed. Absent if none is known. */
  readonly failed?: Pick<ChangeFailure, 'machine' | 'invocationId'>;
}

interface Context {
  readonly snapshot: ClusterSnapshot;
  readonly project: Project;
  readonly revision: ProjectRevision;
  readonly scope: RolloutScope;
  /** The units of the last completed revision. */
  readonly known: ReadonlyMap<string, RevisionUnitEntry>;
  /** The units that this rollout has written, and that have to run. */
  readonly written: readonly (readonly [string, RevisionUnitEntry])[];
}

type Entry = readonly [unit: string, blocker: RolloutBlocker];

/**
 * A rollout skips units that were stopped or destroyed by hand, or that no agent has. This finds
 * those that block it nevertheless, because a failure that disappears is not a success.
 */
export function findRolloutBlockers(
  snapshot: ClusterSnapshot,
  project: Project,
  revision: ProjectRevision,
  scope: RolloutScope,
): ReadonlyMap<string, RolloutBlocker> {
  const lastDone = lastCompletedRevision(project, revision);
  const known = snapshot.projectRevisions.get(project.name)?.get(lastDone)?.units ?? new Map();
  const unwritten = new Set(project.unwritten);
  const written = [...revision.units].filter(
    ([name, { since, desiredState, hasInstances }]) =>
      since > lastDone &&
      since <= project.written &&
      !unwritten.has(name) &&
      (desiredState === 'launched' || hasInstances === true),
  );
  const context = { snapshot, project, revision, scope, known, written };
  // For a unit with several reasons, the last one is shown.
  return new Map(
    [untestedFiles, neededUnits, lateCrashes, storedFailures].flatMap((f) => f(context)),
  );
}

/** At least one instance has to come up with each new file, or an undo could restore a bad one. */
function untestedFiles({ snapshot, project, scope, known, written }: Context): Entry[] {
  const keyOf = (name: string, hash: string): string => `${templateOrName(name)} ${hash}`;
  const tested = new Set(
    [...known]
      .filter(([, unit]) => unit.desiredState === 'launched' || unit.hasInstances === true)
      .map(([name, { hash }]) => keyOf(name, hash)),
  );
  // An uncounted template may have got its instances after the last completed revision.
  const isBack = (name: string, { hash, hasInstances }: RevisionUnitEntry): boolean =>
    hasInstances === true && known.get(name)?.hash === hash;
  const open = written.filter(
    ([name, unit]) => !tested.has(keyOf(name, unit.hash)) && !isBack(name, unit),
  );
  const changed = Map.groupBy(
    scope.changed.filter(({ name }) => !parseUnitName(name).isTemplate),
    ({ name, hash }) => keyOf(name, hash),
  );
  // A unit that is not skipped will test the file, because the rollout waits for it anyway.
  const willTest = (unit: Unit): boolean => whySkipped(snapshot, unit.name)?.isFree !== false;
  const groups = Map.groupBy(open, ([name, { hash }]) => keyOf(name, hash));
  return [...groups].flatMap(([key, listed]) => {
    const instances = changed.get(key) ?? [];
    if (instances.some(willTest)) return [];
    return listed.flatMap(([name, { hasInstances }]): Entry[] => {
      const owner = snapshot.units.get(name)?.project?.name ?? project.name;
      if (owner !== project.name) return [];
      const unit = hasInstances === true ? (instances[0]?.name ?? null) : name;
      const { why, remedy } = unit === null ? noInstance : (whySkipped(snapshot, unit) ?? replaced);
      return [[unit ?? name, { reason: `${why}, and its new file has to run first: ${remedy}` }]];
    });
  });
}

/**
 * Finds skipped units that have to run first: oneshots that others are ordered after, such as a
 * migration, and new units that may replace one that is to be destroyed.
 */
function neededUnits({ snapshot, revision, scope, known, written }: Context): Entry[] {
  const [toDestroy] = scope.toDestroy;
  let predecessors: ReadonlySet<string> | undefined;
  return written.flatMap(([name, { hash, desiredState }]): Entry[] => {
    const skipped = desiredState === 'launched' ? whySkipped(snapshot, name) : null;
    if (skipped === null) return [];
    const { why, remedy } = skipped;
    const { isOneshot, order } = unitFactsIn(snapshot, name, hash);
    predecessors ??= namedInAfter(snapshot, revision);
    const isFirst = predecessors.has(name) || order.before.some((each) => revision.units.has(each));
    if (isOneshot && isFirst) return [[name, { reason: `${why}, and it has to end well first` }]];
    if (toDestroy === undefined || known.has(name)) return [];
    const reason = `${why}, and it has to run before ${toDestroy.name} is destroyed: ${remedy}`;
    return [[name, { reason }]];
  });
}

/**
 * Finds crashes of new units, which have no rolling update to record them. A crash within
 * `MinReadySec=` is ignored, because many programs exit until their database is up. A later one
 * counts if the unit has a health check, or if other units are to be destroyed.
 */
function lateCrashes({ snapshot, revision, scope, known }: Context): Entry[] {
  return scope.changed.flatMap(({ name, hash, desiredState }) => {
    const crashed = [...(snapshot.states.get(name)?.values() ?? [])].find(
      (state) => state.crash !== undefined && state.hash === hash,
    );
    if (crashed?.crash === undefined || desiredState !== 'launched') return [];
    const isNew = !known.has(templateOrName(name)) && !revision.adopted.has(name);
    if (!isNew || rollingUpdateOf(snapshot, name) !== null) return [];
    const { availability, check } = unitFactsIn(snapshot, name, hash).requirements;
    const { upMs, result, exit = null, invocationId } = crashed.crash;
    if (upMs === 0 || upMs < availability.minReadyMs) return [];
    if (check === null && scope.toDestroy.length === 0) return [];
    const span = formatTimeSpan(Math.round(upMs / 1000) * 1000);
    const what =
      result === 'success'
        ? `it ended without an error after ${span}, but a service has to keep running`
        : `${formatUnitFailure(name, result, exit)} after ${span}`;
    const reason = `${what}; \`musterctl restart ${name}\` tries it again`;
    return [[name, { reason, failed: { machine: crashed.machine, invocationId } }] as const];
  });
}

/** A stored failure blocks the rollout, whatever has happened to the failed instance since. */
function storedFailures({ snapshot, scope, written }: Context): Entry[] {
  if (snapshot.changes.size === 0) return [];
  const failures = [
    ...scope.changed.filter(takesTurns).map((unit) => blockingFailure(snapshot, unit)),
    ...written.map(([name, { hash }]) => {
      const change = rollingUpdateOf(snapshot, name);
      const isForced = snapshot.units.get(name)?.desiredState === 'launched';
      return change === null || isForced ? null : changeFailureOfFile(change, hash);
    }),
  ];
  return [...new Set(failures)].flatMap((failure) =>
    failure === null ? [] : [[failure.unit, { reason: failure.reason, failed: failure }] as const],
  );
}

interface SkipReason {
  readonly why: string;
  readonly remedy: string;
  /** Nobody stopped the unit: it is global, and merely has no matching machine. */
  readonly isFree: boolean;
}

const replaced = {
  why: 'it was replaced by hand',
  remedy: '`apply --reset` gives it that file again',
};
const noInstance = {
  why: 'it has no instance any more',
  remedy: 'start one, or give it the number 0 in muster.yaml',
};

function whySkipped(snapshot: ClusterSnapshot, name: string): SkipReason | null {
  const unit = snapshot.units.get(name);
  if (unit === undefined)
    return { why: 'it was destroyed', remedy: '`apply --reset` creates it again', isFree: false };
  if (isBeingRestored(snapshot, name)) return null;
  if (unit.desiredState !== 'launched')
    return { why: 'it was stopped', remedy: `\`musterctl start ${name}\``, isFree: false };
  const { state, reason, machines } = unitProgress(snapshot, unit);
  if (state !== 'skipped') return null;
  const isFree = machines.length === 0;
  const remedy = isFree ? 'add a machine that can take it' : 'bring that machine back';
  return { why: reason ?? state, remedy, isFree };
}

function namedInAfter(snapshot: ClusterSnapshot, { units }: ProjectRevision): ReadonlySet<string> {
  return new Set(
    [...units].flatMap(([name, { hash }]) => unitFactsIn(snapshot, name, hash).order.after),
  );
}
