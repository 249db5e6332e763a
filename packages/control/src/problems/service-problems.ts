import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isHolder } from '@muster/core/model/assignment';
import { movesUnderWay } from '@muster/core/model/move';
import type { Project } from '@muster/core/model/project';
import { waitsForTurn } from '@muster/core/model/rolling-update';
import type { Unit } from '@muster/core/model/unit';
import type { UnitState } from '@muster/core/model/unit-state';
import { groupBy } from '@muster/core/runtime/group-by';
import { healthCheckNote } from '@muster/core/status/failure-phrases';
import type { ProblemFinding } from '@muster/core/status/finding';
import { rebootsAsPlanned } from '@muster/core/status/planned-reboot';
import { stalledStartMs } from '@muster/core/status/stall-times';
import { shortList } from '@muster/core/text/first-few';
import { formatTimeSpan } from '@muster/core/text/time-span';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { withoutSurgePrefix } from '@muster/core/unit-file/surge-name';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { ProblemEvidence, ProblemFinder } from './finder.ts';

/* These problems are only reported. Nothing is restarted, moved or rolled back because of them. */

/** Finds services that were up before and do not come up again, whatever their own time limits. */
export const findStalledStarts: ProblemFinder = (evidence) => {
  const { snapshot, copies, now } = evidence;
  const stalled = copies.flatMap(({ unit, machine, condition, since }) => {
    if (condition !== 'starting' || now - since < stalledStartMs) return [];
    const state = snapshot.states.get(unit)?.get(machine);
    return state && shouldBeUpAgain(snapshot, state) && !isPlanned(evidence, state) ? state : [];
  });
  return [...groupBy(stalled, ({ unit }) => templateOrName(unit))].map(([subject, group]) => {
    const [first] = group;
    const units = [...new Set(group.map(({ unit }) => unit))];
    const machines = [...new Set(group.map(({ machine }) => machine))];
    const what =
      units.length === 1 ? `${first.unit} does` : `${units.length} instances of ${subject} do`;
    const progress = healthCheckNote(first) ?? `is still in systemd's state ${first.subState}`;
    return {
      subject,
      title: `${what} not come up again on ${shortList(machines, 2)}`,
      why: `It was up before, and has been starting for more than ${formatTimeSpan(stalledStartMs)}.\nIt ${progress}`,
      remedy:
        'If its log shows progress, as in the recovery of a database, wait. Otherwise correct the cause.',
      units,
      machines,
      since: group.reduce((at, { since }) => Math.min(at, since), Infinity),
      example: { unit: first.unit, machine: first.machine, since: first.since },
    };
  });
};

function shouldBeUpAgain(snapshot: ClusterSnapshot, state: UnitState): boolean {
  const assignment = snapshot.assignments.get(state.unit)?.get(state.machine);
  if (assignment?.desiredState !== 'launched' || !isHolder(assignment)) return false;
  // The agent knows the unit's past on its own machine, and the leader that before a failover.
  const wasUp = state.wasUp === true || assignment.wasUp === true;
  return wasUp && !unitFactsIn(snapshot, state.unit, state.hash).isOneshot;
}

/** Whether a reboot, move or update is waiting for this start, and will report its failure. */
function isPlanned({ snapshot, stuckRollouts }: ProblemEvidence, state: UnitState): boolean {
  if (rebootsAsPlanned(snapshot, state.machine)) return true;
  const name = withoutSurgePrefix(state.unit);
  const moves = [...movesUnderWay(snapshot.moves), ...(snapshot.rebalance?.moves ?? [])];
  if (moves.some(({ units, to }) => to === state.machine && units.includes(name))) return true;
  const unit = snapshot.units.get(name);
  const assignment = snapshot.assignments.get(state.unit)?.get(state.machine);
  // An instance that still waits for its turn was not started by the update.
  if (unit === undefined || assignment === undefined) return false;
  if (name === state.unit && waitsForTurn(unit, assignment)) return false;
  if (snapshot.changes.get(templateOrName(name))?.failures.length === 0) return true;
  const isStuck = stuckRollouts.some(({ project }) => project === unit.project?.name);
  return !isStuck && isInRollout(snapshot, unit);
}

function isInRollout(snapshot: ClusterSnapshot, unit: Unit): boolean {
  const project = snapshot.projects.get(unit.project?.name ?? '');
  const listed =
    project &&
    snapshot.projectRevisions.get(project.name)?.get(project.revision)?.units.get(unit.name);
  return listed !== undefined && listed.since > (project?.done.at(-1) ?? 0);
}

/** Finds the units that a project wants to run, and that were destroyed by hand. */
export const findMissingInstances: ProblemFinder = ({ snapshot }) =>
  [...snapshot.projects.values()].flatMap((project) => missingInstancesOf(snapshot, project));

function missingInstancesOf(snapshot: ClusterSnapshot, project: Project): ProblemFinding[] {
  const listed = [
    ...(snapshot.projectRevisions.get(project.name)?.get(project.revision)?.units ?? []),
  ];
  const wanted = listed.filter(([, { desiredState }]) => desiredState === 'launched');
  const unwritten = new Set(project.unwritten);
  const missing = wanted.flatMap(([name, { since, hash }]) => {
    if (snapshot.units.has(name) || since > project.written || unwritten.has(name)) return [];
    const isUnreadable = snapshot.corrupt.some(({ key }) => key.endsWith(`/unit/${name}`));
    return isUnreadable || unitFactsIn(snapshot, name, hash).isOneshot ? [] : name;
  });
  if (missing.length === 0) return [];
  const wantedOf = groupBy(wanted, ([name]) => templateOrName(name));
  // An instance that was stopped is no problem, and one that was added replaces a missing one.
  const existingOf = groupBy(
    [...snapshot.units.keys()].filter((name) => name !== templateOrName(name)),
    templateOrName,
  );
  return [...groupBy(missing, templateOrName)].flatMap(([subject, names]) => {
    const [want, have] = [wantedOf.get(subject)?.length ?? 0, existingOf.get(subject)?.length ?? 0];
    if (have >= want) return [];
    const units = names.slice(0, want - have);
    const lack = subject === names[0] ? 'lacks' : `has ${have} of ${want} instances of`;
    return {
      subject: `${project.name} ${subject}`,
      title: `The project ${project.name} ${lack} ${subject}`,
      why: `Destroyed by hand: ${shortList(units)}`,
      remedy:
        'If that is intended, apply a directory without it.\nTo restore it, which also reverts other changes by hand: musterctl apply --reset DIRECTORY',
      units,
      project: project.name,
    };
  });
}

/** Finds nearly full file systems on which units keep data. */
export const findLowDataDisks: ProblemFinder = ({ snapshot }) =>
  [...snapshot.machines.values()].flatMap(({ id, lowDataDisks = [] }) =>
    lowDataDisks.map(({ path, lacks, units }) => ({
      subject: `${id} ${path}`,
      title: `The disk with the data of ${shortList(units, 2)} on ${id} is nearly full`,
      why: `The file system of ${path} has run or is running out of ${lacks}. Writes fail when it is full, even if health checks pass.`,
      remedy:
        'Enlarge the file system, for example with a greater DiskMax=, or make room there. Do not delete the files of a database.',
      units,
      machines: [id],
    })),
  );
