import type { Command } from 'commander';
import type { EtcdMaintenanceBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { printList, withListOptions } from '../../lists/list.ts';
import type { ListOptions } from '../../lists/list.ts';
import { pollOperationOrThrow } from '@muster/cli-base/progress/poll-operation';
import { serverColumns, serverTableNotes } from '../../servers/server-table.ts';

export function defineServersVerb(servers: Command, context: CommandContext): void {
  servers.description('show the servers and their etcd');
  const list = servers
    .command('list', { isDefault: true })
    .description('show which servers vote and respond, even without a majority');
  const { wide } = serverColumns({ isManaged: true, servers: [] }, { now: 0 });
  withListOptions(list, wide).action((options: ListOptions) => listServers(context, options));
  servers
    .command('maintain')
    .description('restart or defragment etcd where that waits for you')
    .action((_, command: Command) => maintainServers(context, command.optsWithGlobals()));
}

async function listServers(context: CommandContext, options: ListOptions): Promise<void> {
  const body = await context.connect().servers();
  const columns = serverColumns(body, { now: Date.now(), isFull: options.full === true });
  await printList(context, columns, options, body.servers);
  const isTable = options.output === 'table' || options.output === 'wide';
  if (isTable && options.legend) context.terminal.print(serverTableNotes(body).join('\n'));
}

type Next = EtcdMaintenanceBody['next'];

const doing = { restart: 'Restarting', defragment: 'Defragmenting' } as const;

/** How long an outage may last. A single server may try new settings for a minute, then revert. */
const outageTimeoutMs = 180_000;

/**
 * Approves the pending restarts and defragmentations of etcd one by one, until none is due.
 * @param timeout - the value of --timeout, in seconds
 * @throws {CommandFailedError} if one fails, or the next cannot begin
 */
async function maintainServers(
  { connect, terminal }: CommandContext,
  { timeout }: { readonly timeout?: number },
): Promise<void> {
  const client = connect();
  const { servers } = await client.servers();
  const nameOf = (id: string): string => servers.find(({ machine }) => machine === id)?.name ?? id;
  let last = '';
  const isOver = ({ next }: { readonly next: Next }): boolean => {
    if (next === null) return true;
    const { machine, work, state, why } = next;
    if (state === 'failed' || state === 'blocked') {
      const what = state === 'failed' ? 'has failed' : 'cannot go on';
      throw new CommandFailedError(`the maintenance of etcd on ${nameOf(machine)} ${what}: ${why}`);
    }
    const line = `${doing[work]} etcd on ${nameOf(machine)}.`;
    if (state === 'working' && line !== last) terminal.print((last = line));
    return false;
  };
  if (isOver(await client.maintainEtcd())) return terminal.print('No maintenance is due.');
  await pollOperationOrThrow({
    terminal,
    timeout,
    outageTimeoutMs,
    // Use a dummy revision: these responses have none, as they must also work when etcd is full.
    revision: 0,
    ask: async () => {
      const answer = await client.etcdMaintenance();
      const isWaiting = answer.next?.state === 'unconfirmed' || answer.next?.state === 'due';
      return { revision: 0, ...(isWaiting ? await client.maintainEtcd() : answer) };
    },
    pauseMs: () => 1000,
    isOver,
    timedOut: () => `it is not over after ${timeout} s; what has begun goes on`,
    goesOn: 'what has begun goes on',
  });
  terminal.print('No more maintenance is due.');
}
