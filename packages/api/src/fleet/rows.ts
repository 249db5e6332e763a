import { unitFactsOf, tryParseUnitFile } from '@muster/core';
import type {
  ClusterSnapshot,
  DesiredState,
  Machine,
  Metadata,
  Unit,
  StoredUnitDetail,
  UnitOption,
  UnitState,
} from '@muster/core';
import { mergedMetadata } from '@muster/protocol/schemas/metadata';
import {
  currentHolderAssignments,
  isStateUpToDate,
  unitWithCopiesIn,
  unitWithCopiesOfDetail,
} from '../render/current-state.ts';
import type { UnitWithCopies } from '../render/current-state.ts';
import { fleetCurrentState } from './current-state.ts';
import type { FleetRowKey } from './page-token.ts';

/**
 * One item of a listing, not yet rendered. Rows outlive their snapshot, so they hold its immutable
 * records and not its maps, which change.
 */
export type FleetListRow = FleetUnitRow | FleetStateRow | FleetMachineRow;

export interface FleetUnitRow {
  readonly type: 'unit';
  readonly unit: Unit;
  /** The normalised unit file, or null if it is missing in etcd. */
  readonly file: string | null;
  readonly isGlobal: boolean;
  readonly currentState: DesiredState;
  /** The machine that is to run the unit. Null if there is none, or the unit is global. */
  readonly machine: string | null;
}

export interface FleetStateRow {
  readonly type: 'state';
  readonly state: UnitState;
}

export interface FleetMachineRow {
  readonly type: 'machine';
  readonly machine: Machine;
  readonly metadata: Metadata;
}

/** Selects states by exact unit name and machine id. Null matches all. */
interface StateFilter {
  readonly unit: string | null;
  readonly machine: string | null;
}

const none: ReadonlyMap<string, never> = new Map<string, never>();

/** All units, sorted by name. */
export function fleetUnitRows(snapshot: ClusterSnapshot): FleetUnitRow[] {
  const rows = [...snapshot.units.values()].map((unit) =>
    unitRow(unitWithCopiesIn(snapshot, unit), snapshot.files.get(unit.hash) ?? null),
  );
  return inOrder(rows);
}

/** The states of units on machines, sorted by unit and machine. */
export function fleetStateRows(snapshot: ClusterSnapshot, filter: StateFilter): FleetStateRow[] {
  const rows: FleetStateRow[] = [];
  const { states } = snapshot;
  const units = filter.unit === null ? states.values() : [states.get(filter.unit) ?? none];
  for (const byMachine of units) {
    for (const state of byMachine.values()) {
      if (filter.machine !== null && state.machine !== filter.machine) continue;
      rows.push({ type: 'state', state });
    }
  }
  return inOrder(rows);
}

/** All present machines, sorted by id. This includes machines that are away: their units run on. */
export function fleetMachineRows(snapshot: ClusterSnapshot): FleetMachineRow[] {
  const rows = [...snapshot.machines.values()].map((machine): FleetMachineRow => {
    const metadata = mergedMetadata(machine, snapshot.settings.get(machine.id));
    return { type: 'machine', machine, metadata };
  });
  return inOrder(rows);
}

export function fleetUnitRowOf(detail: StoredUnitDetail): FleetUnitRow {
  return unitRow(unitWithCopiesOfDetail(detail), detail.file);
}

/**
 * Returns the state that fleet's API shows for a unit, or null. It comes from the machine that has
 * the unit, or else from the first machine by id.
 */
export function fleetStateRowOf(detail: StoredUnitDetail): FleetStateRow | null {
  const records = unitWithCopiesOfDetail(detail);
  const current = currentHolderAssignments(records)
    .filter((each) => isStateUpToDate(records.states.get(each.machine), each))
    .map(({ machine }) => machine)
    .sort()[0];
  const machine = current ?? [...records.states.keys()].sort()[0];
  const state = machine === undefined ? undefined : records.states.get(machine);
  return state === undefined ? null : { type: 'state', state };
}

export function rowKeyOf(row: FleetListRow): FleetRowKey {
  switch (row.type) {
    case 'unit':
      return { name: row.unit.name, machine: '' };
    case 'state':
      return { name: row.state.unit, machine: row.state.machine };
    case 'machine':
      return { name: row.machine.id, machine: '' };
  }
}

/** Compares by code unit, so that the order does not depend on the locale. */
export function compareRowKeys(a: FleetRowKey, b: FleetRowKey): number {
  if (a.name !== b.name) return a.name < b.name ? -1 : 1;
  if (a.machine !== b.machine) return a.machine < b.machine ? -1 : 1;
  return 0;
}

export function renderFleetRow(row: FleetListRow): FleetUnit | FleetUnitState | FleetMachine {
  switch (row.type) {
    case 'unit':
      return renderFleetUnit(row);
    case 'state':
      return renderFleetState(row);
    case 'machine':
      return renderMachine(row);
  }
}

/**
 * Renders a unit for a list. In a response for this unit alone, `currentState` is omitted for a
 * global unit, because it has one on each machine.
 */
export function renderFleetUnit({ unit, file, currentState, machine }: FleetUnitRow): FleetUnit {
  const options = tryParseUnitFile(file)?.options ?? [];
  return {
    currentState,
    desiredState: unit.desiredState,
    ...(machine === null ? {} : { machineID: machine }),
    name: unit.name,
    ...(options.length === 0 ? {} : { options }),
  };
}

export function renderFleetState({ state }: FleetStateRow): FleetUnitState {
  const { hash, machine, unit, activeState, loadState, subState } = state;
  return {
    ...(hash.length < 7 ? {} : { hash }),
    machineID: machine,
    name: unit,
    systemdActiveState: activeState,
    systemdLoadState: loadState,
    systemdSubState: subState,
  };
}

function renderMachine({ machine, metadata }: FleetMachineRow): FleetMachine {
  return {
    id: machine.id,
    ...(Object.keys(metadata).length === 0 ? {} : { metadata }),
    ...(machine.address === null ? {} : { primaryIP: machine.address }),
  };
}

/** In fleet's API a global unit has no machine and is always `inactive`. */
function unitRow(records: UnitWithCopies, file: string | null): FleetUnitRow {
  const { unit } = records;
  const isGlobal = unitFactsOf(unit.name, file).isGlobal;
  const machines = isGlobal ? [] : currentHolderAssignments(records).map(({ machine }) => machine);
  return {
    type: 'unit',
    unit,
    file,
    isGlobal,
    currentState: isGlobal ? 'inactive' : fleetCurrentState(records),
    machine: machines.sort()[0] ?? null,
  };
}

function inOrder<T extends FleetListRow>(rows: T[]): T[] {
  return rows.sort((a, b) => compareRowKeys(rowKeyOf(a), rowKeyOf(b)));
}

/** The JSON bodies of fleet's API. Empty fields are omitted. */

interface FleetUnit {
  readonly currentState?: DesiredState;
  readonly desiredState: DesiredState;
  readonly machineID?: string;
  readonly name: string;
  readonly options?: readonly UnitOption[];
}

interface FleetUnitState {
  /** SHA-1 in hex. fleetctl shortens it to 7 digits and crashes if there are fewer. */
  readonly hash?: string;
  readonly machineID: string;
  readonly name: string;
  readonly systemdActiveState: string;
  readonly systemdLoadState: string;
  readonly systemdSubState: string;
}

interface FleetMachine {
  readonly id: string;
  readonly metadata?: Metadata;
  readonly primaryIP?: string;
}
