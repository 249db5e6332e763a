import protobuf from 'protobufjs/minimal.js';
import type { Long } from 'protobufjs/minimal.js';

/**
 * Makes the 64-bit numbers of protobufjs print themselves through BigInt. Each response of etcd has
 * IDs of 19 digits, for which the library's own division takes hundreds of calls. That keeps V8's
 * optimizing compiler busy, and in memory, on an idle machine.
 */
export function printLongsWithBigInt(): void {
  protobuf.util.Long.prototype.toString = function (this: Long, radix?: number): string {
    const signed = (BigInt(this.high | 0) << 32n) | BigInt(this.low >>> 0);
    return (this.unsigned ? BigInt.asUintN(64, signed) : signed).toString(radix);
  };
}
