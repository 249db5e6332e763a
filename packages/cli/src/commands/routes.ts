import { Option } from 'commander';
import type { Command } from 'commander';
import { assertNotStale, throwUpgradeHint } from '../connection/api-errors.ts';
import type { Context } from '../connection/context.ts';
import { printList, withListOptions } from '../lists/list.ts';
import type { ListOptions } from '../lists/list.ts';
import { routeColumns, routeTableNotes } from '../lists/route-list.ts';

export function addRoutesCommand(program: Command, context: Context): void {
  const routes = program
    .command('routes')
    .description('list the hosts that the proxy serves, and their certificates');
  withListOptions(routes, routeColumns(0, false).wide)
    .addOption(
      new Option('--ca', 'print the certificate of the internal CA').conflicts([
        'output',
        'fields',
      ]),
    )
    .action((options: ListOptions & { readonly ca?: true }) =>
      options.ca ? printAuthority(context) : listRoutes(context, options),
    );
}

async function printAuthority(context: Context): Promise<void> {
  const { certificate } = await context.connect().routeAuthority().catch(throwUpgradeHint);
  context.terminal.print(certificate.trimEnd());
}

async function listRoutes(context: Context, options: ListOptions): Promise<void> {
  const body = await context.connect().routes().catch(throwUpgradeHint);
  const isFull = options.full === true;
  await printList(context, routeColumns(body.proxies.length, isFull), options, body.routes);
  const isTable = options.output === 'table' || options.output === 'wide';
  const notes = isTable && options.legend ? routeTableNotes(body, isFull) : [];
  if (notes.length > 0) context.terminal.print(['', ...notes].join('\n'));
  assertNotStale(context);
}
