import type { Command } from 'commander';
import type { ApiClient } from '@muster/client/client';
import type { UnitStatesBody } from '@muster/protocol/bodies';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { misspeltStateWarnings, withUnitFilters } from '../../lists/list-filters.ts';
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
  readonly failed?: boolean;
  readonly args: readonly string[];
}

export function defineListUnitsVerb(verb: Command, context: CommandContext): void {
  const fields = [...new Set([...unitColumnNames, ...templateColumnNames])];
  withUnitFilters(
    withListOptions(verb, fields),
    'load, active or sub state, unhealthy, kept or pending',
  )
    .description('list running, failed and pending units')
    .argument('[unit...]', 'only these projects, templates, or names or patterns of units')
    .option('--failed', 'the same as --state failed')
    .option('-a, --all', 'include units that should be loaded or launched and have no state yet')
    .option('-g, --group', 'count the instances of each template in one line')
    .option('-w, --watch', 'keep showing changes, until Ctrl-C')
    .action((args: string[], given: Omit<Options, 'args'>) => {
      const state = [...(given.state ?? []), 'failed'];
      const options = { ...given, ...(given.failed === true && { state }), args };
      for (const line of misspeltStateWarnings(options)) context.terminal.printError(line);
      if (options.group === true) return show(templateListSpec(context, options), context, options);
      return show(unitListSpec(context, options), context, options);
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
  const { columns, items } = list.select(states, others, await patternsOf(client, states, options));
  await printList(context, columns, options, items);
  assertFreshResponse(context);
}

/** Returns the unit names and patterns that the arguments stand for. */
async function patternsOf(client: ApiClient, { states }: UnitStatesBody, { args }: Options) {
  if (args.length === 0) return [];
  const { resolveGroupNames } = await import('../../units/group-names.ts');
  const known = states.map(({ unit }) => unit);
  return (await resolveGroupNames(client, args, known)).flatMap(({ patterns }) => patterns);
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
      const patterns = await patternsOf(following, states, options);
      const selected = list.select(states, await list.others(following), patterns);
      return { revision: states.revision, ...selected, silentSince: client.takeSilence() };
    },
    keyOf: list.keyOf,
    goneOf: list.goneOf,
  });
}
