import { undosPendingInHold } from '@muster/core/acceptance/pending-undos';
import { wasStoppedDuringHold, previewRestoreAcceptance } from '@muster/core/acceptance/preview';
import type { KeptUnitRelocation } from '@muster/core/acceptance/preview';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementChange, UnitAddressesWrite } from '@muster/core/interfaces/leadership';
import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import type { DueUnitWrite } from '@muster/core/projects/pending-writes';
import { isDown } from '@muster/core/status/activity';
import { newerPinNotes } from '@muster/core/status/noted-records';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { isLoadedOrLaunched } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import {
  assignmentFor,
  placementOf,
  sameAssignment,
  withBundleMark,
} from '../placement/assignment-writes.ts';
import { nextMachineHistory, placementMachines } from '../placement/left-machines.ts';

/**
 * Returns the changes that reconcile the restored records with what the machines run. Once they
 * are written, it returns none. Pure.
 *
 * It adds no assignment, and only removes those on machines that do not run the unit. The first
 * plan after the hold then places the unit where its copy is. So a machine that claims a unit gets
 * it, and with it its credentials, only if all constraints allow that.
 */
export function planRestoreAcceptance(model: Model): PlacementChange[] {
  const { snapshot, kept } = model;
  const undos = undosPendingInHold(snapshot).changed;
  const relocations = new Map(
    previewRestoreAcceptance(snapshot).relocations.map((r) => [r.unit, r]),
  );
  const names = new Set([...snapshot.assignments.keys(), ...kept, ...relocations.keys()]);
  return [...names].sort().flatMap((unit) => {
    const stored = [...(snapshot.assignments.get(unit)?.values() ?? [])];
    const relocation = relocations.get(unit);
    const isWanted = isLoadedOrLaunched(model, unit);
    const isGone = ({ machine }: Assignment): boolean =>
      relocation?.from.includes(machine) === true || (!isWanted && snapshot.machines.has(machine));
    const staying = stored.filter((each) => !isGone(each));
    const assign = staying.flatMap((each) => caughtUp(model, each, undos.get(unit)) ?? []);
    const pin = pinOf(snapshot, relocation);
    const isSame = staying.length === stored.length && assign.length === 0 && !('pin' in pin);
    // Skip a unit with an unreadable record: without its revision, etcd would refuse forever.
    if (isSame || snapshot.corrupt.some(({ key }) => key.endsWith(`/${unit}`))) return [];
    const machines = placementMachines(staying);
    const left = snapshot.units.has(unit)
      ? nextMachineHistory(snapshot.placements.get(unit), machines)
      : undefined;
    const reason =
      relocation === undefined
        ? 'the backup has it on no machine'
        : `it was last launched on ${relocation.machine}`;
    return {
      unit,
      unitRevision: snapshot.units.get(unit)?.modRevision ?? 0,
      placementRevision: snapshot.placements.get(unit)?.modRevision ?? 0,
      assign,
      withdraw: stored.filter(isGone).map(({ machine }) => ({ machine, reason })),
      placement: placementOf(unit, { machines, failures: null }, left),
      ...pin,
    };
  });
}

/**
 * Removes the backup's addresses if no machine with units has returned. The cluster is on new
 * machines then, and clients must not send their passwords to whoever has the old addresses now.
 */
export function planLostAddresses({ snapshot, assigned, kept }: Model): UnitAddressesWrite[] {
  const { machines, addresses } = snapshot;
  const hasUnits = (id: string): boolean => (assigned.get(id)?.size ?? 0) > 0;
  if (kept.size > 0 || machines.keys().some(hasUnits)) return [];
  return [...addresses].flatMap(([unit, byMachine]) => {
    const remove = [...byMachine.keys()].filter((id) => !machines.has(id));
    return remove.length === 0 ? [] : { unit, put: [], remove };
  });
}

function pinOf(
  snapshot: ClusterSnapshot,
  relocation: KeptUnitRelocation | undefined,
): Pick<PlacementChange, 'pin' | 'pinRevision'> {
  if (relocation?.setsPin !== true) return {};
  const { unit, machine } = relocation;
  const { pins, machines } = snapshot;
  const hostname = machines.get(machine)?.hostname ?? newerPinNotes(snapshot).get(unit)?.hostname;
  return {
    pinRevision: pins.get(unit)?.modRevision ?? 0,
    pin: { machine, ...(hostname === undefined ? {} : { hostname }) },
  };
}

/**
 * Updates an assignment now as the first plan after the hold would. The agent then keeps a copy
 * that differs, and does not mistake a changed counter for a restart request. A copy that runs the
 * latest file of a rolling update may have had its turn since the backup, so it gets that too.
 */
function caughtUp(
  model: Model,
  stored: Assignment,
  undo: DueUnitWrite | undefined,
): PlacementChange['assign'][number] | null {
  const { snapshot, specs } = model;
  const unit = snapshot.units.get(stored.unit);
  const state = snapshot.states.get(stored.unit)?.get(stored.machine);
  if (unit === undefined || !isHolder(stored)) return null;
  const isBack = snapshot.machines.has(stored.machine);
  const running = !isBack || state === undefined || isDown(state) ? null : state.hash;
  if (undo !== undefined && running !== unit.hash && !wasStoppedDuringHold(snapshot, unit.name))
    return running === stored.hash ? null : undone(snapshot, stored, undo);
  if (!isBack) return null;
  // A user stopped the unit during the hold. The counter for that is raised after the hold.
  if (wasStoppedDuringHold(snapshot, unit.name)) return stopped(stored);
  if (unit.rolling !== undefined && state?.hash !== unit.hash) return null;
  const { isOnce } = unitFactsIn(snapshot, unit.name, unit.hash);
  if (isOnce || stored.run !== undefined || !specs.has(unit.name)) return null;
  const turn = { place: stored, stored, hasTurn: true, hasCredentialTurn: true };
  const next = assignmentFor(model, unit, turn);
  if (next.hash !== unit.hash || sameAssignment(stored, next)) return null;
  return withBundleMark(snapshot, next);
}

/**
 * Applies an undo that was requested during the hold to a copy that does not run the reverted file.
 * The assignment gets the file that the undo returns to. Otherwise the copy would start with the
 * reverted file, here or after a failover. The first plan after the hold launches the copy.
 */
function undone(
  snapshot: ClusterSnapshot,
  stored: Assignment,
  { hash, desiredState }: DueUnitWrite,
): PlacementChange['assign'][number] | null {
  if (stored.hash === hash) return desiredState === 'launched' ? null : stopped(stored);
  const { modRevision: _, createRevision: __, hasTrees: ___, ...rest } = stored;
  return withBundleMark(snapshot, { ...rest, hash, desiredState: 'loaded' });
}

function stopped(stored: Assignment): PlacementChange['assign'][number] | null {
  const { modRevision: _, createRevision: __, ...rest } = stored;
  return stored.desiredState === 'loaded' ? null : { ...rest, desiredState: 'loaded' };
}
