import { putFiles } from '../fixtures/podman-cluster.ts';
import { untilText } from '../lab.ts';
import type { Lab } from '../lab.ts';

const port = 8200;

/** restic's REST protocol in version 2, with the files in memory. */
const program = String.raw`
const files = new Map();
require('node:http').createServer(async (request, response) => {
  const path = new URL(request.url, 'http://host').pathname;
  const body = await require('node:stream/consumers').buffer(request);
  const file = files.get(path);
  if (request.method === 'POST') {
    if (!path.endsWith('/')) files.set(path, body);
  } else if (request.method === 'DELETE') files.delete(path);
  else if (path.endsWith('/')) {
    const inside = [...files].filter(([name]) => name.startsWith(path));
    const list = inside.map(([name, { length }]) => ({ name: name.slice(path.length), size: length }));
    response.setHeader('Content-Type', 'application/vnd.x.restic.rest.v2').write(JSON.stringify(list));
  } else if (file === undefined) response.statusCode = 404;
  else {
    const [range, from = 0, to] = /(\d+)-(\d*)/.exec(request.headers.range) ?? [];
    const part = file.subarray(from, to ? Number(to) + 1 : undefined);
    response.writeHead(range ? 206 : 200, { 'Content-Length': part.length }).write(part);
  }
  response.end();
}).listen(${port}, '127.0.0.1', () => require('node:fs').writeFileSync('/run/restic-server', 'up'));
`;

/**
 * Serves repositories on machine 1, because the backup storage must not be a directory.
 * @returns the value of `RESTIC_REPOSITORY=`
 */
export async function startResticServer(lab: Lab): Promise<string> {
  await putFiles(lab, 1, { '/srv/restic-server.cjs': program });
  await lab.sh(1, 'systemd-run --quiet node /srv/restic-server.cjs');
  await untilText(() => lab.sh(1, 'cat /run/restic-server'), 'up');
  return `rest:http://127.0.0.1:${port}/`;
}
