import { STATUS_CODES } from 'node:http';
import type { RequestListener, Server as HttpServer, ServerResponse } from 'node:http';
import type { Server as HttpsServer } from 'node:https';
import type { Duplex } from 'node:stream';
import type { ErrorBody } from '@muster/protocol/bodies';
import { hasBinaryBody, isBinaryTransfer } from './transfer.ts';

/**
 * Answers malformed HTTP requests with the same JSON errors as other failed requests. Node would
 * answer some of them with an empty body and only close the connection of others.
 */
export function handleMalformedRequests(
  server: HttpServer | HttpsServer,
  handle: RequestListener,
): void {
  const responses = new WeakMap<Duplex, ServerResponse>();
  server.on('request', (req, res) => {
    responses.set(req.socket, res);
    res.once('close', () => responses.delete(req.socket));
  });
  server.on('clientError', (error: NodeJS.ErrnoException, socket: Duplex) => {
    const status = statusOf(error.code);
    const req = responses.get(socket)?.req;
    if (status === 408 && req !== undefined && isBinaryTransfer(req)) return;
    // The client would take a second response for a part of the first one.
    const canRespond = socket.writable && responses.get(socket)?.headersSent !== true;
    if (status === null || !canRespond) socket.destroy(error);
    else endWith(socket, status, error.message);
  });
  server.on('connect', (_req, socket: Duplex) => {
    endWith(socket, 405, 'CONNECT is not supported here');
  });
  server.on('checkContinue', (req, res) => {
    if (!hasBinaryBody(req)) res.writeContinue();
    server.emit('request', req, res);
  });
  // Without this listener, Node refuses requests with an unknown `Expect` header.
  server.on('checkExpectation', handle);
}

/** Returns null for errors outside of HTTP: the connection broke, or the TLS handshake failed. */
function statusOf(code = ''): number | null {
  if (code === 'HPE_HEADER_OVERFLOW') return 431;
  if (code === 'HPE_CHUNK_EXTENSIONS_OVERFLOW') return 413;
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') return 408;
  return code.startsWith('HPE_') ? 400 : null;
}

function endWith(socket: Duplex, status: number, message: string): void {
  const body: ErrorBody = { error: { code: 'malformed-request', message } };
  const text = `${JSON.stringify(body)}\n`;
  const head = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}`,
    'Content-Type: application/json',
    `Content-Length: ${Buffer.byteLength(text)}`,
    'Connection: close',
  ];
  socket.on('error', () => undefined);
  socket.end(`${head.join('\r\n')}\r\n\r\n${text}`, () => socket.destroy());
}
