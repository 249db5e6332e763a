import type { IncomingMessage, ServerResponse } from 'node:http';
import { RequestError } from '@muster/control/common/errors';
import { InvalidInputError, messageOf } from '@muster/core/runtime/errors';
import { ErrorWithHeaders } from './errors.ts';

/**
 * Large request bodies could exhaust musterd's heap. So there are limits for the size of a body,
 * for the number of values in it, and for the memory of all large bodies together.
 */
const maxBodyBytes = 16 * 1024 * 1024;
/** A parsed JSON value takes up to 60 bytes of memory, however short its text is. */
const maxJsonValues = 500_000;
const maxTotalBytes = 24 * 1024 * 1024;
/** Bodies up to this size are always accepted, and do not count towards `maxTotalBytes`. */
const smallBodyBytes = 256 * 1024;

/** The parts of an `Exchange` that are needed to read its body. */
interface BodySource {
  readonly req: IncomingMessage;
  readonly res: ServerResponse;
  readonly bodies: BodyMemoryLimit;
}

/** Limits the memory for large request bodies. A body counts until its request is answered. */
export class BodyMemoryLimit {
  #bytes = 0;

  /**
   * Registers the body of a request.
   * @returns a function to call with the size of the body so far; it throws {RequestError} 503 when
   *   other large bodies leave too little memory
   */
  begin(res: ServerResponse): (size: number) => void {
    let ownBytes = 0;
    let isOver = res.closed;
    res.once('close', () => {
      isOver = true;
      this.#bytes -= ownBytes;
    });
    return (size) => {
      if (isOver || size <= smallBodyBytes) return;
      if (this.#bytes - ownBytes + size > maxTotalBytes) {
        const message = 'this musterd is busy with other large requests; try again';
        throw new ErrorWithHeaders('busy', message, { Connection: 'close' });
      }
      this.#bytes += size - ownBytes;
      ownBytes = size;
    };
  }
}

const peeked = new WeakMap<IncomingMessage, unknown>();

/** Reads the body for a check before the handler, which then gets the same value from `readJson`. */
export async function peekJsonBody(source: BodySource): Promise<unknown> {
  const body = await readJson(source);
  peeked.set(source.req, body);
  return body;
}

/**
 * @throws {RequestError} 413, 415 or 503
 * @throws {InvalidInputError} when the body is not JSON
 */
export async function readJson(source: BodySource, maxBytes = maxBodyBytes): Promise<unknown> {
  if (peeked.has(source.req)) return peeked.get(source.req);
  const type = source.req.headers['content-type'] ?? '';
  if (!/^application\/json\s*(;|$)/i.test(type)) {
    throw new RequestError('content-type', 'Content-Type must be application/json');
  }
  const body = parseJson(await readBody(source, maxBytes));
  if (body.type === 'parsed') return body.value;
  throw new InvalidInputError(`the body is not JSON in UTF-8: ${body.why}`);
}

/**
 * @throws {RequestError} 413 when the body is larger than `maxBytes`, 503 when other large bodies
 *   leave too little memory
 */
export async function readBody(
  { req, res, bodies }: BodySource,
  maxBytes: number,
): Promise<Buffer> {
  const tooLarge = `the body is larger than ${maxBytes} bytes`;
  if (Number(req.headers['content-length'] ?? 0) > maxBytes) throw refuse(tooLarge);
  const chunks: Buffer[] = [];
  let size = 0;
  const grow = bodies.begin(res);
  // By default, leaving the loop would close the connection before the error response is sent.
  for await (const chunk of req.iterator({ destroyOnReturn: false })) {
    if (!Buffer.isBuffer(chunk)) continue;
    size += chunk.length;
    if (size > maxBytes) throw refuse(tooLarge);
    grow(size);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

type ParsedJson =
  | { readonly type: 'parsed'; readonly value: unknown }
  | { readonly type: 'malformed'; readonly why: string };

/** Parses JSON in UTF-8. @throws {RequestError} 413 when it has too many keys and values */
export function parseJson(bytes: Uint8Array): ParsedJson {
  if (hasMoreValues(bytes, maxJsonValues)) {
    throw refuse(`the body has more than ${maxJsonValues} keys and values`);
  }
  try {
    const text = new TextDecoder('utf-8', { fatal: true }).decode(bytes);
    return { type: 'parsed', value: JSON.parse(text) };
  } catch (error) {
    return { type: 'malformed', why: messageOf(error) };
  }
}

/** Counts the keys and values without parsing. All but the first follow `[`, `{`, `,` or `:`. */
function hasMoreValues(bytes: Uint8Array, max: number): boolean {
  if (bytes.length <= max) return false;
  let count = 0;
  let isInString = false;
  for (let i = 0; i < bytes.length; i += 1) {
    const byte = bytes[i];
    if (isInString && byte === 0x5c) i += 1;
    else if (byte === 0x22) isInString = !isInString;
    else if (!isInString && (byte === 0x5b || byte === 0x7b || byte === 0x2c || byte === 0x3a)) {
      count += 1;
    }
  }
  return count > max;
}

function refuse(message: string): RequestError {
  // The rest of the body is not read, so the connection cannot be used for another request.
  return new ErrorWithHeaders('too-large', message, { Connection: 'close' });
}
