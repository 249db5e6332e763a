/** The directory that a machine shares with this system. A reboot empties it. */
const shared = '/run/muster-api';

/** While this file exists, the program answers its check with 503, as if its database were down. */
export const databaseDown = `${shared}/database-down`;

export const faults = ['does not start', 'hangs', 'answers 500'] as const;
export type Fault = (typeof faults)[number];

/** Has a line for each request with the header `x-id` that has arrived on this machine. */
export const arrivals = '/var/tmp/arrivals';

/**
 * Needs 3 s or START_MS to listen, and ends at once on SIGTERM. It answers with its version, its credential, its
 * host name and its instance. A POST takes 300 ms. After an upgrade it echoes.
 */
export const server = `
  const { appendFileSync, existsSync, readFileSync } = require('node:fs');
  const { PORT = 8080, INSTANCE, VERSION, FAULT, CREDENTIALS_DIRECTORY } = process.env;
  if (FAULT === 'does not start') throw new Error('column "price" does not exist');
  const key = readFileSync(CREDENTIALS_DIRECTORY + '/key', 'utf8');
  const server = require('node:http').createServer((request, response) => {
    const id = request.headers['x-id'];
    if (id !== undefined) appendFileSync('${arrivals}', id + '\\n');
    if (FAULT === 'hangs') return;
    if (FAULT === 'answers 500') response.statusCode = 500;
    if (request.url === '/up' && existsSync('${databaseDown}')) response.statusCode = 503;
    const end = () => response.end([VERSION, key, require('node:os').hostname(), INSTANCE].join(' '));
    request.resume().on('end', () => setTimeout(end, request.method === 'POST' ? 300 : 0));
  });
  server.on('upgrade', (request, socket) => {
    const key = request.headers['sec-websocket-key'] + '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
    const accept = require('node:crypto').createHash('sha1').update(key).digest('base64');
    const head = ['HTTP/1.1 101 OK', 'Connection: Upgrade', 'Upgrade: websocket', 'Sec-WebSocket-Accept: ' + accept];
    socket.on('error', () => {}).write([...head, '', ''].join('\\r\\n'));
    socket.pipe(socket);
  });
  console.log('version ' + VERSION + ' starts');
  setTimeout(() => server.listen(PORT), Number(process.env.START_MS ?? 3000));
`;

/** One request of `client`. */
export interface Request {
  /** When it ended, in ms of the monotonic clock, which all machines share with this system. */
  readonly at: number;
  /** The addresses of the name that the client knew. */
  readonly known: readonly string[];
  /** null: it has failed. */
  readonly answer: string | null;
  readonly error: string | null;
}

/**
 * Sends a request to `web.muster` every 100 ms, on a new connection and without a second attempt.
 * Like a Go program, it looks the name up only every 5 s. Like a proxy, it uses all addresses in turn.
 */
export const client = `
  const { lookup } = require('node:dns/promises');
  let [known, knownAt, count] = [[], -Infinity, 0];
  async function ask() {
    if (performance.now() - knownAt >= 5000 || known.length === 0) {
      knownAt = performance.now();
      known = (await lookup('web.muster', { all: true })).map(({ address }) => address).sort();
    }
    const host = known[count++ % known.length];
    const options = { host, port: 8080, agent: false, signal: AbortSignal.timeout(5000) };
    return new Promise((resolve, reject) => {
      require('node:http').get(options, (answer) => {
        if (answer.statusCode !== 200) reject(new Error('status ' + answer.statusCode));
        answer.on('data', (text) => resolve(String(text))).on('error', reject);
      }).on('error', reject);
    });
  }
  const note = (answer, error) => {
    const at = Number(process.hrtime.bigint()) / 1e6;
    const line = JSON.stringify({ at, known, answer, error });
    require('node:fs').appendFileSync('${shared}/requests', line + '\\n');
  };
  setInterval(() => ask().then((answer) => note(answer, null), (e) => note(null, e.message)), 100);
`;
