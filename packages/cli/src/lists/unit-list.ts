import type { ApiClient } from '@muster/client';
import type { StatesBody, UnitBody } from '@muster/protocol';
import type { Context } from '../connection/context.ts';
import { machineLabeler } from '../output/machine-label.ts';
import { fetchMachinesForList, parseStateFilter } from './list-filters.ts';
import type { FilterOptions, MachinesForList } from './list-filters.ts';
import { chooseColumns } from './list.ts';
import type { Columns, ListOptions } from './list.ts';
import { emptyUnitRow, failureColumnText, unitColumns, unitRows } from './unit-rows.ts';
import type { UnitRow } from './unit-rows.ts';
import type { WatchPlan } from './watch-list.ts';

export interface UnitListOptions extends ListOptions, FilterOptions {
  readonly all?: boolean;
  readonly watch?: boolean;
}

/** The machines and units that a unit list needs in addition to the unit states. */
interface MachinesAndUnits extends MachinesForList {
  /** Null if the list does not need the units. */
  readonly units: readonly UnitBody[] | null;
}

/** Fetches the machines and units that a unit list needs in addition to the unit states. */
export async function fetchMachinesAndUnits(
  client: ApiClient,
  options: FilterOptions,
  showsMachines: boolean,
  needsUnits: boolean,
): Promise<MachinesAndUnits> {
  const [machines, units] = await Promise.all([
    fetchMachinesForList(client, showsMachines, options),
    needsUnits ? client.units() : null,
  ]);
  return { ...machines, units };
}

/** Defines how `list-units` fetches, filters and identifies its rows for one command line. */
export interface UnitListSpec<T> extends Pick<WatchPlan<T>, 'keyOf' | 'goneOf'> {
  readonly others: (client: ApiClient) => Promise<MachinesAndUnits>;
  readonly select: (
    states: StatesBody,
    others: MachinesAndUnits,
  ) => { readonly columns: Columns<T>; readonly items: readonly T[] };
}

export const unitColumnNames = Object.keys(unitColumns(() => '', {}).cells);

/**
 * Lists units with one row for each machine that has the unit.
 * @param args - unit names and patterns; empty for all units
 * @throws {UsageError}
 */
export function unitListSpec(
  { programName }: Context,
  args: readonly string[],
  options: UnitListOptions,
): UnitListSpec<UnitRow> {
  const defaultColumns = unitColumns(() => '', options);
  const showsMachines = chooseColumns(defaultColumns, options, programName).includes('machine');
  const wantedStates = parseStateFilter(options);
  // Scripts expect a machine in each row, so data formats include pending units only on request.
  const isForPeople = options.output === 'table' || options.output === 'wide';
  const isAskedFor = options.all === true || wantedStates?.has('pending') === true;
  const showsPending = programName !== 'fleetctl' && (isForPeople || isAskedFor);
  return {
    others: (client) => fetchMachinesAndUnits(client, options, showsMachines, options.all === true),
    select: ({ states, pending }, { machines, chosenIds, units }) => {
      const items = unitRows(
        { states, units, pending: showsPending ? pending : [] },
        { args, machines: chosenIds, states: wantedStates },
      );
      const machineOf = machineLabeler(machines, options.full === true);
      // --watch prints the header only once, so it always includes the `failure` column.
      const hasFailures =
        options.watch === true || items.some((row) => failureColumnText(row) !== null);
      const showsFailures = hasFailures && programName !== 'fleetctl';
      return { columns: unitColumns(machineOf, options, showsFailures), items };
    },
    keyOf: ({ unit, machine }) => `${unit} ${machine}`,
    goneOf: ({ unit, machine }) => ({ ...emptyUnitRow(unit, machine), subState: 'gone' }),
  };
}
