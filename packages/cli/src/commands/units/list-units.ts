import type { Command } from 'commander';
import { assertFreshResponse } from '../../connection/api-errors.ts';
import type { CommandContext } from '../../connection/context.ts';
import { withUnitFilters } from '../../lists/list-filters.ts';
import { printList, withListOptions } from '../../lists/list.ts';
import {
  unitColumnNames,
  templateColumnNames,
  templateListSpec,
  unitListSpec,
} from '../../lists/unit-list.ts';
import type { UnitListOptions, UnitListSpec } from '../../lists/unit-list.ts';

interface Options extends UnitListOptions {
  readonly group?: boolean;
}

export function addListUnitsCommand(program: Command, context: CommandContext): void {
  const fields = [...new Set([...unitColumnNames, ...templateColumnNames])];
  withUnitFilters(
    withListOptions(program.command('list-units'), fields),
    'load, active or sub state, unhealthy, kept or pending',
  )
    .description('list running, failed and pending units')
    .argument('[unit...]', 'only units with these names or patterns')
    .option('-a, --all', 'include units that should be loaded or launched and have no state yet')
    .option('-g, --group', 'count the instances of each template in one line')
    .option('-w, --watch', 'keep showing changes, until Ctrl-C')
    .action((args: string[], options: Options) => {
      if (options.group === true)
        return show(templateListSpec(context, args, options), context, options);
      return show(unitListSpec(context, args, options), context, options);
    });
}

async function show<T>(
  list: UnitListSpec<T>,
  context: CommandContext,
  options: Options,
): Promise<void> {
  const client = context.connect();
  if (options.watch === true) return watch(list, context, options);
  const [states, others] = await Promise.all([client.statesAfter(0), list.others(client)]);
  const { columns, items } = list.select(states, others);
  await printList(context, columns, options, items);
  assertFreshResponse(context);
}

async function watch<T>(
  list: UnitListSpec<T>,
  context: CommandContext,
  options: Options,
): Promise<void> {
  // The watch code is loaded on demand, because few calls need it.
  const { watchList } = await import('../../lists/watch-list.ts');
  const client = context.connect();
  const following = { ...client, ...client.followLists() };
  await watchList(context, {
    options,
    read: async (newerThan, signal) => {
      const states = await following.statesAfter(newerThan, signal);
      const selected = list.select(states, await list.others(following));
      return { revision: states.revision, ...selected, silentSince: client.takeSilence() };
    },
    keyOf: list.keyOf,
    goneOf: list.goneOf,
  });
}
