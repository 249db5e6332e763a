import {
  backedUpDirectories,
  currentFactsOf,
  currentFileOf,
  dataMoveHelperPrefix,
  dataOutside,
  diskImageOf,
  NotFoundError,
  optionValues,
  unitsTiedTo,
} from '@muster/core';
import type { ClusterSnapshot, PlacementExplainer } from '@muster/core';
import { unitAppliedAt } from '@muster/core/recovery';
import type { DataRestorePlanBody } from '@muster/protocol';
import { assertFeatureSupported } from '../common/assert-supported.ts';
import { RequestError } from '../common/errors.ts';
import { dataOperationRefusal } from '../machines/data-operation-refusal.ts';
import { sharedDirectoryRefusal } from '../machines/plan-data-move.ts';
import { plannedPlacementOf } from '../projects/placements.ts';

/**
 * Plans `musterctl data restore`. Without a wish, the units stay on their machine if it is present.
 * @throws {RequestError} if the units could not run on the machine afterwards
 */
export function planDataRestore(
  snapshot: ClusterSnapshot,
  explainer: PlacementExplainer,
  name: string,
  wish: string | undefined,
): DataRestorePlanBody {
  const policy = currentFactsOf(snapshot, name).backup;
  if (policy === null) throw new NotFoundError(`there is no unit "${name}" with Backup=`);
  assertFeatureSupported(snapshot, 'unitData');
  const units = unitsTiedTo(snapshot, name);
  const directories = backedUpDirectories(snapshot, name);
  if (directories.length === 0) refuse('the job of the backup is missing; see musterctl status');
  const isMoving = (helper: string): boolean =>
    helper.startsWith(dataMoveHelperPrefix) &&
    optionValues(currentFileOf(snapshot, helper), 'X-Move', 'Unit').includes(name);
  const move = [...snapshot.units.keys()].find(isMoving);
  if (move !== undefined) refuse(`a move is unfinished; finish it, or destroy ${move}`);
  const busy = dataOperationRefusal(snapshot, units);
  if (busy !== null) refuse(busy);
  const isPresent = (id: string): boolean => snapshot.machines.has(id);
  const sticky = units.filter((unit) => currentFactsOf(snapshot, unit).isSticky);
  const pinned = [snapshot.pins.get(name)?.machine ?? ''].find(isPresent);
  const machine = chooseMachine(snapshot, explainer, { units, sticky }, wish ?? pinned);
  const shared = sharedDirectoryRefusal(snapshot, { units, from: '', to: machine }, directories);
  if (shared !== null) refuse(shared);
  const from = [...snapshot.machines.values()].find(({ id }) =>
    units.some((unit) => snapshot.assignments.get(unit)?.has(id)),
  );
  const inState = (state: string): string[] =>
    units.filter((unit) => snapshot.units.get(unit)?.desiredState === state);
  return {
    machine,
    from: from === undefined ? null : { id: from.id, hostname: from.hostname },
    units,
    launched: inState('launched'),
    loaded: inState('loaded'),
    sticky,
    directories,
    omitted: dataOutside(snapshot, units, directories),
    finishedJobs: finishedJobsBeside(snapshot, name),
    images: units.flatMap((unit) => diskImageOf(currentFileOf(snapshot, unit), unit) ?? []),
    restoreCommand: policy.restoreCommand,
  };
}

function finishedJobsBeside(snapshot: ClusterSnapshot, unit: string) {
  const own = snapshot.units.get(unit)?.project?.name;
  return [...snapshot.units.values()]
    .filter(({ name, project }) => project?.name === own && snapshot.runs.has(name))
    .filter(({ name }) => currentFactsOf(snapshot, name).isOnce)
    .map((job) => ({ unit: job.name, at: unitAppliedAt(snapshot, job) }));
}

/** Asks the scheduler where it would put the units if they were new, or pinned to `machine`. */
function chooseMachine(
  snapshot: ClusterSnapshot,
  explainer: PlacementExplainer,
  { units, sticky }: Pick<DataRestorePlanBody, 'units' | 'sticky'>,
  machine: string | undefined,
): string {
  const others = <T>(records: ReadonlyMap<string, T>): Map<string, T> =>
    new Map([...records].filter(([unit]) => !units.includes(unit)));
  const unplaced = {
    ...snapshot,
    assignments: others(snapshot.assignments),
    placements: others(snapshot.placements),
    states: others(snapshot.states),
    // The notes of machines would stand in for the missing pins.
    machines: new Map([...snapshot.machines].map(([id, m]) => [id, { ...m, notes: undefined }])),
  };
  const stored = units.flatMap((unit) => snapshot.units.get(unit) ?? []);
  const preview = explainer.preview(unplaced, {
    units: stored.map((unit) => ({ ...unit, desiredState: 'loaded' })),
    files: new Map(),
    destroyed: [],
    pins: new Map(sticky.map((unit) => [unit, machine === undefined ? null : { machine }])),
  });
  const places = preview.units.map((each) => ({ unit: each.unit, ...plannedPlacementOf(each) }));
  const refused = places.filter(({ machines = [] }) => machines.length === 0);
  const first = refused.find(({ unit }) => sticky.includes(unit)) ?? refused[0];
  if (first !== undefined) refuse(`${first.unit} would have no machine: ${first.reason}`);
  return places[0]?.machines?.[0] ?? '';
}

function refuse(reason: string): never {
  throw new RequestError('not-now', `the data cannot be restored: ${reason}`);
}
