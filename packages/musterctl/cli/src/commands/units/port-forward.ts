import { once, setMaxListeners } from 'node:events';
import { createServer } from 'node:net';
import type { Server, Socket } from 'node:net';
import type { Command } from 'commander';
import { forwardSocket } from '@muster/client/forward-socket';
import type { ExecFrameChannel } from '@muster/client/run-channel';
import { messageOf } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import { unitNameOf } from '@muster/project-files/directory/file-names';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { findMachine, machineArgHelp } from '@muster/cli-base/connection/find-machine';
import { parsePort } from '@muster/cli-base/connection/ssh-arguments';
import { untilInterrupted } from '@muster/cli-base/progress/until-interrupted';

interface Options {
  readonly machine?: string;
  readonly port?: number;
}

const loopback = '127.0.0.1';

export function definePortForwardVerb(verb: Command, context: CommandContext): void {
  verb
    .description("reach a unit's port from this computer")
    .argument('<unit>', 'name of a unit or template')
    .argument('[port]', 'a TCP port that the unit declares (default: its first)', parsePort)
    .option('--port <number>', `port on ${loopback} (default: the same as the unit's)`, parsePort)
    .option('--machine <machine>', `use the instance on this machine: ${machineArgHelp}`)
    .action((unit: string, port: number | undefined, options: Options) =>
      forwardPort(context, unitNameOf(unit), port, options),
    );
}

async function forwardPort(
  { connect, terminal }: CommandContext,
  name: string,
  port: number | undefined,
  options: Options,
): Promise<void> {
  const client = connect();
  const machine =
    options.machine === undefined ? undefined : await findMachine(client, options.machine);
  const target = await client.forwardPlace(name, { machine, port });
  const localPort = options.port ?? target.port;
  const server = await listen(localPort);
  await untilInterrupted(async (signal) => {
    const report = (error: unknown): void => {
      if (!signal.aborted)
        terminal.printError(
          `warning: a connection has failed: ${escapeControls(messageOf(error))}`,
        );
    };
    setMaxListeners(0, signal);
    server.on('error', report).on('connection', (socket) => {
      // The instance stays the same, but each connection finds its machine and port anew.
      forwardConnection(
        socket,
        client.connectPort(target.unit, { machine, port }, signal),
        signal,
      ).catch(report);
    });
    terminal.print(
      escapeControls(
        `Forwarding ${loopback}:${localPort} to port ${target.port} of ${target.unit} on ${target.hostname}. Ctrl-C ends it.`,
      ),
    );
    await once(signal, 'abort');
    server.close();
  });
}

async function listen(port: number): Promise<Server> {
  const server = createServer({ allowHalfOpen: true, noDelay: true }).listen(port, loopback);
  await once(server, 'listening').catch((cause: unknown) => {
    throw new CommandFailedError(
      `cannot use port ${port} of this computer (${messageOf(cause)}): choose another with --port`,
      { cause },
    );
  });
  return server;
}

async function forwardConnection(
  socket: Socket,
  opening: Promise<ExecFrameChannel>,
  signal: AbortSignal,
): Promise<void> {
  socket.on('error', () => undefined).unref();
  const channel = await opening.catch((error: unknown) => {
    socket.resetAndDestroy();
    throw error;
  });
  const close = (): void => channel.close();
  signal.addEventListener('abort', close);
  const failure = await forwardSocket(channel, socket, 'stdin');
  signal.removeEventListener('abort', close);
  if (failure !== null) throw new CommandFailedError(failure);
}
