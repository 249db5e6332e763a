import type { IncomingMessage } from 'node:http';
import { RequestError } from '@muster/control/common/errors';
import type { Clock } from '@muster/core/runtime/clock';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { sendStream } from './exchange.ts';
import type { HttpExchange } from './exchange.ts';

export const binaryContentType = 'application/octet-stream';

const tickMs = 2000;
/** A client that neither sends nor reads for this long is dropped. */
const stallMs = 60_000;

const transfers = new WeakSet<IncomingMessage>();

/** Whether a request is a `BinaryTransfer`, and so exempt from the server's request timeout. */
export function isBinaryTransfer(req: IncomingMessage): boolean {
  return transfers.has(req);
}

/** For a binary body the handler sends `100 Continue`, so that a refused client uploads nothing. */
export function hasBinaryBody({ headers }: IncomingMessage): boolean {
  return headers['content-type'] === binaryContentType;
}

/**
 * A request whose body or response may be of any size and take any time. Until the response begins,
 * the client gets `102 Processing` every few seconds, so that it can detect a dead server.
 */
export class BinaryTransfer {
  readonly #exchange: HttpExchange;
  readonly #clock: Clock;
  #body: AsyncIterator<unknown> | null = null;
  #unread: Buffer = Buffer.alloc(0);
  /** When the server began to wait for the client, in boot-clock ms. Null if it is not waiting. */
  #waitingSince: number | null = null;

  private constructor(exchange: HttpExchange, clock: Clock) {
    this.#exchange = exchange;
    this.#clock = clock;
  }

  static async run<Result>(
    exchange: HttpExchange,
    clock: Clock,
    answer: (transfer: BinaryTransfer) => Promise<Result>,
  ): Promise<Result> {
    const transfer = new BinaryTransfer(exchange, clock);
    const done = new AbortController();
    transfers.add(exchange.req);
    void transfer.#watch(done.signal);
    try {
      return await answer(transfer);
    } finally {
      done.abort();
      void transfer.#discardRest();
    }
  }

  /**
   * Reads exactly `length` bytes of the body.
   * @throws {InvalidInputError} if it has fewer
   */
  async take(length: number): Promise<Buffer> {
    const bytes = await this.takeUpTo(length);
    if (bytes.length < length) throw new InvalidInputError('the body ends too early');
    return bytes;
  }

  /** Reads `length` bytes of the body, or fewer if the body ends. */
  async takeUpTo(length: number): Promise<Buffer> {
    const pieces: Buffer[] = [];
    for (let left = length; left > 0;) {
      const piece = await this.#next();
      if (piece === null) break;
      pieces.push(piece.subarray(0, left));
      this.#unread = piece.subarray(left);
      left -= piece.length;
    }
    return Buffer.concat(pieces);
  }

  /** Yields the rest of the body. */
  async *rest(): AsyncGenerator<Uint8Array> {
    for (let piece = await this.#next(); piece !== null; piece = await this.#next()) yield piece;
  }

  /** Answers with these bytes, no faster than the client reads them. */
  send(chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<void> {
    const head = { status: 200, contentType: binaryContentType, follow: false };
    return sendStream(this.#exchange, this.#timed(chunks), head);
  }

  async *#timed(
    chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  ): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      // Large chunks are sent in parts, so that a slow client does not count as stalled.
      for (let at = 0; at < chunk.length; at += 256 * 1024) {
        this.#waitingSince = this.#clock.monotonic();
        yield chunk.subarray(at, at + 256 * 1024);
        this.#waitingSince = null;
      }
    }
  }

  async #next(): Promise<Buffer | null> {
    const unread = this.#unread;
    this.#unread = unread.subarray(unread.length);
    if (unread.length > 0) return unread;
    this.#body ??= this.#openBody();
    this.#waitingSince = this.#clock.monotonic();
    try {
      const { value } = await this.#body.next();
      return Buffer.isBuffer(value) ? value : null;
    } catch (cause) {
      throw new InvalidInputError('the connection broke before the end of the body', { cause });
    } finally {
      this.#waitingSince = null;
    }
  }

  #openBody(): AsyncIterator<unknown> {
    const { req, res } = this.#exchange;
    if (!hasBinaryBody(req)) {
      throw new RequestError('content-type', `Content-Type must be ${binaryContentType}`);
    }
    if (req.headers.expect !== undefined && req.httpVersion === '1.1') res.writeContinue();
    return req.iterator({ destroyOnReturn: false });
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const { req, res } = this.#exchange;
    for (;;) {
      await this.#clock.sleep(tickMs, signal);
      if (signal.aborted) return;
      const now = this.#clock.monotonic();
      if (now - (this.#waitingSince ?? now) >= stallMs) return void res.destroy();
      if (!res.headersSent && req.httpVersion === '1.1') res.writeProcessing();
    }
  }

  /** Drains the body. A client that is still sending would otherwise miss the response. */
  async #discardRest(): Promise<void> {
    if (this.#body === null) return;
    await this.#body.return?.().catch(() => undefined);
    this.#exchange.req.resume();
  }
}
