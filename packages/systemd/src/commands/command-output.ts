import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createServer } from 'node:net';
import type { Socket } from 'node:net';

const keptBytes = 200;
/** Reading stops after this much output, so that the command blocks and times out. */
const maxBytes = 1024 * 1024;

export interface CommandOutput {
  /** Closes the socket, and returns the beginning of what the command has written. */
  close(): Promise<Buffer>;
}

/** Opens a Unix socket for a command's output. With a file, a noisy command could fill /run. */
export async function listenForCommandOutput(path: string): Promise<CommandOutput> {
  const sockets = new Set<Socket>();
  let first = Buffer.alloc(0);
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => socket.destroy());
    socket.on('data', (chunk: Buffer) => {
      if (first.length < keptBytes) first = Buffer.concat([first, chunk]).subarray(0, keptBytes);
      if (socket.bytesRead > maxBytes) socket.pause();
    });
  });
  rmSync(path, { force: true });
  await once(server.listen(path), 'listening');
  server.on('error', () => undefined);
  return {
    close: async () => {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
      return first;
    },
  };
}
