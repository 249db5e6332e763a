import {
  currentHolderAssignments,
  isStateUpToDate,
  unitWithCopiesIn,
  unitWithCopiesOfDetail,
} from '@muster/control/render/current-state';
import type { UnitWithCopies } from '@muster/control/render/current-state';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { StoredUnitDetail } from '@muster/core/interfaces/unit-registry';
import type { UnitState } from '@muster/core/model/unit-state';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import { mergedMetadata } from '@muster/protocol/schemas/metadata';
import { fleetCurrentState } from './current-state.ts';
import type { FleetRowKey } from './page-token.ts';

/**
 * One item of a listing, not yet rendered. Rows outlive their snapshot, so they hold its immutable
 * records and not its maps, which change.
 */
export interface FleetListRow {
  readonly key: FleetRowKey;
  readonly render: () => object;
}

/** Selects states by exact unit name and machine id. Null matches all. */
interface StateFilter {
  readonly unit: string | null;
  readonly machine: string | null;
}

/** All units, sorted by name. */
export function fleetUnitRows(snapshot: ClusterSnapshot): FleetListRow[] {
  const rows = [...snapshot.units.values()].map((unit) =>
    fleetUnitRow(unitWithCopiesIn(snapshot, unit), snapshot.files.get(unit.hash) ?? null),
  );
  return inOrder(rows);
}

/** The states of units on machines, sorted by unit and machine. */
export function fleetStateRows(snapshot: ClusterSnapshot, filter: StateFilter): FleetListRow[] {
  const { states } = snapshot;
  const units = filter.unit === null ? [...states.values()] : [states.get(filter.unit)];
  const rows = units
    .flatMap((byMachine) => [...(byMachine?.values() ?? [])])
    .filter(({ machine }) => filter.machine === null || machine === filter.machine)
    .map((state) => ({
      key: { name: state.unit, machine: state.machine },
      render: () => renderState(state),
    }));
  return inOrder(rows);
}

/** All present machines, sorted by id. This includes machines that are away: their units run on. */
export function fleetMachineRows(snapshot: ClusterSnapshot): FleetListRow[] {
  const rows = [...snapshot.machines.values()].map((machine) => {
    const metadata = mergedMetadata(machine, snapshot.settings.get(machine.id));
    const render = () => ({
      id: machine.id,
      ...(Object.keys(metadata).length === 0 ? {} : { metadata }),
      ...(machine.address === null ? {} : { primaryIP: machine.address }),
    });
    return { key: { name: machine.id, machine: '' }, render };
  });
  return inOrder(rows);
}

/**
 * Returns the state that fleet's API shows for a unit, or null. It comes from the machine that has
 * the unit, or else from the first machine by id.
 */
export function renderFleetStateOf(detail: StoredUnitDetail): object | null {
  const records = unitWithCopiesOfDetail(detail);
  const current = currentHolderAssignments(records)
    .filter((each) => isStateUpToDate(records.states.get(each.machine), each))
    .map(({ machine }) => machine)
    .sort()[0];
  const machine = current ?? [...records.states.keys()].sort()[0];
  const state = machine === undefined ? undefined : records.states.get(machine);
  return state === undefined ? null : renderState(state);
}

/** Compares by code unit, so that the order does not depend on the locale. */
export function compareRowKeys(a: FleetRowKey, b: FleetRowKey): number {
  if (a.name !== b.name) return a.name < b.name ? -1 : 1;
  if (a.machine !== b.machine) return a.machine < b.machine ? -1 : 1;
  return 0;
}

function renderState(state: UnitState): object {
  const { hash, machine, unit, activeState, loadState, subState } = state;
  return {
    // fleetctl shortens the hash to 7 digits, and crashes if there are fewer.
    ...(hash.length < 7 ? {} : { hash }),
    machineID: machine,
    name: unit,
    systemdActiveState: activeState,
    systemdLoadState: loadState,
    systemdSubState: subState,
  };
}

/** A global unit has no machine and is always `inactive`. Empty fields are omitted. */
export function fleetUnitRow(records: UnitWithCopies, file: string | null) {
  const { unit } = records;
  const isGlobal = unitFactsOf(unit.name, file).isGlobal;
  const machines = isGlobal ? [] : currentHolderAssignments(records).map(({ machine }) => machine);
  const [machineID] = machines.sort();
  const currentState = isGlobal ? 'inactive' : fleetCurrentState(records);
  const render = () => {
    const options = tryParseUnitFile(file)?.options ?? [];
    return {
      currentState,
      desiredState: unit.desiredState,
      ...(machineID === undefined ? {} : { machineID }),
      name: unit.name,
      ...(options.length === 0 ? {} : { options }),
    };
  };
  return { key: { name: unit.name, machine: '' }, render, isGlobal };
}

function inOrder(rows: FleetListRow[]): FleetListRow[] {
  return rows.sort((a, b) => compareRowKeys(a.key, b.key));
}
