import type { AddressChange } from '@muster/core';
import { etcdLimits } from '../records/conditional-writes.ts';
import type { ConditionalWrite } from '../records/conditional-writes.ts';
import { encodeAddress } from '../records/discovery-codec.ts';
import type { Keys } from '../records/keys.ts';
import type { Delete, Put } from '../store/store.ts';

/** An address with the most ports has 18 kB, so that this many fit into a transaction. */
const partSize = etcdLimits.maxOps / 2;

/** Removals come last, so that a name does not vanish between the parts of a large change. */
export function addressWrites(
  keys: Keys,
  { unit, put, remove }: AddressChange,
): ConditionalWrite[] {
  const ops = [
    ...put.map((address): Put => {
      const key = keys.address(unit, address.machine);
      return { type: 'put', key, value: encodeAddress(address), lease: null };
    }),
    ...remove.map((machine): Delete => ({ type: 'delete', key: keys.address(unit, machine) })),
  ];
  const parts: ConditionalWrite[] = [];
  for (let i = 0; i < ops.length; i += partSize) {
    parts.push({ expect: new Map(), ops: ops.slice(i, i + partSize), nonce: null });
  }
  return parts;
}
