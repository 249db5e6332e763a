import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';

const prefix = '/ops/muster';

/** A reverse proxy that serves a unix socket under a path, and nothing else. */
export async function startProxy(socketPath: string): Promise<{ url: string; close: () => void }> {
  const server = createServer((req, res) => {
    const { url = '', method, headers } = req;
    if (!url.startsWith(`${prefix}/`)) return void res.writeHead(404).end();
    const upstream = request(
      { socketPath, method, headers, path: url.slice(prefix.length), agent: false },
      (answer) => {
        // The browser may have left meanwhile, and `pipeline` throws for a closed destination.
        if (res.destroyed) return void answer.destroy();
        res.writeHead(answer.statusCode ?? 502, answer.headers).flushHeaders();
        pipeline(answer, res, () => {});
      },
    );
    req.pipe(upstream.on('error', () => res.destroy()));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  return {
    url: `http://127.0.0.1:${port}${prefix}/`,
    close: () => server.close().closeAllConnections(),
  };
}
