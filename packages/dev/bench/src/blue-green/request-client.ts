import { once } from 'node:events';
import { request } from 'node:http';
import type { ClientRequest, IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { printVisit, siteHost } from './visit.ts';

/*
 * This program asks for the site's version every 50 ms, on a new connection, until its input ends.
 * The line `upload` sends 25 MB in 25 s, and `crash` ends the instance that gets the request.
 */

function open(method: string, path: string): ClientRequest {
  const signal = AbortSignal.timeout(60_000);
  const headers = { host: siteHost };
  return request({ host: '127.0.0.1', method, path, headers, agent: false, signal });
}

async function answerTo(sent: ClientRequest): Promise<string> {
  const [response]: IncomingMessage[] = await once(sent, 'response');
  if (response?.statusCode !== 200) throw new Error(`status ${response?.statusCode}`);
  return text(response);
}

async function upload(): Promise<string> {
  const [pieces, piece] = [250, Buffer.alloc(100_000)];
  const sent = open('POST', '/upload');
  const send = async (): Promise<void> => {
    for (let i = 0; i < pieces && !sent.destroyed; i += 1) await pause(100, sent.write(piece));
    sent.end();
  };
  const [bytes] = await Promise.all([answerTo(sent), send()]);
  if (Number(bytes) !== pieces * piece.length) throw new Error(`${bytes} bytes have arrived`);
  return bytes;
}

setInterval(() => void printVisit('request', () => answerTo(open('GET', '/up').end())), 50);
createInterface({ input: process.stdin })
  .on('close', () => process.exit())
  .on('line', (line) => {
    if (line === 'upload') void printVisit(line, upload);
    if (line === 'crash') void answerTo(open('POST', '/crash').end()).catch(() => undefined);
  });
