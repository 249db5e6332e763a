import { unitsWithBackup } from '@muster/core/data/backup-job';
import { backupUnitsOf } from '@muster/core/data/backup-names';
import { currentFactsOf, currentFileOf, unitsTiedTo } from '@muster/core/data/directories';
import type { UnitsWithFiles } from '@muster/core/data/directories';
import { isBackupTurnedOff } from '@muster/core/options/backup';
import { dataToLeave, isManagedDataMount, localDataMounts } from '@muster/core/options/sticky';
import { groupBy } from '@muster/core/runtime/group-by';
import { shortList } from '@muster/core/text/first-few';
import { optionValues } from '@muster/core/unit-file/parser';
import { parseUnitName, templateOf, templateOrName } from '@muster/core/unit-file/unit-name';
import { dataLocationOf, isPathAmong, isUsedByOther, leftDataHarms } from '../units/data-harms.ts';
import type { Harm } from '../units/harms.ts';
import { pinnedMachineName } from '../render/left-data.ts';
import { lostDirectiveHarms } from '../units/route-harms.ts';
import { routeCheckInputOfRevision } from '../routes/routing-change.ts';
import type { RevisionDraft } from './draft.ts';
import { unappliedQuadletChanges } from './restart-effects.ts';

/** Returns the units that get a new file, without templates, whose instances get it too. */
function unitsWithNewFile({ due }: RevisionDraft): RevisionDraft['due'] {
  return due.filter(
    ({ name, hash, current }) => current?.hash !== hash && !parseUnitName(name).isTemplate,
  );
}

function contentOf({ next, wanted }: RevisionDraft): UnitsWithFiles {
  return { units: next.units, files: wanted.files };
}

function earlierFilesOf({ snapshot, project }: RevisionDraft, unit: string): string[] {
  const earlier = [...(snapshot.projectRevisions.get(project.name)?.values() ?? [])];
  return earlier.flatMap(({ units }) => units.get(unit)?.hash ?? []);
}

/** A file of an earlier revision only warns, because reverting a commit is how a sync rolls back. */
export function hasEarlierFile(draft: RevisionDraft, unit: string): boolean {
  return earlierFilesOf(draft, unit).includes(draft.next.units.get(unit)?.hash ?? '');
}

export function changedDirectoryHarms(draft: RevisionDraft): Harm[] {
  const changed = unitsWithNewFile(draft).map(({ name }) => name);
  return leftDataHarms(draft.snapshot, contentOf(draft), changed).map((harm) => ({
    ...harm,
    isDeployed: hasEarlierFile(draft, harm.unit),
  }));
}

/**
 * Finds a new stateful unit that begins empty while the same change drops one whose data nobody
 * takes over. That is what a rename looks like if the directory is named after the unit.
 */
export function renamedDirectoryHarms(draft: RevisionDraft): Harm[] {
  const { snapshot, last, next, pins, predecessors } = draft;
  const after = contentOf(draft);
  const dropped = [...next.dropped.keys()]
    .filter((unit) => last?.units.has(unit) === true && !predecessors.has(unit))
    .filter((unit) => !next.units.has(templateOf(unit) ?? ''))
    .flatMap((unit) => {
      const [facts, location] = [currentFactsOf(snapshot, unit), dataLocationOf(snapshot, unit)];
      if (!facts.isSticky || location === null) return [];
      const paths = facts.data.filter((path) => !isUsedByOther(after, unit, path));
      return paths.map((path) => ({ unit, path, machine: pinnedMachineName(snapshot, location) }));
    });
  if (dropped.length === 0) return [];

  return unitsWithNewFile(draft).flatMap(({ name: unit, desiredState }) => {
    const isKnown = snapshot.units.has(templateOrName(unit));
    if (isKnown || pins.has(unit) || desiredState === 'inactive') return [];
    const { isSticky, data } = currentFactsOf(after, unit);
    const empty = isSticky ? data.filter((path) => !isUsedByOther(snapshot, unit, path)) : [];
    const accepted = dataToLeave(currentFileOf(after, unit), unit);
    const left = dropped.filter(({ path }) => !isPathAmong(accepted, path));
    const [first] = left;
    if (empty.length === 0 || first === undefined) return [];
    const returns = snapshot.pins.has(unit);
    return {
      unit,
      message: `it would start with ${returns ? 'its earlier' : 'an empty'} ${shortList(empty)}, while the data of ${first.unit} stay in ${first.path} on ${first.machine}: for a rename, write out that old name in its file`,
      consent: `LeaveData=${[...new Set(left.map(({ path }) => path))].join(' ')}`,
      isDeployed: returns && hasEarlierFile(draft, unit),
    };
  });
}

/** Finds new paths of the host that may be a local disk or shared storage, which only the user knows. */
export function undecidedPathHarms(draft: RevisionDraft): Harm[] {
  const { snapshot } = draft;
  const own = contentOf(draft);
  const undecided = unitsWithNewFile(draft).filter(({ name, desiredState }) => {
    const facts = currentFactsOf(own, name);
    const isImplied = facts.isSticky && facts.requirements.stickyOption === undefined;
    return isImplied && desiredState !== 'inactive';
  });
  if (undecided.length === 0) return [];

  const after = {
    units: new Map([...snapshot.units, ...own.units]),
    files: new Map([...snapshot.files, ...own.files]),
  };
  const staysAnyway = (unit: string): boolean => {
    const { isSticky, stickyOption, machineId } = currentFactsOf(after, unit).requirements;
    if (machineId !== null || stickyOption === true || snapshot.pins.has(unit)) return true;
    return isSticky && localDataMounts(currentFileOf(after, unit), unit).some(isManagedDataMount);
  };
  const templates = groupBy(undecided, ({ name }) => templateOrName(name));
  return [...templates].flatMap(([template, [{ name: unit }]]) => {
    const deployed = [unit, template].flatMap((name) =>
      localDataMounts(currentFileOf(snapshot, name), unit).map(({ source }) => source),
    );
    const added = localDataMounts(currentFileOf(own, unit), unit)
      .filter(({ source }) => !deployed.includes(source))
      .map(({ option }) => option);
    if (added.length === 0 || staysAnyway(unit) || unitsTiedTo(after, unit).some(staysAnyway))
      return [];
    const message = `muster cannot tell whether every machine has the data of ${shortList(added)}: if they are on a local disk, add Sticky=yes. Otherwise the unit may start on any machine`;
    return { unit, message, consent: 'Sticky=no' };
  });
}

/** Finds the units, also renamed ones, that lose their `Backup=` and are in no other unit's backup. */
export function endedBackupHarms(draft: RevisionDraft): Harm[] {
  const { snapshot, pins } = draft;
  const after = contentOf(draft);
  return unitsWithNewFile(draft).flatMap(({ name: unit }) => {
    const names = [unit, ...(pins.get(unit)?.inheritedFrom ?? [])];
    if (!names.some((name) => currentFactsOf(snapshot, name).backup !== null)) return [];
    const isDecided =
      isBackupTurnedOff(currentFileOf(after, unit)) ||
      unitsTiedTo(after, unit).some((name) => currentFactsOf(after, name).backup !== null);
    const replica =
      templateOf(unit) === null
        ? ''
        : '. With Backup=no, an instance counts as a replica, which may start empty';
    const message = `its backups would end, and a restore needs Backup= too: keep that line${replica}`;
    return isDecided ? [] : { unit, message, consent: 'Backup=no' };
  });
}

/** Finds the data that a unit's backup would silently leave out. */
export function omittedDataHarms(draft: RevisionDraft): Harm[] {
  const { snapshot } = draft;
  const after = contentOf(draft);
  const omittedBy = (all: UnitsWithFiles, unit: string): string[] =>
    optionValues(currentFileOf(all, backupUnitsOf(unit).job), 'X-Backup', 'Omits');
  return unitsWithBackup(after).flatMap((unit) =>
    omittedBy(after, unit).map((path) => ({
      unit,
      message: `${path} would not be backed up, because it is no plain StateDirectory= or named volume: keep the data in one`,
      consent: `BackupExclude=${path}`,
      isDeployed: omittedBy(snapshot, unit).includes(path),
    })),
  );
}

/** Finds the changes of volumes and networks that a machine has created already. */
export function unappliedQuadletHarms(draft: RevisionDraft): Harm[] {
  const { snapshot } = draft;
  const after = contentOf(draft);
  return unitsWithNewFile(draft).flatMap(({ name: unit }) => {
    if (dataLocationOf(snapshot, unit) === null && !currentFactsOf(snapshot, unit).isGlobal)
      return [];
    return unappliedQuadletChanges(currentFileOf(snapshot, unit), currentFileOf(after, unit)).map(
      (message) => ({ unit, message, consent: null, isDeployed: hasEarlierFile(draft, unit) }),
    );
  });
}

/** A dropped unit counts even if it is not pruned, because a new one may be its successor. */
export function openedRouteHarms(draft: RevisionDraft): Harm[] {
  const destroyed = [...draft.next.dropped.keys()].filter((unit) => draft.last?.units.has(unit));
  const change = routeCheckInputOfRevision({ ...draft, destroyed });
  return lostDirectiveHarms(draft.snapshot, change, (unit) => earlierFilesOf(draft, unit));
}
