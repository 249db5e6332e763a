import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import type { Command } from 'commander';
import { unreachableError } from '@muster/client/endpoint';
import type { CommandContext } from '@muster/cli-base/connection/context';
import type { Terminal } from '@muster/cli-base/output/terminal';

/** fleet's default socket path, which a remote fleetctl requests unless told otherwise. */
const fleetSocket = /^(?:\/var)?\/run\/fleet\.sock$/;
const musterSocket = '/run/muster/muster.sock';

export function defineFdForwardVerb(
  verb: Command,
  { terminal, programName }: CommandContext,
): void {
  verb
    .description('connect standard input and output with a unix socket')
    .argument('<socket>', 'path of the socket')
    .action(async (requested: string) => {
      const isFleet =
        programName === 'fleetctl' && fleetSocket.test(requested) && !existsSync(requested);
      await forward(isFleet ? musterSocket : requested, terminal);
    });
}

/**
 * Connects standard input and output with the socket until the server closes the connection. The
 * server may still answer after the end of standard input.
 * @throws {UnreachableError}
 */
async function forward(socketPath: string, terminal: Terminal): Promise<void> {
  const socket = connect({ path: socketPath, allowHalfOpen: true });
  process.stdin.pipe(socket);
  try {
    // The async iterator also catches socket errors that occur while `write` is awaited.
    for await (const piece of socket) await terminal.write(piece);
  } catch (cause) {
    throw unreachableError({ type: 'unix', shown: socketPath, socketPath }, cause);
  } finally {
    process.stdin.destroy();
    socket.destroy();
  }
}
