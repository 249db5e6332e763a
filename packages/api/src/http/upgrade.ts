import { createServer } from 'node:http';
import type {
  IncomingMessage,
  RequestListener,
  Server as HttpServer,
  ServerResponse,
} from 'node:http';
import type { Server as HttpsServer } from 'node:https';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { ExecFrameChannel, execUpgradeHeader } from '@muster/client/run-channel';
import { InvalidInputError } from '@muster/core/runtime/errors';
import type { HttpExchange } from './exchange.ts';
import { splitPathAndQuery } from './request-target.ts';

const upgrades = new WeakSet<IncomingMessage>();

/** With this server option, Node ignores all other upgrades, such as that of `curl --http2`. */
export const httpUpgradeOptions = { shouldUpgradeCallback: asksForRun };

function asksForRun({ method, url = '', headers }: IncomingMessage): boolean {
  if (method !== 'POST' || headers.upgrade !== execUpgradeHeader) return false;
  return /^\/v1\/(?:local|units\/[^/]+)\/(?:runs|connections)$/.test(splitPathAndQuery(url).path);
}

/** Passes the upgrades of `run` and `port-forward` to the normal handler, with a response object. */
export function handleHttpUpgrades(
  server: HttpServer | HttpsServer,
  handle: RequestListener,
): void {
  server.on('upgrade', (req: IncomingMessage, _: unknown, rest: Buffer) => {
    const { socket } = req;
    socket.on('error', () => undefined).setTimeout(0);
    socket.unshift(rest);
    upgrades.add(req);
    createResponse(socket, (res) => handle(req, res));
  });
}

/**
 * Creates a response object for an upgrade, for which Node makes none. A private server gets a
 * dummy request, on a stream that writes to the socket and never reads it. The dummy must not reach
 * a handler, because the caller's rights follow from the real socket.
 */
function createResponse(socket: Socket, then: (res: ServerResponse) => void): void {
  const stream = new Duplex({
    read: () => undefined,
    write: (bytes: Buffer, _, done) => void socket.write(bytes, done),
    final: () => socket.destroySoon(),
    destroy: (_, done) => {
      socket.destroy();
      done(null);
    },
  });
  socket.once('close', () => stream.destroy());
  createServer((_, res) => then(res)).emit('connection', stream);
  stream.push('POST / HTTP/1.1\r\nHost: muster\r\nConnection: close\r\n\r\n');
}

export function isHttpUpgrade(req: IncomingMessage): boolean {
  return upgrades.has(req);
}

export function assertHttpUpgrade(req: IncomingMessage): void {
  if (isHttpUpgrade(req)) return;
  throw new InvalidInputError(
    `this needs the headers "Connection: Upgrade" and "Upgrade: ${execUpgradeHeader}", which a proxy has to pass on`,
  );
}

/** Completes the upgrade. The response stays open, so that a closing server cuts the connection. */
export function completeHttpUpgrade({ req, res }: HttpExchange): Socket {
  res.writeHead(101, { Connection: 'Upgrade', Upgrade: execUpgradeHeader }).flushHeaders();
  return req.socket;
}

export function upgradeToRunChannel(exchange: HttpExchange): ExecFrameChannel {
  return new ExecFrameChannel(completeHttpUpgrade(exchange));
}
