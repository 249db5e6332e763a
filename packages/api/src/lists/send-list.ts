import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { sendJsonText } from '../http/exchange.ts';
import type { Exchange } from '../http/exchange.ts';

const largestPlainBytes = 64 * 1024;
/** Answers to `?since=` are asked for after each change, and repeat all that is pending. */
const largestPlainChange = 4 * 1024;

/** The compressed form lives as long as its text, which is kept for one revision. */
const compressed = new WeakMap<Buffer, Promise<Buffer>>();

/** Sends the JSON text of a list, with gzip if it is long and the client accepts that. */
export async function sendList({ req, res, query }: Exchange, text: Buffer): Promise<void> {
  if (text.length <= (query.has('since') ? largestPlainChange : largestPlainBytes))
    return sendJsonText(res, 200, text);
  res.setHeader('Vary', 'Accept-Encoding');
  if (!acceptsGzip(req.headers['accept-encoding'] ?? '')) return sendJsonText(res, 200, text);
  const compressing = compressed.get(text) ?? promisify(gzip)(text);
  compressed.set(text, compressing);
  const body = await compressing;
  res.setHeader('Content-Encoding', 'gzip');
  sendJsonText(res, 200, body);
}

function acceptsGzip(header: string): boolean {
  return header.split(',').some((entry) => {
    const [coding, weight = 'q=1'] = entry.split(';').map((part) => part.trim().toLowerCase());
    return coding === 'gzip' && Number(weight.slice('q='.length)) > 0;
  });
}
