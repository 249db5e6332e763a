import { factsOf, tryParseUnitFile } from '@muster/core';
import type {
  ClusterSnapshot,
  DesiredState,
  Machine,
  Metadata,
  Unit,
  UnitDetail,
  UnitOption,
  UnitState,
} from '@muster/core';
import { mergedMetadata } from '@muster/protocol/schemas/metadata';
import {
  currentHolders,
  isStateForAssignment,
  recordsInSnapshot,
  recordsOfDetail,
} from '../render/current-state.ts';
import type { UnitRecords } from '../render/current-state.ts';
import { fleetCurrentState } from './current-state.ts';
import type { RowKey } from './page-token.ts';

/**
 * One item of a listing, not yet rendered. Rows outlive their snapshot, so they hold its immutable
 * records and not its maps, which change.
 */
export type ListingRow = UnitRow | StateRow | MachineRow;

export interface UnitRow {
  readonly type: 'unit';
  readonly unit: Unit;
  /** The normalised unit file, or null if it is missing in etcd. */
  readonly file: string | null;
  readonly isGlobal: boolean;
  readonly currentState: DesiredState;
  /** The machine that is to run the unit. Null if there is none, or the unit is global. */
  readonly machine: string | null;
}

export interface StateRow {
  readonly type: 'state';
  readonly state: UnitState;
}

export interface MachineRow {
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
export function unitRows(snapshot: ClusterSnapshot): UnitRow[] {
  const rows = [...snapshot.units.values()].map((unit) =>
    unitRow(recordsInSnapshot(snapshot, unit), snapshot.files.get(unit.hash) ?? null),
  );
  return inOrder(rows);
}

/** The states of units on machines, sorted by unit and machine. */
export function stateRows(snapshot: ClusterSnapshot, filter: StateFilter): StateRow[] {
  const rows: StateRow[] = [];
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
export function machineRows(snapshot: ClusterSnapshot): MachineRow[] {
  const rows = [...snapshot.machines.values()].map((machine): MachineRow => {
    const metadata = mergedMetadata(machine, snapshot.settings.get(machine.id));
    return { type: 'machine', machine, metadata };
  });
  return inOrder(rows);
}

export function unitRowOf(detail: UnitDetail): UnitRow {
  return unitRow(recordsOfDetail(detail), detail.file);
}

/**
 * Returns the state that fleet's API shows for a unit, or null. It comes from the machine that has
 * the unit, or else from the first machine by id.
 */
export function stateRowOf(detail: UnitDetail): StateRow | null {
  const records = recordsOfDetail(detail);
  const current = currentHolders(records)
    .filter((each) => isStateForAssignment(records.states.get(each.machine), each))
    .map(({ machine }) => machine)
    .sort()[0];
  const machine = current ?? [...records.states.keys()].sort()[0];
  const state = machine === undefined ? undefined : records.states.get(machine);
  return state === undefined ? null : { type: 'state', state };
}

export function rowKeyOf(row: ListingRow): RowKey {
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
export function compareRowKeys(a: RowKey, b: RowKey): number {
  if (a.name !== b.name) return a.name < b.name ? -1 : 1;
  if (a.machine !== b.machine) return a.machine < b.machine ? -1 : 1;
  return 0;
}

export function renderFleetRow(row: ListingRow): FleetUnit | FleetUnitState | FleetMachine {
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
export function renderFleetUnit({ unit, file, currentState, machine }: UnitRow): FleetUnit {
  const options = tryParseUnitFile(file)?.options ?? [];
  return {
    currentState,
    desiredState: unit.desiredState,
    ...(machine === null ? {} : { machineID: machine }),
    name: unit.name,
    ...(options.length === 0 ? {} : { options }),
  };
}

export function renderFleetState({ state }: StateRow): FleetUnitState {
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

function renderMachine({ machine, metadata }: MachineRow): FleetMachine {
  return {
    id: machine.id,
    ...(Object.keys(metadata).length === 0 ? {} : { metadata }),
    ...(machine.address === null ? {} : { primaryIP: machine.address }),
  };
}

/** In fleet's API a global unit has no machine and is always `inactive`. */
function unitRow(records: UnitRecords, file: string | null): UnitRow {
  const { unit } = records;
  const isGlobal = factsOf(unit.name, file).isGlobal;
  const machines = isGlobal ? [] : currentHolders(records).map(({ machine }) => machine);
  return {
    type: 'unit',
    unit,
    file,
    isGlobal,
    currentState: isGlobal ? 'inactive' : fleetCurrentState(records),
    machine: machines.sort()[0] ?? null,
  };
}

function inOrder<T extends ListingRow>(rows: T[]): T[] {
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

export interface FleetErrorBody {
  readonly error: { readonly code: number; readonly message: string };
}
