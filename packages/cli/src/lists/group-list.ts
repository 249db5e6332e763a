import type { Context } from '../connection/context.ts';
import { machineLabeler } from '../output/machine-label.ts';
import { selectUnits } from '../units/select-units.ts';
import { parseStateFilter } from './list-filters.ts';
import { chooseColumns } from './list.ts';
import {
  emptyUnitGroup,
  groupUnitsByTemplate,
  templateOrUnitName,
  unitGroupColumns,
} from './unit-groups.ts';
import type { UnitGroup } from './unit-groups.ts';
import { fetchMachinesAndUnits } from './unit-list.ts';
import type { UnitListOptions, UnitListSpec } from './unit-list.ts';
import { unitRows } from './unit-rows.ts';

export const unitGroupColumnNames = Object.keys(unitGroupColumns(() => '', false).cells);

/**
 * Lists each template with its instances in one row, and each other unit in a row of its own.
 * Filters select the rows that have a matching unit. The counts of a row always include all its
 * units.
 * @throws {UsageError}
 */
export function unitGroupListSpec(
  { programName }: Context,
  args: readonly string[],
  options: UnitListOptions,
): UnitListSpec<UnitGroup> {
  const defaultColumns = unitGroupColumns(() => '', false);
  const showsMachines = chooseColumns(defaultColumns, options, programName).includes('places');
  const wantedStates = parseStateFilter(options);
  return {
    others: (client) => fetchMachinesAndUnits(client, options, showsMachines, true),
    select: (states, { machines, chosenIds, units }) => {
      const rows = unitRows(
        { ...states, units },
        { args: [], machines: chosenIds, states: wantedStates },
      );
      const chosen = chosenGroups(
        args,
        rows.map(({ unit }) => unit),
      );
      const items = [...groupUnitsByTemplate(units ?? [], states).values()].filter(({ group }) =>
        chosen.has(group),
      );
      const machineOf = machineLabeler(machines, options.full === true);
      const showsFailures = options.watch === true || items.some(({ failure }) => failure !== null);
      return { columns: unitGroupColumns(machineOf, showsFailures), items };
    },
    keyOf: ({ group }) => group,
    goneOf: ({ group }) => emptyUnitGroup(group),
  };
}

/** Returns the template groups that the arguments select, by template name or instance name. */
function chosenGroups(args: readonly string[], units: readonly string[]): ReadonlySet<string> {
  const names = new Set(units.flatMap((unit) => [unit, templateOrUnitName(unit)]));
  if (args.length === 0) return names;
  const named = selectUnits(
    args,
    [...names].map((name) => ({ name })),
  ).units;
  return new Set(named.map(({ name }) => templateOrUnitName(name)));
}
