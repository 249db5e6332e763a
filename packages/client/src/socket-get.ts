import { connect } from 'node:net';

export interface SocketRequest {
  readonly socketPath: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string | number>>;
  /** The request fails when the server sends nothing for this long. Null means no timeout. */
  readonly silenceMs: number | null;
}

interface SocketResponse {
  readonly status: number;
  /** The keys are header names in lower case. */
  readonly headers: ReadonlyMap<string, string>;
  readonly text: string;
}

type Head = Omit<SocketResponse, 'text'> & { readonly bodyAt: number };

const maxHeadBytes = 64 * 1024;

/** Whether path and headers are printable ASCII. Other requests need node:http to encode them. */
export function isPlainAsciiRequest({ path, headers }: SocketRequest): boolean {
  return /^[!-~]+$/.test(path) && /^[ -~]*$/.test(Object.values(headers).join(''));
}

/**
 * Sends a plain GET to a unix socket without node:http, whose loading would slow down each
 * short command. It speaks HTTP/1.0, so the answer is never chunked. An answer without a length
 * ends with the connection, and the caller has to check that it is complete.
 */
export function unixSocketHttpGet(request: SocketRequest): Promise<SocketResponse> {
  const { socketPath, path, headers, silenceMs } = request;
  const fields = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return new Promise((resolve, reject) => {
    const socket = connect({ path: socketPath });
    const pieces: Buffer[] = [];
    let size = 0;
    let head: Head | Error | null = null;
    const settle = (hasEnded: boolean): void => {
      head ??= readHead(Buffer.concat(pieces));
      if (head instanceof Error) return void socket.destroy(head);
      const length = head?.headers.get('content-length');
      const end = length === undefined ? undefined : (head?.bodyAt ?? 0) + Number(length);
      if (head !== null && (end === undefined ? hasEnded : size >= end)) {
        resolve({ ...head, text: Buffer.concat(pieces).toString('utf8', head.bodyAt, end) });
        socket.destroy();
      } else if (hasEnded) socket.destroy(new Error('the connection was cut'));
    };
    socket.on('data', (piece: Buffer) => {
      pieces.push(piece);
      size += piece.length;
      settle(false);
    });
    socket.on('end', () => settle(true));
    socket.on('error', reject);
    if (silenceMs !== null)
      socket.setTimeout(silenceMs, () => socket.destroy(responseTimeoutError(silenceMs)));
    socket.write(`GET ${path} HTTP/1.0\r\nHost: localhost\r\n${fields.join('')}\r\n`);
  });
}

export function responseTimeoutError(ms: number): Error {
  return new Error(`no answer within ${Math.round(ms / 100) / 10} s`);
}

/** Parses the status line and the headers. Returns null while they are incomplete. */
function readHead(bytes: Buffer): Head | Error | null {
  const end = bytes.indexOf('\r\n\r\n');
  const text = bytes.toString('latin1', 0, end === -1 ? 'HTTP/'.length : end);
  if (end === -1 && bytes.length < maxHeadBytes && 'HTTP/'.startsWith(text)) return null;
  const [first = '', ...lines] = text.split('\r\n');
  const status = /^HTTP\/1\.\d (\d{3})/.exec(first)?.[1];
  if (status === undefined) return new Error('what answers there does not speak HTTP');
  const headers = new Map<string, string>();
  for (const line of lines) {
    const colon = line.indexOf(':');
    headers.set(line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trim());
  }
  return { status: Number(status), headers, bodyAt: end + 4 };
}
