import type { ApiClient } from '@muster/client/client';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { UnitStatesBody, UnitBody } from '@muster/protocol/bodies';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { machineLabeler } from '@muster/cli-base/output/machine-label';
import { filterByUnit } from '../units/select-units.ts';
import { fetchMachinesForList, parseStateFilter } from './list-filters.ts';
import type { FilterOptions, MachinesForList } from './list-filters.ts';
import { chooseColumns } from './list.ts';
import type { Columns, ListOptions } from './list.ts';
import { groupUnitsByTemplate, templateSummary, templateSummaryColumns } from './unit-groups.ts';
import type { TemplateSummary } from './unit-groups.ts';
import { emptyUnitRow, failureColumnText, unitColumns, unitRows } from './unit-rows.ts';
import type { UnitRow } from './unit-rows.ts';
import type { ListWatchSpec } from './watch-list.ts';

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
async function fetchMachinesAndUnits(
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
export interface UnitListSpec<T> extends Pick<ListWatchSpec<T>, 'keyOf' | 'goneOf'> {
  readonly others: (client: ApiClient) => Promise<MachinesAndUnits>;
  /** @param args - unit names and patterns; empty for all units */
  readonly select: (
    states: UnitStatesBody,
    others: MachinesAndUnits,
    args: readonly string[],
  ) => { readonly columns: Columns<T>; readonly items: readonly T[] };
}

export const unitColumnNames = Object.keys(unitColumns(() => '', {}).cells);

/**
 * Lists units with one row for each machine that has the unit.
 * @throws {UsageError}
 */
export function unitListSpec(
  { programName }: CommandContext,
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
    select: ({ states, pending }, { machines, chosenIds, units }, args) => {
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

export const templateColumnNames = Object.keys(templateSummaryColumns(() => '', false).cells);

/**
 * Lists each template with its instances in one row, and each other unit in a row of its own.
 * Filters select the rows that have a matching unit. The counts of a row always include all its
 * units.
 * @throws {UsageError}
 */
export function templateListSpec(
  { programName }: CommandContext,
  options: UnitListOptions,
): UnitListSpec<TemplateSummary> {
  const defaultColumns = templateSummaryColumns(() => '', false);
  const showsMachines = chooseColumns(defaultColumns, options, programName).includes('places');
  const wantedStates = parseStateFilter(options);
  return {
    others: (client) => fetchMachinesAndUnits(client, options, showsMachines, true),
    select: (states, { machines, chosenIds, units }, args) => {
      const filter = { args: [], machines: chosenIds, states: wantedStates };
      const matching = unitRows({ ...states, units }, filter).map(({ unit }) => unit);
      const chosen = chosenGroups(args, matching);
      const items = [...groupUnitsByTemplate(units ?? [], states).values()].filter(({ group }) =>
        chosen.has(group),
      );
      const machineOf = machineLabeler(machines, options.full === true);
      const showsFailures = options.watch === true || items.some(({ failure }) => failure !== null);
      return { columns: templateSummaryColumns(machineOf, showsFailures), items };
    },
    keyOf: ({ group }) => group,
    goneOf: ({ group }) => templateSummary(group),
  };
}

/** Returns the template groups that the arguments select, by template name or instance name. */
function chosenGroups(args: readonly string[], units: readonly string[]): ReadonlySet<string> {
  const names = new Set(units.flatMap((unit) => [unit, templateOrName(unit)]));
  if (args.length === 0) return names;
  return new Set(filterByUnit(args, [...names], (name) => name).map(templateOrName));
}
