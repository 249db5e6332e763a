import type { Command } from 'commander';
import { desiredStates } from '@muster/core/model/unit';
import { expandSpecifiers, parseUnitName } from '@muster/core/unit-file/unit-name';
import type { UnitBody } from '@muster/protocol/bodies';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import {
  fetchMachinesForList,
  parseStateFilter,
  withUnitFilters,
} from '../../lists/list-filters.ts';
import type { FilterOptions } from '../../lists/list-filters.ts';
import { chooseColumns, printList, withListOptions } from '../../lists/list.ts';
import type { Columns, ListOptions } from '../../lists/list.ts';
import { machineLabeler } from '@muster/cli-base/output/machine-label';
import { expandBareNames } from '../../units/group-names.ts';
import { filterByUnit } from '../../units/select-units.ts';

export function defineListUnitFilesVerb(verb: Command, context: CommandContext): void {
  const command = withListOptions(verb, fields);
  withUnitFilters(command, 'desired or current state')
    .description('list all stored units with their desired state')
    .argument('[unit...]', 'only these projects, templates, or names or patterns of units')
    .action(async (args: string[], options: ListOptions & FilterOptions) => {
      const isFleetctl = context.programName === 'fleetctl';
      const defaultColumns = columnsFor(() => '', options, isFleetctl);
      const shown = chooseColumns(defaultColumns, options, context.programName);
      if (isFleetctl && shown.includes('tmachine')) {
        context.terminal.printError(
          'WARNING: The "tmachine" field is deprecated. Use "target" instead',
        );
      }
      const states = parseStateFilter(options, desiredStates);
      const client = context.connect();
      const showsMachines = shown.some((name) => name === 'target' || name === 'tmachine');
      const [units, { machines, chosenIds }] = await Promise.all([
        client.units(),
        fetchMachinesForList(client, showsMachines, options),
      ]);
      const machineOf = machineLabeler(machines, options.full === true);
      const columns = columnsFor(machineOf, options, isFleetctl);
      const words = isFleetctl ? args : await expandBareNames(client, args);
      const chosen = filterByUnit(words, units, ({ name }) => name).filter(
        (unit) => isIn(unit, states) && isOn(unit, chosenIds),
      );
      // `list-units` and the column call the name `unit`, so JSON has it under both keys.
      const rows = chosen.map((each) => ({ unit: each.name, ...each }));
      await printList(context, columns, options, rows);
      assertFreshResponse(context);
    });
}

const fields = Object.keys(columnsFor(() => '', {}, false).cells);

function isIn(unit: UnitBody, states: ReadonlySet<string> | null): boolean {
  return states === null || states.has(unit.desiredState) || states.has(unit.currentState);
}

function isOn({ machines }: UnitBody, chosenIds: ReadonlySet<string> | null): boolean {
  return chosenIds === null || machines.some(({ machine }) => chosenIds.has(machine));
}

/** @param isFleetctl - if true, only holders are listed among a unit's machines, as in fleetctl */
function columnsFor(
  machineOf: (id: string) => string,
  { full }: Pick<ListOptions, 'full'>,
  isFleetctl: boolean,
): Columns<UnitBody> {
  const machines = (unit: UnitBody): string => {
    const shown = unit.machines
      .filter(({ role }) => role === 'holder' || !isFleetctl)
      .map(({ machine, role }) =>
        role === 'holder' ? machineOf(machine) : `${machineOf(machine)}(${role})`,
      );
    return shown.length === 0 ? '-' : shown.join(',');
  };
  return {
    cells: {
      unit: ({ name }) => name,
      hash: ({ hash }) => (full === true ? hash : hash.slice(0, 7)),
      dstate: ({ desiredState }) => desiredState,
      state: ({ currentState, isGlobal }) => (isGlobal ? '-' : currentState),
      target: (unit) => (unit.isGlobal ? 'global' : machines(unit)),
      tmachine: machines,
      desc: ({ name, description }) => descriptionText(name, description),
      global: ({ isGlobal }) => String(isGlobal),
      restarts: (unit) => restartsText(unit, machineOf),
      origin: ({ origin }) => origin.by,
    },
    normal: ['unit', 'hash', 'dstate', 'state', 'target'],
    wide: ['unit', 'hash', 'dstate', 'state', 'target', 'tmachine', 'restarts', 'origin', 'desc'],
    nameOf: ({ name }) => name,
  };
}

/** Formats restarts as `2`, or, if some machines had more, `2 (1 more on 1234abcd.../10.0.0.1)`. */
function restartsText(
  { restarts, perMachine }: UnitBody,
  machineOf: (id: string) => string,
): string {
  const own = Object.entries(perMachine)
    .filter(([, counts]) => counts.restarts > 0)
    .map(([id, counts]) => `${counts.restarts} more on ${machineOf(id)}`);
  return own.length === 0 ? String(restarts) : `${restarts} (${own.join(', ')})`;
}

function descriptionText(name: string, description: string | null): string {
  if (description === null) return '-';
  return parseUnitName(name).isTemplate ? description : expandSpecifiers(description, name);
}
