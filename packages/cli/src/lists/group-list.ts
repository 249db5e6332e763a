import type { Context } from '../connection/context.ts';
import { machineLabels } from '../output/machine-label.ts';
import { selectUnits } from '../units/select-units.ts';
import { statesOf } from './list-filters.ts';
import { chooseColumns } from './list.ts';
import { emptyGroup, groupColumns, groupNameOf, groupsOf } from './unit-groups.ts';
import type { UnitGroup } from './unit-groups.ts';
import { fetchOtherBodies } from './unit-list.ts';
import type { ListOfStates, UnitListOptions } from './unit-list.ts';
import { unitRows } from './unit-rows.ts';

export const groupFields = Object.keys(groupColumns(() => '', false).cells);

/**
 * Lists each template with its instances in one row, and each other unit in a row of its own.
 * Filters select the rows that have a matching unit. The counts of a row always include all its
 * units.
 * @throws {UsageError}
 */
export function groupList(
  { programName }: Context,
  args: readonly string[],
  options: UnitListOptions,
): ListOfStates<UnitGroup> {
  const defaultColumns = groupColumns(() => '', false);
  const showsMachines = chooseColumns(defaultColumns, options, programName).includes('places');
  const wantedStates = statesOf(options);
  return {
    others: (client) => fetchOtherBodies(client, options, showsMachines, true),
    select: (states, { machines, chosenIds, units }) => {
      const rows = unitRows(
        { ...states, units },
        { args: [], machines: chosenIds, states: wantedStates },
      );
      const chosen = chosenGroups(
        args,
        rows.map(({ unit }) => unit),
      );
      const items = [...groupsOf(units ?? [], states).values()].filter(({ group }) =>
        chosen.has(group),
      );
      const machineOf = machineLabels(machines, options.full === true);
      const showsFailures = options.watch === true || items.some(({ failure }) => failure !== null);
      return { columns: groupColumns(machineOf, showsFailures), items };
    },
    keyOf: ({ group }) => group,
    goneOf: ({ group }) => emptyGroup(group),
  };
}

/** Returns the template groups that the arguments select, by template name or instance name. */
function chosenGroups(args: readonly string[], units: readonly string[]): ReadonlySet<string> {
  const names = new Set(units.flatMap((unit) => [unit, groupNameOf(unit)]));
  if (args.length === 0) return names;
  const named = selectUnits(
    args,
    [...names].map((name) => ({ name })),
  ).units;
  return new Set(named.map(({ name }) => groupNameOf(name)));
}
