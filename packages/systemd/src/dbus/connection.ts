import { EventEmitter } from 'node:events';
import { Socket } from 'node:net';
import { inspect } from 'node:util';
import { SystemdUnavailableError } from '@muster/core/runtime/errors';
import { DBusError, Message, MessageFlag, MessageType, Variant, sessionBus } from 'dbus-next';
import type { MessageBus } from 'dbus-next';
import { translateBusError } from './bus-errors.ts';

export interface BusCall {
  readonly destination: string;
  readonly path: string;
  readonly interface: string;
  readonly member: string;
  /** The D-Bus signature of `body`. It is omitted for a method without arguments. */
  readonly signature?: string;
  readonly body?: readonly unknown[];
  /**
   * Marks a call that blocks the receiver, as a daemon-reload does. Its timeout is at least 30 s,
   * and calls behind it get more time too. It is batched with the other calls of this turn of the
   * event loop.
   */
  readonly isSlow?: boolean;
}

export interface BusSignal {
  readonly member: string;
  readonly body: readonly unknown[];
}

export interface ConnectionOptions {
  /** In the format of DBUS_SESSION_BUS_ADDRESS, such as `unix:path=/run/dbus/system_bus_socket`. */
  readonly address: string;
  /** Called while a batch of messages is being parsed. It must not throw. */
  readonly onSignal?: (signal: BusSignal) => void;
  /** Returns the timeout for a call that begins now, in ms. */
  readonly callLimitMs?: () => number;
}

export const minCallLimitMs = 5_000;
const slowLimitMs = 30_000;
const helloSerial = 1;
const unbatchedCalls = 2;

/**
 * Converts a body to plain data without Variant and BigInt. 64-bit numbers become numbers, which
 * are exact below 2^53. The largest unsigned one becomes null, because systemd uses it for "not
 * set". `ay` stays a Buffer.
 */
function plain(value: unknown): unknown {
  if (value instanceof Variant) return plain(value.value);
  if (typeof value === 'bigint') return value === 0xffff_ffff_ffff_ffffn ? null : Number(value);
  if (Array.isArray(value)) return value.map(plain);
  if (value === null || typeof value !== 'object' || Buffer.isBuffer(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, plain(item)]));
}

/** Returns the body as plain data. Only variants and 64-bit numbers need a conversion. */
function plainBody(message: Message): readonly unknown[] {
  const body: readonly unknown[] = message.body;
  return /[vxt]/.test(message.signature) ? body.map(plain) : body;
}

/**
 * One connection to a message bus. After its first failure it is dead, and all pending calls are
 * rejected. Every call has a timeout, which also ends the connection.
 */
export class BusConnection {
  readonly #bus: MessageBus;
  readonly #stream: Socket;
  readonly #callLimitMs: () => number;
  readonly #pending = new Set<(error: SystemdUnavailableError) => void>();
  /** Resolves with the reason when the connection is dead. Never rejects. */
  readonly down: Promise<SystemdUnavailableError>;
  #announceDown: (error: SystemdUnavailableError) => void = () => undefined;
  #failure: SystemdUnavailableError | null = null;
  #slowCalls = 0;

  /** Starts to connect. @throws when the address is not valid */
  constructor(options: ConnectionOptions) {
    this.#callLimitMs = options.callLimitMs ?? (() => minCallLimitMs);
    this.down = new Promise((resolve) => {
      this.#announceDown = resolve;
    });
    this.#bus = sessionBus({ busAddress: options.address });
    this.#bus.on('error', (error: unknown) => this.#fail(`its connection failed: ${text(error)}`));
    this.#bus.on('message', (message) => {
      if (message.type === MessageType.SIGNAL)
        options.onSignal?.({ member: message.member, body: plainBody(message) });
    });
    // dbus-next does not report it when the other side closes the connection normally.
    const inner = privatePart(this.#bus, '_connection', EventEmitter);
    this.#stream = privatePart(inner, 'stream', Socket);
    inner.on('end', () => this.#fail('it closed the connection'));
    this.#stream.on('close', () => this.#fail('the connection was closed'));
    this.#guardHello();
  }

  /** Resolves when calls can be made. @throws {SystemdUnavailableError} */
  ready(): Promise<void> {
    return this.#limited('Hello', this.#callLimitMs(), (resolve) => {
      this.#bus.on('connect', resolve);
    });
  }

  /**
   * Calls a method, and returns the body of the response as plain data.
   * @throws {SystemdUnavailableError} if there was no response; the connection is dead then
   * @throws {SystemdRefusedError} if the response is an error
   */
  call(call: BusCall): Promise<readonly unknown[]> {
    const what = [call.member, ...(call.body ?? []).filter((item) => typeof item === 'string')];
    const described = what.join(' ');
    const isSlow = call.isSlow === true;
    if (isSlow) this.#slowCalls += 1;
    // Send job requests in one write, because systemd orders only jobs that are queued together.
    if (isSlow || this.#pending.size >= unbatchedCalls) this.#batchWrites();
    const limitMs = Math.max(isSlow ? slowLimitMs : 0, this.#callLimitMs());
    const answer = this.#limited<readonly unknown[]>(described, limitMs, (resolve, reject) => {
      this.#bus.call(toMessage(call)).then(
        (reply) => resolve(reply === null ? [] : plainBody(reply)),
        (error: unknown) => reject(this.#translate(described, error)),
      );
    });
    if (!isSlow) return answer;
    return answer.finally(() => {
      this.#slowCalls -= 1;
    });
  }

  /** Sends all further calls of this turn of the event loop in one write. */
  #batchWrites(): void {
    if (this.#stream.writableCorked > 0) return;
    this.#stream.cork();
    setImmediate(() => this.#stream.uncork());
  }

  close(): void {
    this.#fail('musterd closed it');
  }

  /** Runs `begin` with a timeout, which rejects the promise and closes the connection. */
  #limited<T>(
    what: string,
    limitMs: number,
    begin: (resolve: (value: T) => void, reject: (error: unknown) => void) => void,
  ): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      if (this.#failure !== null) throw this.#failure;
      const onTime = (): void => {
        // If this process was paused, the response may be waiting. Let the event loop read it
        // first.
        setImmediate(() => {
          if (!this.#pending.has(onDown)) return;
          if (this.#slowCalls > 0 && limitMs < slowLimitMs) timer = setTimeout(onTime, limitMs);
          else this.#fail(`${what} got no answer within ${limitMs / 1000} s`);
        });
      };
      let timer = setTimeout(onTime, limitMs);
      const settle = (): void => {
        clearTimeout(timer);
        this.#pending.delete(onDown);
      };
      const onDown = (error: unknown): void => {
        settle();
        reject(error);
      };
      this.#pending.add(onDown);
      const onAnswer = (value: T): void => {
        settle();
        resolve(value);
      };
      begin(onAnswer, onDown);
    });
  }

  #translate(what: string, error: unknown): unknown {
    if (error instanceof DBusError)
      return translateBusError(what, { name: error.type, text: error.text });
    if (this.#stream.writable) return error;
    this.#fail(`the connection is closed: ${text(error)}`);
    return this.#failure;
  }

  /**
   * Intercepts a refusal of Hello, as when the bus has too many connections. dbus-next would turn
   * it into an unhandled rejection, which ends the process.
   */
  #guardHello(): void {
    const handlers = privatePart(this.#bus, '_methodReturnHandlers', Object);
    const original = privatePart(handlers, helloSerial, Function);
    Reflect.set(handlers, helloSerial, (reply: Message) => {
      if (reply.type === MessageType.ERROR)
        this.#fail(`it refused the connection: ${reply.errorName}`);
      else Reflect.apply(original, undefined, [reply]);
    });
  }

  #fail(reason: string): void {
    if (this.#failure !== null) return;
    const failure = new SystemdUnavailableError(`the message bus is not available: ${reason}`);
    this.#failure = failure;
    this.#stream.destroy();
    for (const reject of Array.from(this.#pending)) reject(failure);
    this.#announceDown(failure);
  }
}

function toMessage({ body = [], ...call }: BusCall): Message {
  return new Message({ flags: MessageFlag.NO_AUTO_START, signature: '', body: [...body], ...call });
}

function text(error: unknown): string {
  return Error.isError(error) ? error.message : inspect(error);
}

function privatePart<T>(
  owner: object,
  key: string | number,
  type: abstract new (...args: never[]) => T,
): T {
  const value: unknown = Reflect.get(owner, key);
  if (value instanceof type) return value;
  throw new Error(`this version of dbus-next is not supported: its part ${key} is no ${type.name}`);
}
