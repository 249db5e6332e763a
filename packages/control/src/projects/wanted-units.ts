import { confinedBackupProjectOf } from '@muster/core/confinement/backup-mark';
import { generateBackupUnits, unitsWithBackup } from '@muster/core/data/backup-job';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { ProjectLimits } from '@muster/core/model/limits';
import { maxProjectUnits } from '@muster/core/model/project';
import type { Project, ProjectRevision, WantedUnit } from '@muster/core/model/project';
import { isUpgraded } from '@muster/core/model/releases';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import { InvalidInputError, NotFoundError, UnitFileSyntaxError } from '@muster/core/runtime/errors';
import { parseUnitName, templateOf } from '@muster/core/unit-file/unit-name';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import { assertNoUnitRefusals, RequestError, unitRefusal } from '../common/errors.ts';
import type { UnitRefusal } from '../common/errors.ts';
import { isBackupJobOptional } from '../credentials/backup-secrets.ts';
import type { NewUnitFile } from '../files/check-texts.ts';
import { addSandboxOptions } from '../limits/confine-units.ts';
import type { CachingUnitFileParser } from '../units/check-requests.ts';
import {
  deployedUnitsOf,
  withAddedLines,
  withDependencyLines,
  withOnDemandUnitsLoaded,
  withStartedInstances,
} from './implied-units.ts';
import { withTriggersTied } from './keep-together.ts';
import { hasUnitsOf } from './next-revision.ts';
import { oneMachineLines } from './one-machine-lines.ts';
import { planGeneratedSecrets, withFixedPort } from './plan-secrets.ts';
import type { PlannedSecret } from './plan-secrets.ts';

/** The units that a request wants a project to have, and where they come from. */
export interface WantedProjectContent extends Pick<ProjectRevision, 'subject' | 'restores'> {
  readonly units: ReadonlyMap<string, WantedUnit>;
  /** The normalised file of each unit, by hash. */
  readonly files: ReadonlyMap<string, string>;
  readonly commit?: string;
  /** The stored revision whose units these are. Absent for those of a directory. */
  readonly earlier?: ProjectRevision;
  /** The secrets of `GenerateSecret=`, including those that are set. */
  readonly secrets?: readonly PlannedSecret[];
  /** The same units with fewer additions, as 0.6.0 and 0.7.0 have stored them. */
  readonly olderForms?: readonly WantedProjectContent[];
}

export type RevisionRequest = ProjectApplyRequest & {
  /** With `undo`: that revision has failed, and is deployed again with the options that it had. */
  readonly isRedo?: true;
  /** With `undo`: the leader asks, whose undo removes the added units even without `defaults`. */
  readonly isByLeader?: true;
};

type RequestedUnit = NonNullable<ProjectApplyRequest['units']>[number];

interface Reading {
  readonly reader: CachingUnitFileParser;
  /** Null if the project is not confined, so that its files get no sandbox. */
  readonly limits: ProjectLimits | null;
}

const maxSubjectLength = 200;

/** @throws {MusterError} when a unit file is wrong, or there is nothing to undo or to destroy */
export function wantedProjectContent(
  snapshot: ClusterSnapshot,
  project: Project,
  { units, undo, destroy, forgetRuns, commit, atomic, isRedo }: RevisionRequest,
  reading: Reading,
): WantedProjectContent {
  if ([units !== undefined, undo !== undefined, destroy === true].filter(Boolean).length !== 1) {
    throw new InvalidInputError('body must have exactly one of units, undo and destroy');
  }
  if (forgetRuns === true && destroy !== true)
    throw new InvalidInputError('forgetRuns needs destroy');
  if (units !== undefined) {
    const read = readDirectory(snapshot, project, units, reading);
    if (commit === undefined) return read;
    const subject = commit.subject.slice(0, maxSubjectLength).replace(/[\p{Cc}\p{Cs}]/gu, ' ');
    return { ...read, commit: commit.id, subject };
  }
  if (atomic === true) throw new InvalidInputError('body can have atomic only with units');
  if (project.revision === 0) throw noSuchProjectError(snapshot, project.name);
  if (undo === undefined) return { units: new Map(), files: new Map() };
  const revision = earlierRevision(snapshot, project, undo);
  const content = {
    ...restored(snapshot, revision),
    ...(!isRedo && { restores: revision.number }),
  };
  const earlier = { ...content, secrets: planGeneratedSecrets(snapshot, content, reading.limits) };
  if (reading.limits === null) return earlier;
  // Check the old files again, because the limits, and so the sandbox, may have changed since.
  const again = [...earlier.units].map(([name, unit]) => ({
    ...unit,
    name,
    file: earlier.files.get(unit.hash) ?? '',
  }));
  const jobs = again.filter(({ file }) => confinedBackupProjectOf(file) === project.name);
  const own = again.filter((unit) => !jobs.includes(unit));
  return { ...earlier, ...readUnits(snapshot, own, reading, jobs) };
}

/** Reads the units of a directory, with all that musterd adds to them. */
function readDirectory(
  snapshot: ClusterSnapshot,
  project: Project,
  units: readonly RequestedUnit[],
  reading: Reading,
): WantedProjectContent {
  const plain = withGeneratedUnits(snapshot, project, units, reading);
  const deployed = deployedUnitsOf(snapshot, project, plain.content);
  const last = currentProjectRevision(snapshot, project);
  const implied = withStartedInstances(
    withOnDemandUnitsLoaded(units, deployed),
    plain.content,
    deployed,
    (name) => last?.units.has(name) === true,
  );
  const { requested, jobs, content } = hasSameItems(implied, units)
    ? plain
    : withGeneratedUnits(snapshot, project, implied, reading);

  const tied = withDependencyLines(requested, content, deployed);
  const read = (all: readonly RequestedUnit[]) => ({
    ...content,
    ...readUnits(snapshot, all, reading, jobs),
  });
  const base = hasSameItems(tied, requested) ? content : read(tied);

  // A directory that 0.7.0 has deployed stays as it is until it changes, so that an upgrade starts
  // nothing. A sandbox always reserves its limits, and allows no `Conflicts=` in `[Unit]`.
  const getsLines =
    isUpgraded(snapshot) &&
    reading.limits === null &&
    (last === null || !hasUnitsOf(snapshot, last, base));
  const placeable = getsLines
    ? withAddedLines(tied, oneMachineLines(project.name, base, snapshot))
    : tied;
  const whole = hasSameItems(placeable, tied) ? base : read(placeable);
  return { ...whole, olderForms: [plain.content, base].filter((form) => form !== whole) };
}

/** Adds the jobs of `Backup=`, the ports of generated secrets, and `MachineOf=` for triggers. */
function withGeneratedUnits(
  snapshot: ClusterSnapshot,
  project: Project,
  units: readonly RequestedUnit[],
  reading: Reading,
) {
  const own = readUnits(snapshot, units, reading);
  const isConfined = reading.limits !== null;
  const place = { project: project.name, clusterId: snapshot.clusterId, isConfined };
  const jobs = unitsWithBackup(own)
    .filter((name) => own.units.get(name)?.desiredState !== 'inactive')
    .flatMap((name) => {
      const isOptional = isBackupJobOptional(snapshot, project.name, name);
      return generateBackupUnits(own, name, { ...place, isOptional });
    });
  const secrets = planGeneratedSecrets(snapshot, own, reading.limits);
  const tied = withTriggersTied(snapshot, project, units, own);
  const requested = tied.map((unit) => withPortOfSecret(unit, secrets));
  const isSame = jobs.length === 0 && hasSameItems(requested, units);
  const content = { ...(isSame ? own : readUnits(snapshot, requested, reading, jobs)), secrets };
  return { requested, jobs, content };
}

function hasSameItems(a: readonly RequestedUnit[], b: readonly RequestedUnit[]): boolean {
  return a.length === b.length && a.every((unit, index) => unit === b[index]);
}

function withPortOfSecret(unit: RequestedUnit, secrets: readonly PlannedSecret[]): RequestedUnit {
  const port = secrets.find((each) => each.unit === unit.name && each.port !== undefined)?.port;
  if (port === undefined || unit.file === undefined) return unit;
  return { ...unit, file: withFixedPort(unit.file, port) };
}

/** Pairs each unit with its file. Units whose file is not in `files` are left out. */
export function unitFilesOfRevision(
  units: WantedProjectContent['units'],
  files: WantedProjectContent['files'],
): NewUnitFile[] {
  return [...units].flatMap(([name, { hash }]) => {
    const file = files.get(hash);
    return file === undefined ? [] : { name, hash, file };
  });
}

export function noSuchProjectError({ projects }: ClusterSnapshot, name: string): NotFoundError {
  const known = [...projects.keys()].sort().slice(0, 10).join(', ');
  return new NotFoundError(
    `there is no project ${name}${known === '' ? '' : `; the projects are: ${known}`}`,
  );
}

/** @param backupUnits - get no sandbox, so they must never come from a request */
function readUnits(
  snapshot: ClusterSnapshot,
  requested: readonly RequestedUnit[],
  { reader, limits }: Reading,
  backupUnits: readonly RequestedUnit[] = [],
): WantedProjectContent {
  const count = requested.length + backupUnits.length;
  if (count > maxProjectUnits) {
    throw new InvalidInputError(
      `a project has at most ${maxProjectUnits} units, and this one has ${count}: split it`,
    );
  }
  const own = limits === null ? requested : addSandboxOptions(snapshot, limits, requested);
  const given = [...own, ...backupUnits];
  const texts = new Map(given.map(({ name, file }) => [name, file]));
  const units = new Map<string, WantedUnit>();
  const files = new Map<string, string>();
  const problems: UnitRefusal[] = [];
  for (const unit of given) {
    const { name, desiredState, isCounted } = unit;
    if (units.has(name)) throw new InvalidInputError(`units has "${name}" twice`);
    const text = unit.file ?? texts.get(templateOf(name) ?? '');
    if (text === undefined) {
      throw new InvalidInputError(`unit "${name}" has no file, and no template among the units`);
    }
    const parsed = reader.read(text);
    if (parsed instanceof UnitFileSyntaxError) {
      problems.push(...reader.check(name, text).problems);
      continue;
    }
    const { hash } = parsed.content;
    const current = snapshot.units.get(name);
    const isChecked = current?.hash === hash && current.desiredState === desiredState;
    if (!isChecked) problems.push(...problemsOf(unit, parsed.content.text, reader));
    units.set(name, { hash, desiredState, ...(isCounted === true ? { isCounted } : {}) });
    files.set(hash, parsed.content.text);
  }
  assertNoUnitRefusals(problems);
  return { units, files };
}

function problemsOf(
  { name, desiredState }: RequestedUnit,
  text: string,
  reader: CachingUnitFileParser,
): readonly UnitRefusal[] {
  const { problems: errors, systemdRefusals, isGlobal } = reader.check(name, text);
  const problems = [
    ...errors,
    ...systemdRefusals.map((reason) => unitRefusal(name, 'unit-file', reason)),
  ];
  const isAllowed = desiredState === 'inactive' || (desiredState === 'loaded' && isGlobal);
  if (isAllowed || !parseUnitName(name).isTemplate) return problems;
  const reason =
    'a template cannot be launched, and can be loaded only with Global=true in [X-Fleet]';
  return [...problems, unitRefusal(name, 'template', reason)];
}

/**
 * @param number - 0 selects the last completed revision before the current one. After the leader's
 *   undo, that is the one which it has restored, so an undo by hand changes nothing.
 */
function earlierRevision(
  snapshot: ClusterSnapshot,
  project: Project,
  number: number,
): ProjectRevision {
  const stored = snapshot.projectRevisions.get(project.name);
  const chosen = number === 0 ? project.done.findLast((each) => each < project.revision) : number;
  const found = stored?.get(chosen ?? 0);
  if (found !== undefined && found.units.size > 0) return found;
  const missing =
    number === 0 ? `completed revision before ${project.revision}` : `revision ${number}`;
  const kept = [...(stored?.keys() ?? [])].sort((a, b) => a - b).join(', ');
  throw new NotFoundError(
    `project ${project.name} has no ${missing} to go back to; its stored revisions are: ${kept}`,
  );
}

function restored(snapshot: ClusterSnapshot, earlier: ProjectRevision): WantedProjectContent {
  const { number, units, origin, subject } = earlier;
  const files = new Map<string, string>();
  for (const [name, { hash }] of units) {
    const text = snapshot.files.get(hash);
    if (text === undefined) {
      const message = `the file of ${name} in revision ${number} is missing in etcd: apply the directory as it was then`;
      throw new RequestError('content-missing', message);
    }
    files.set(hash, text);
  }
  return {
    units,
    files,
    earlier,
    ...(origin.commit === undefined ? {} : { commit: origin.commit }),
    ...(subject === undefined ? {} : { subject }),
  };
}
