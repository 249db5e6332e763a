import { MessageType } from 'dbus-next';
import type { Message } from 'dbus-next';
import { marshallMessage } from 'dbus-next/lib/marshall-compat.js';

/** Byte offsets of the body's length and the serial number in a D-Bus message header. */
const bodyLengthAt = 4;
const serialAt = 8;
/** Bounds the cache of headers, which would otherwise grow with each unit's object path. */
const maxHeaders = 64;

/** Encodes D-Bus calls that have only string arguments, reusing each method's cached header. */
export class CallEncoder {
  readonly #headers = new Map<string, Buffer>();

  /** Returns the encoded call, or null if the message is not a call with only string arguments. */
  encode(message: Message): Buffer | null {
    const { type, serial, signature, flags, destination, path, member } = message;
    const body: readonly unknown[] = message.body;
    const isSimple = type === MessageType.METHOD_CALL && signature === 's'.repeat(body.length);
    if (!isSimple || serial === null || !body.every(isText)) return null;
    const key = `${flags} ${destination} ${path} ${message.interface} ${member} ${signature}`;
    const header = this.#headers.get(key);
    if (header !== undefined) return fillIn(header, serial, body);
    const [bytes] = marshallMessage(message);
    if (this.#headers.size >= maxHeaders) this.#headers.clear();
    this.#headers.set(key, bytes.subarray(0, bytes.length - bytes.readUInt32LE(bodyLengthAt)));
    return bytes;
  }
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && !value.includes('\0');
}

/** Appends the arguments to a header. A string is an aligned 4-byte length, UTF-8 and a zero. */
function fillIn(header: Buffer, serial: number, body: readonly string[]): Buffer {
  const room = body.reduce((sum, text) => sum + 8 + Buffer.byteLength(text), header.length);
  const bytes = Buffer.allocUnsafe(room).fill(0);
  let end = header.copy(bytes);
  for (const text of body) {
    const start = (end + 3) & ~3;
    const length = bytes.write(text, start + 4);
    end = bytes.writeUInt32LE(length, start) + length + 1;
  }
  bytes.writeUInt32LE(end - header.length, bodyLengthAt);
  bytes.writeUInt32LE(serial, serialAt);
  return bytes.subarray(0, end);
}
