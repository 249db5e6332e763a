// dbus-next has no types for these modules. Its version is fixed in package.json.

declare module 'dbus-next/lib/marshall-compat.js' {
  import type { Message } from 'dbus-next';

  export function marshallMessage(message: Message): [bytes: Buffer, descriptors: number[]];
}

declare module 'dbus-next/lib/dbus-buffer.js' {
  export default class DBusBuffer {
    constructor(buffer: Buffer, start: number, endianness: number);
    readonly buffer: Buffer;
    pos: number;
    read: (this: DBusBuffer, signature: string) => unknown[];
    /** Advances the position to the next multiple of 2^power bytes. */
    align(power: number): void;
    readInt32(): number;
  }
}
