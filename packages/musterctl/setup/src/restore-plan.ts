import type { BackupContents } from '@muster/core/acceptance/backup-contents';
import { escapeControls } from '@muster/core/text/printable';
import type { DataSnapshot } from '@muster/data/operations/snapshots';
import type { DataOperationBody, UnitBody, UnitStateBody } from '@muster/protocol/bodies';
import { formatByteSize } from '@muster/cli-base/output/plain-text';
import { formatTable } from '@muster/cli-base/output/table';
import { ageText } from '@muster/cli-base/output/time-text';

/**
 * Maps each unit to its latest snapshot in the cluster's storage, or to null if it has none. A unit
 * is absent if its repository was not read.
 */
export type LatestSnapshots = ReadonlyMap<string, Pick<DataSnapshot, 'at' | 'bytes'> | null>;

export function restorePlanLines(
  contents: BackupContents,
  snapshots: LatestSnapshots,
  now: number,
): string[] {
  const { cluster, savedAt, machines, logins, packages, projects, trialProjects } = contents;
  const rows = contents.backedUp.map(({ unit, hasOwnStorage, lastSuccess }) => {
    const found = snapshots.get(unit);
    if (found === null) return [unit, 'none found', '-'];
    if (found !== undefined) return [unit, ageText(found.at, now), formatByteSize(found.bytes)];
    if (!hasOwnStorage) return [unit, 'unreadable', '-'];
    return [unit, lastSuccess === null ? 'unknown' : `at most ${ageText(lastSuccess, now)}`, '-'];
  });
  return [
    `Cluster ${cluster}, saved ${ageText(savedAt, now)} ago:`,
    `  Machines: ${listOf(machines.map(({ hostname }) => hostname))}`,
    `  Packages: ${listOf(packages)}`,
    `  Projects: ${listOf(projects)}`,
    trialProjects === null
      ? `  Logins: ${listOf(logins)}`
      : `  The test restore starts: ${listOf(trialProjects)} (chosen with --project)`,
    ...(trialProjects === null
      ? []
      : [
          `  Outside addresses that it reaches: ${listOf(contents.trialAllow ?? [])} (chosen with --allow-outgoing)`,
        ]),
  ]
    .map(escapeControls)
    .concat(rows.length === 0 ? [] : formatTable(['DATA OF', 'AGE', 'SIZE'], rows, false));
}

/** Returns the units that may never have been backed up. A failed read is no sign of that. */
export function unitsWithoutSnapshot(
  { backedUp }: BackupContents,
  snapshots: LatestSnapshots,
): string[] {
  return backedUp
    .filter(({ unit, hasOwnStorage, lastSuccess }) =>
      hasOwnStorage ? lastSuccess === null : snapshots.get(unit) === null,
    )
    .map(({ unit }) => unit);
}

/** Lists the things that a restore on new machines does not bring back by itself. */
export function restoreWarnings(contents: BackupContents, snapshots: LatestSnapshots): string[] {
  const { backedUp, unplaced, notBackedUp, tied, jobs, machines } = contents;
  const hostname = (id: string): string => machines.find((each) => each.id === id)?.hostname ?? id;
  return [
    ...notBackedUp.map(
      ({ unit, machine }) =>
        `${unit} has no backup, and waits for its data on ${hostname(machine)}: "musterctl data restore --empty ${unit}" starts it empty`,
    ),
    ...unplaced.map(
      (unit) =>
        `${unit} had no machine at the time of the backup: if it has saved data since, it waits for "musterctl data restore ${unit}"`,
    ),
    ...tied.map(
      ({ unit, option }) =>
        `${unit} has ${option}, and waits unless a machine fits: change that line${option.startsWith('MachineID=') ? '' : ', or use "musterctl metadata set"'}`,
    ),
    ...jobs.flatMap((job) => {
      const older = backedUp.find(
        ({ unit, project, lastSuccess }) =>
          project === job.project && (snapshots.get(unit)?.at ?? lastSuccess ?? Infinity) < job.at,
      );
      if (older === undefined) return [];
      return `${job.unit} is newer than the data of ${older.unit}, and does not run again by itself: if it migrates them, run "musterctl restart ${job.unit}" after the restore`;
    }),
  ];
}

interface RestoredCluster {
  readonly restoredAt: number;
  readonly present: readonly string[];
  readonly units: readonly Pick<UnitBody, 'name' | 'home'>[];
  readonly operations: readonly Pick<DataOperationBody, 'unit' | 'kind' | 'phase' | 'at'>[];
}

/**
 * Decides what is left to do after `accept`. A unit that has got a new machine since the backup
 * may have new data, so it is restored again only if its restore is unfinished.
 */
export function remainingRestoreWork(
  { backedUp, notBackedUp, machines, trialProjects }: BackupContents,
  { restoredAt, present, units, operations }: RestoredCluster,
): { readonly restore: string[]; readonly forget: string[] } {
  const pins = new Map(units.map(({ name, home }) => [name, home]));
  const waits = ({ unit, machine }: { unit: string; machine: string }): boolean =>
    pins.get(unit) === machine && !present.includes(machine);
  const unfinished = operations
    .filter(
      ({ kind, phase, at }) => kind === 'restore' && phase !== 'over' && (at ?? 0) > restoredAt,
    )
    .map(({ unit }) => unit);
  // Forgetting such a machine would start its replicas without their data.
  const awaited = notBackedUp.filter(waits).map(({ machine }) => machine);
  const lost = machines.filter(({ id }) => !present.includes(id) && !awaited.includes(id));
  return {
    restore: backedUp
      .filter((each) => waits(each) || unfinished.includes(each.unit))
      .map(({ unit }) => unit),
    forget: trialProjects === null ? lost.map(({ id }) => id) : [],
  };
}

/**
 * Returns the units that have got their data since the cluster's restore, also in an earlier run,
 * each with the units that were launched for it and that nobody has stopped since.
 */
export function restoredUnits(cluster: {
  readonly restoredAt: number;
  readonly units: readonly Pick<UnitBody, 'name' | 'desiredState'>[];
  readonly operations: readonly Pick<
    DataOperationBody,
    'unit' | 'kind' | 'result' | 'at' | 'launched'
  >[];
}): { readonly unit: string; readonly launched: string[] }[] {
  const { restoredAt, units, operations } = cluster;
  const desired = new Map(units.map(({ name, desiredState }) => [name, desiredState]));
  return operations
    .filter(
      ({ kind, result, at }) => kind === 'restore' && result === 'done' && (at ?? 0) > restoredAt,
    )
    .map(({ unit, launched }) => ({
      unit,
      launched: launched.filter((name) => desired.get(name) === 'launched'),
    }))
    .filter(({ launched }) => launched.length > 0);
}

/**
 * Returns the units that systemd may have given up restarting while their database was missing.
 * The report of a unit in a crash loop can be late, so one that still seems to restart counts too.
 */
export function crashLoopingUnits(
  units: readonly Pick<UnitBody, 'name' | 'desiredState'>[],
  states: readonly Pick<UnitStateBody, 'unit' | 'result' | 'condition'>[],
): string[] {
  const looping = states.filter(
    ({ result, condition }) =>
      result === 'start-limit-hit' || condition === 'flapping' || condition === 'restarting',
  );
  const names = new Set(looping.map(({ unit }) => unit));
  return units
    .filter(({ name, desiredState }) => desiredState === 'launched' && names.has(name))
    .map(({ name }) => name);
}

function listOf(names: readonly string[]): string {
  return names.join(', ') || 'none';
}
