import { backedUpDirectories } from '@muster/core/data/backup-job';
import { backupUnitsOf } from '@muster/core/data/backup-names';
import { withOwnBundles } from '@muster/core/files/bundle-lines';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type {
  Project,
  ProjectRevision,
  RevisionUnitEntry,
  RemovalPolicy,
  RevisionContent,
  WantedUnit,
} from '@muster/core/model/project';
import type { Revision, Unit } from '@muster/core/model/unit';
import { isDroppedByRevision, currentProjectRevision } from '@muster/core/projects/pending-writes';
import type { ProjectUnits } from '@muster/core/projects/unit-dependencies';
import { isRestorePending } from '@muster/core/recovery/restore';
import { keptCopiesOf } from '@muster/core/status/kept-copies';
import { hashUnitFile, tryParseUnitFile } from '@muster/core/unit-file/parser';
import { templateOf } from '@muster/core/unit-file/unit-name';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';

interface RevisionOptions extends Pick<ProjectApplyRequest, 'adopt' | 'reset' | 'forgetRuns'> {
  /** Returns those of the dropped units that are destroyed. */
  readonly prune: (dropped: readonly string[]) => readonly string[];
}

/** The facts that a revision is decided from. */
interface Basis extends RevisionOptions {
  readonly snapshot: ClusterSnapshot;
  readonly project: Project;
  /** The project's current revision, or null if the project is new. */
  readonly last: ProjectRevision | null;
  readonly wanted: ReadonlyMap<string, WantedUnit>;
  /** The units that belong to the project. */
  readonly own: readonly Unit[];
}

export interface NextProjectRevision extends RevisionContent {
  readonly number: number;
  /** False if it equals the current revision in effect, and so need not be stored. */
  readonly isNeeded: boolean;
}

/**
 * Compares a directory with the last revision of its project. Only where it differs does a unit get
 * a new `since`, which makes the leader write it. Pure.
 */
export function nextRevision(
  snapshot: ClusterSnapshot,
  project: Project,
  wanted: ReadonlyMap<string, WantedUnit>,
  options: RevisionOptions,
): NextProjectRevision {
  const last = currentProjectRevision(snapshot, project);
  const own = [...snapshot.units.values()].filter((unit) => unit.project?.name === project.name);
  const basis = { ...options, snapshot, project, last, wanted, own };
  // Number it above all units too, since some may remain from an earlier project of this name.
  const number =
    1 + own.reduce((most, unit) => Math.max(most, unit.project?.revision ?? 0), project.revision);
  const recounted = recountedTemplates(basis);
  const adopted = adoptedUnits(basis);
  const resetTemplates = templatesToReset(basis);
  const dropped = droppedUnits(basis, recounted);
  const running = new Set(
    own
      .filter(({ name }) => !wanted.has(name) && !dropped.has(name))
      .filter(({ desiredState }) => desiredState === 'launched')
      .map(({ name }) => templateOf(name)),
  );
  const units = new Map<string, RevisionUnitEntry>();
  for (const [name, unit] of wanted) {
    const before = last?.units.get(name);
    const current = snapshot.units.get(name);
    const isAsWanted =
      current?.project?.name === project.name &&
      isSame(current, unit) &&
      keptCopiesOf(snapshot, name).length === 0;
    const isAskedAgain =
      (options.reset === true && !isAsWanted) ||
      resetTemplates.has(name) ||
      (current === undefined && recounted.has(templateOf(name) ?? ''));
    const isKept = before !== undefined && isSame(before, unit) && !isAskedAgain;
    const { hash, desiredState, isCounted } = unit;
    // If the instances have not finished rolling to this file, a reset must not skip that.
    const isOwed =
      before?.hasInstances === true &&
      before.hash === hash &&
      before.since > (project.done.at(-1) ?? 0);
    const hasInstances = isKept ? before.hasInstances === true : isOwed || running.has(name);
    const staysDestroyed = options.reset !== true && isDestroyedInHold(snapshot, name);
    const since = isKept ? before.since : number;
    units.set(name, {
      hash,
      desiredState,
      ...(isCounted === true ? { isCounted } : hasInstances ? { hasInstances } : {}),
      since: staysDestroyed ? Math.min(since, project.written) : since,
    });
  }
  const content = {
    units,
    dropped,
    adopted,
    ...(options.forgetRuns === true && { forgetsRuns: true as const }),
  };
  return { ...content, number, isNeeded: differs(basis, content) };
}

/** Whether the unit was destroyed during the hold after a restore. An undo does not recreate it. */
export function isDestroyedInHold(
  { restore, units, releases }: ClusterSnapshot,
  name: string,
): boolean {
  return isRestorePending(restore) && !units.has(name) && releases.has(name);
}

/** Whether the latest revision with exactly these units was followed by an undo. */
export function wasRevisionUndone(
  snapshot: ClusterSnapshot,
  project: string,
  wanted: ProjectUnits & { readonly olderForms?: readonly ProjectUnits[] },
): boolean {
  const stored = [...(snapshot.projectRevisions.get(project)?.values() ?? [])];
  stored.sort((a, b) => a.number - b.number);
  const forms = [wanted, ...(wanted.olderForms ?? [])];
  const index = stored.findLastIndex((revision) =>
    forms.some((form) => hasUnitsOf(snapshot, revision, form)),
  );
  return index >= 0 && stored.slice(index + 1).some(({ restores }) => restores !== undefined);
}

/** Whether a revision has exactly these units, apart from the assets kept from other versions. */
export function hasUnitsOf(
  snapshot: ClusterSnapshot,
  { units }: ProjectRevision,
  wanted: ProjectUnits,
): boolean {
  return (
    units.size === wanted.units.size &&
    [...wanted.units].every(([name, unit]) => {
      const before = units.get(name);
      return before !== undefined && isSameApartFromAssets(snapshot, before, wanted, unit);
    })
  );
}

/** Compares a stored unit with a wanted one, without the assets kept from other versions. */
export function isSameApartFromAssets(
  snapshot: ClusterSnapshot,
  before: WantedUnit,
  wanted: ProjectUnits,
  unit: WantedUnit,
): boolean {
  const own = (each: WantedUnit, files: ProjectUnits['files']): WantedUnit => {
    const text = files.get(each.hash);
    const file = text?.includes('\nAssets=') === true ? tryParseUnitFile(text) : null;
    return file === null ? each : { ...each, hash: hashUnitFile(withOwnBundles(file)) };
  };
  return isSame(before, unit) || isSame(own(before, snapshot.files), own(unit, wanted.files));
}

function isSame(a: WantedUnit, b: WantedUnit): boolean {
  return a.hash === b.hash && a.desiredState === b.desiredState;
}

/** Returns the templates whose set of instances is to be reset to that of the directory. */
function recountedTemplates({ last, wanted, reset }: Basis): ReadonlySet<string> {
  const before = last?.units ?? new Map<string, WantedUnit>();
  const names = [...wanted.keys(), ...before.keys()];
  const changed = new Set(
    names.filter((name) => wanted.has(name) !== before.has(name)).map(templateOf),
  );
  const counted = [...wanted.keys()].filter((name) => wanted.get(name)?.isCounted === true);
  return new Set(
    counted.filter(
      (name) => reset === true || changed.has(name) || before.get(name)?.isCounted !== true,
    ),
  );
}

/** For `--reset`, returns the templates with hand-added instances that have another file. */
function templatesToReset({ own, wanted, reset }: Basis): ReadonlySet<string | null> {
  if (reset !== true) return new Set();
  const added = own.filter(({ name }) => !wanted.has(name));
  const other = added.filter(({ name, hash }) => wanted.get(templateOf(name) ?? '')?.hash !== hash);
  return new Set(other.map(({ name }) => templateOf(name)));
}

function adoptedUnits({ snapshot, project, last, wanted, adopt }: Basis): Map<string, Revision> {
  const unfinished = unfinishedAdoptions(project, last);
  const adopted = new Map<string, Revision>();
  for (const unit of snapshot.units.values()) {
    const { name, createRevision } = unit;
    if (adopt !== true && unfinished.get(name) !== createRevision) continue;
    if (isClaimedByProject(snapshot, project.name, wanted, unit)) adopted.set(name, createRevision);
  }
  return adopted;
}

function unfinishedAdoptions(
  { written, revision, unwritten }: Project,
  last: ProjectRevision | null,
): ReadonlyMap<string, Revision> {
  const waiting = new Set(unwritten);
  return new Map(
    [...(last?.adopted ?? [])].filter(([name]) => written < revision || waiting.has(name)),
  );
}

/**
 * Whether the directory claims a unit from outside the project, by its name or its template. An
 * instance that another project has adopted from this one stays there.
 */
export function isClaimedByProject(
  { units }: ClusterSnapshot,
  project: string,
  wanted: ReadonlyMap<string, WantedUnit>,
  unit: Unit,
): boolean {
  if (unit.project?.name === project) return false;
  if (wanted.has(unit.name)) return true;
  const template = templateOf(unit.name) ?? '';
  if (!wanted.has(template)) return false;
  return unit.project === undefined || units.get(template)?.project?.name !== project;
}

function droppedUnits(basis: Basis, recounted: ReadonlySet<string>): Map<string, RemovalPolicy> {
  const { snapshot, project, last, wanted, own, prune } = basis;
  // Instances that were added by hand to a listed template stay too.
  const isStillWanted = (name: string): boolean => {
    if (wanted.has(name)) return true;
    const template = templateOf(name) ?? '';
    if (!wanted.has(template) || recounted.has(template)) return false;
    // If a template no longer has an instance count, its instances are left to people and scalers.
    const isReleased =
      last?.units.get(template)?.isCounted === true && wanted.get(template)?.isCounted !== true;
    const unit = snapshot.units.get(name);
    const wasDropped = last !== null && unit !== undefined && isDroppedByRevision(last, unit);
    return isReleased || !(wasDropped || last?.units.has(name) === true);
  };
  // Include units not yet created, because the leader may create them before the switch.
  const unwritten = new Set(project.unwritten);
  const owed = [...(last?.units ?? [])]
    .filter(
      ([name, { since }]) =>
        (since > project.written || unwritten.has(name)) && !snapshot.units.has(name),
    )
    .map(([name]) => name);
  const names = [...own.map(({ name }) => name), ...owed].filter((name) => !isStillWanted(name));
  // The job and timer of a backup go with the option, or they would keep stopping their unit.
  const generated = [...(names.length === 0 ? [] : wanted.keys())]
    .filter((name) => name.endsWith('.service') && backedUpDirectories(snapshot, name).length > 0)
    .flatMap((name) => Object.values(backupUnitsOf(name)));
  const pruned = new Set([...prune(names), ...generated]);
  const isRemoved = (name: string): boolean =>
    pruned.has(name) || isSurplusReplica(basis, wanted, name);
  return new Map(names.sort().map((name) => [name, isRemoved(name) ? 'last' : 'never']));
}

/**
 * Whether a dropped unit belongs to a Compose service that stays, with another number of replicas.
 * It needs no `--prune`, because it would keep answering under the service's name with an old file.
 */
export function isSurplusReplica(
  { snapshot, last }: Pick<Basis, 'snapshot' | 'last'>,
  wanted: ReadonlyMap<string, WantedUnit>,
  name: string,
): boolean {
  const hash = (snapshot.units.get(name) ?? last?.units.get(name))?.hash ?? '';
  if (snapshot.files.get(hash)?.includes('\n[X-Compose]\n') !== true) return false;
  const stem = name.replace(/(?:@\d*)?\.service$/, '');
  return wanted.has(`${stem}.service`) || wanted.has(`${stem}@.service`);
}

function differs(
  { snapshot, project, last }: Basis,
  { units, dropped, adopted, forgetsRuns }: RevisionContent,
): boolean {
  if (last?.units.size !== units.size || forgetsRuns !== last.forgetsRuns) return true;
  const hasChanged = [...units].some(([name, unit]) => {
    const before = last.units.get(name);
    return (
      before?.since !== unit.since || before.isCounted !== unit.isCounted || !isSame(before, unit)
    );
  });
  const dropsMore = [...dropped].some(([name, removal]) => {
    const unit = snapshot.units.get(name);
    if (unit === undefined || !isDroppedByRevision(last, unit)) return true;
    return removal !== 'never' && last.dropped.get(name) === 'never';
  });
  const unfinished = unfinishedAdoptions(project, last);
  const adoptsMore = [...adopted].some(
    ([name, incarnation]) => unfinished.get(name) !== incarnation,
  );
  return hasChanged || dropsMore || adoptsMore;
}
