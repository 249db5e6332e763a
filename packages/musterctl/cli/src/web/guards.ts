import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { ApiError } from '@muster/client/api-error';
import { readTcpClientUid } from './peer-user.ts';

/** An access check that runs before each request is handled. @throws {ApiError} to reject it */
export type RequestGuard = (req: IncomingMessage, path: string) => Promise<void>;

/** Security headers for every response. The CSP keeps the browser from running injected text. */
export const securityHeaders = {
  'Content-Security-Policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
  'Cache-Control': 'no-store',
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Referrer-Policy': 'no-referrer',
  'X-Content-Type-Options': 'nosniff',
};

/** Guards a port of 127.0.0.1 against other users, DNS rebinding and other web pages. */
export function loopbackGuard(users: ReadonlySet<number>): RequestGuard {
  const admitted = new WeakSet<Socket>();
  return async (req) => {
    const { socket, headers } = req;
    const port = socket.localPort === 80 ? '' : `:${socket.localPort}`;
    if (headers.host !== `127.0.0.1${port}` && headers.host !== `localhost${port}`) {
      throw httpError(
        403,
        `the address must be 127.0.0.1${port}; with ssh -L, use this port at both ends`,
      );
    }
    refuseOtherSites(req);
    if (process.platform !== 'linux' || admitted.has(socket)) return;
    const user = await readTcpClientUid(socket);
    if (user === null || !users.has(user)) {
      throw httpError(403, 'this page is only for the user who started musterctl web');
    }
    admitted.add(socket);
  };
}

/** The guard behind a reverse proxy. Other sites may link to the page, but not call its API. */
export const reverseProxyGuard: RequestGuard = async (req, path) => {
  if (path !== '/' || req.headers['sec-fetch-mode'] !== 'navigate') refuseOtherSites(req);
};

function refuseOtherSites({ headers }: IncomingMessage): void {
  const site = headers['sec-fetch-site'] ?? 'none';
  if (site === 'none' || site === 'same-origin') return;
  throw httpError(
    403,
    'other web pages may not call this one; paste the link into the address bar',
  );
}

const codes = {
  400: 'invalid-input',
  401: 'no-token',
  403: 'forbidden',
  413: 'too-large',
  415: 'not-json',
};

/** Makes an error that reaches the page in the same form as those of musterd. */
export function httpError(status: keyof typeof codes, message: string): ApiError {
  return new ApiError(status, { error: { code: codes[status], message } });
}
