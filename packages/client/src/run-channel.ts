import type { Duplex } from 'node:stream';
import { messageOf } from '@muster/core/runtime/errors';

/** The value of the HTTP header `Upgrade` for the connection of `musterctl run`. */
export const execUpgradeHeader = 'muster-run';

/** A frame is its type (one byte, an index in this list), its length (four), and its content. */
const frameTypes = [
  'ping',
  'taken',
  'open',
  'opened',
  'refused',
  'stdin',
  'stdout',
  'stderr',
  'resize',
  'stop',
  'result',
] as const;

type FrameType = (typeof frameTypes)[number];
type StreamName = 'stdin' | 'stdout' | 'stderr';
type MessageType = Exclude<FrameType, StreamName | 'ping' | 'taken'>;

interface Piece {
  readonly stream: StreamName;
  readonly data: Uint8Array;
}

const headBytes = 5;
const maxPieceBytes = 64 * 1024;
export const maxExecMessageBytes = 1024 * 1024;
/** The flow-control window: how many data frames may be sent but not yet acknowledged. */
const maxOpenPieces = 32;
/** Only a peer that acknowledges data without reading it can leave this much unsent. */
const maxUnsentBytes = 2 * maxOpenPieces * maxPieceBytes;
const maxSilentPings = 6;

/**
 * One end of the framed connection of `musterctl run`. It always reads its socket, and applies
 * backpressure by acknowledging data only when it is consumed. So pings and messages never wait
 * behind unread data.
 */
export class ExecFrameChannel {
  /** This resolves with a phrase that says why the connection has ended. */
  readonly closed: Promise<string>;
  readonly #socket: Duplex;
  readonly #pieces: Piece[] = [];
  readonly #waiting: (() => void)[] = [];
  #onMessage: (type: MessageType, json: string) => void = () => {};
  #unread: Buffer = Buffer.alloc(0);
  #openPieces = 0;
  #silentPings = 0;
  #reason = 'the connection was closed';

  constructor(socket: Duplex, pingMs = 5000) {
    this.#socket = socket;
    // The timeout counts pings, not time, so that a suspended process does not blame its peer.
    const timer = setInterval(() => {
      this.#silentPings += 1;
      if (this.#silentPings <= maxSilentPings) this.#write('ping');
      else this.close(`there was no answer for ${(maxSilentPings * pingMs) / 1000} s`);
    }, pingMs);
    socket.on('error', (error) => (this.#reason = messageOf(error)));
    socket.once('end', () => this.close());
    this.closed = new Promise((resolve) => {
      const end = (): void => {
        clearInterval(timer);
        this.#wake();
        resolve(this.#reason);
      };
      if (socket.destroyed) end();
      else socket.once('close', end);
    });
    socket.on('data', (bytes: Buffer) => {
      try {
        this.#receive(bytes);
      } catch (error) {
        this.close(messageOf(error));
      }
    });
    socket.pause();
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  /** Begins to read. If the listener throws, the channel is closed. */
  listen(onMessage: (type: MessageType, json: string) => void): void {
    this.#onMessage = onMessage;
    this.#socket.resume();
  }

  send(type: MessageType, message: object = {}): void {
    this.#write(type, Buffer.from(JSON.stringify(message)));
  }

  /** Resolves when all data is sent, or the channel is closed. Empty data ends `stdin`. */
  async write(stream: StreamName, data: Uint8Array): Promise<void> {
    for (let at = 0; at === 0 || at < data.length; at += maxPieceBytes) {
      while (this.#openPieces >= maxOpenPieces && !this.isClosed) await this.#change();
      this.#openPieces += 1;
      this.#write(stream, data.subarray(at, at + maxPieceBytes));
    }
  }

  /** Yields all pieces that arrive before the channel is closed. */
  async *pieces(): AsyncGenerator<Piece> {
    while (this.#pieces.length > 0 || !this.isClosed) {
      const piece = this.#pieces.shift();
      if (piece === undefined) await this.#change();
      else {
        this.#write('taken');
        yield piece;
      }
    }
  }

  /** Discards unsent data, so the receiver of the last message should close, not its sender. */
  close(reason = this.#reason): void {
    if (!this.isClosed) this.#reason = reason;
    this.#socket.destroy();
  }

  #write(type: FrameType, content: Uint8Array = new Uint8Array()): void {
    if (!this.#socket.writable) return;
    const head = Buffer.alloc(headBytes, frameTypes.indexOf(type));
    head.writeUInt32BE(content.length, 1);
    this.#socket.write(Buffer.concat([head, content]));
    if (this.#socket.writableLength > maxUnsentBytes) this.close('the other side does not read');
  }

  #receive(bytes: Buffer): void {
    this.#silentPings = 0;
    let rest = this.#unread.length === 0 ? bytes : Buffer.concat([this.#unread, bytes]);
    while (rest.length >= headBytes && !this.isClosed) {
      const end = headBytes + rest.readUInt32BE(1);
      if (end > headBytes + maxExecMessageBytes) throw new Error('a frame is too large');
      if (rest.length < end) break;
      this.#take(frameTypes[rest.readUInt8(0)], rest.subarray(headBytes, end));
      rest = rest.subarray(end);
    }
    this.#unread = rest;
    this.#wake();
  }

  #take(type: FrameType | undefined, data: Buffer): void {
    // Later versions may add types of frames.
    if (type === undefined || type === 'ping') return;
    if (type === 'taken') this.#openPieces -= 1;
    else if (type === 'stdin' || type === 'stdout' || type === 'stderr') {
      if (this.#pieces.length >= maxOpenPieces || data.length > maxPieceBytes) {
        throw new Error('the other side has sent more than it may');
      }
      this.#pieces.push({ stream: type, data });
    } else this.#onMessage(type, data.toString());
  }

  #change(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}
