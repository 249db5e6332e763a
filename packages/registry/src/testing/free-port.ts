import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';
import type { ListenOptions, Server } from 'node:net';

// These ports lie below the range that the kernel gives to clients and to `listen(0)`.
const firstPort = 11_000;
const endPort = 18_000;
const attempts = 100;

/**
 * Returns a free port of 127.0.0.1, for a program that will listen on it later. An abstract socket
 * reserves the number until this process ends, so that no other test gets it meanwhile.
 */
export async function freePort(): Promise<number> {
  for (let attempt = 0; attempt < attempts; attempt++) {
    const port = randomInt(firstPort, endPort);
    const reservation = await listenIfFree({ path: `\0muster-test-port-${port}` });
    if (reservation === null) continue;
    reservation.unref();
    const probe = await listenIfFree({ port, host: '127.0.0.1' });
    if (probe === null) continue;
    await once(probe.close(), 'close');
    return port;
  }
  throw new Error(`found no free port from ${firstPort} to ${endPort}`);
}

function listenIfFree(address: ListenOptions): Promise<Server | null> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(null);
      else reject(error);
    });
    server.listen(address, () => resolve(server));
  });
}
