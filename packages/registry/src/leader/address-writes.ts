import type { AddressChange } from '@muster/core';
import { etcdLimits } from '../records/conditional-writes.ts';
import type { ConditionalWrite } from '../records/conditional-writes.ts';
import { encodeAddress } from '../records/discovery-codec.ts';
import type { Keys } from '../records/keys.ts';
import { inParts, put, remove } from '../store/store.ts';

/** An address with the most ports has 18 kB, so that this many fit into a transaction. */
const partSize = etcdLimits.maxOps / 2;

/** Removals come last, so that a name does not vanish between the parts of a large change. */
export function addressWrites(keys: Keys, change: AddressChange): ConditionalWrite[] {
  const keyOn = (machine: string): string => keys.address(change.unit, machine);
  const ops = [
    ...change.put.map((address) => put(keyOn(address.machine), encodeAddress(address))),
    ...change.remove.map(keyOn).map(remove),
  ];
  return inParts(ops, partSize).map((part) => ({ expect: new Map(), ops: part, nonce: null }));
}
