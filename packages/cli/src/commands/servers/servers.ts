import type { Command } from 'commander';
import { throwUpgradeHint } from '../../connection/api-errors.ts';
import type { Context } from '../../connection/context.ts';
import { printList, withListOptions } from '../../lists/list.ts';
import type { ListOptions } from '../../lists/list.ts';
import { maintainServers } from '../../servers/maintain-servers.ts';
import { serverColumns, serverTableNotes } from '../../servers/server-table.ts';

export function addServersCommand(program: Command, context: Context): void {
  const servers = program.command('servers').description('show the servers and their etcd');
  const list = servers
    .command('list', { isDefault: true })
    .description('show which servers vote and answer, also without a majority');
  const { wide } = serverColumns({ isManaged: true, servers: [] }, { now: 0 });
  withListOptions(list, wide).action((options: ListOptions) => listServers(context, options));
  servers
    .command('maintain')
    .description('restart or defragment etcd where that waits for you')
    .action((_, command: Command) =>
      maintainServers(
        context.connect(),
        context.terminal,
        command.optsWithGlobals<{ timeout?: number }>().timeout,
      ),
    );
}

async function listServers(context: Context, options: ListOptions): Promise<void> {
  const body = await context.connect().servers().catch(throwUpgradeHint);
  const columns = serverColumns(body, { now: Date.now(), isFull: options.full === true });
  await printList(context, columns, options, body.servers);
  const isTable = options.output === 'table' || options.output === 'wide';
  if (isTable && options.legend) context.terminal.print(serverTableNotes(body).join('\n'));
}
