import type { UnitWrite } from '@muster/core';
import { newNonce } from '../store/nonce.ts';
import type { Delete, Put } from '../store/store.ts';
import { encodeUnit } from './codec.ts';
import type { ConditionalWrite } from './conditional-writes.ts';
import type { Keys } from './keys.ts';

/** Writes a unit together with its file, or destroys it. */
export function unitChange(
  keys: Keys,
  { name, expect, set, destroyedBy }: UnitWrite,
): ConditionalWrite {
  const key = keys.unit(name);
  const expected = new Map([[key, expect]]);
  if (set === null) {
    const destroy: ConditionalWrite = {
      expect: expected,
      ops: [{ type: 'delete', key }],
      nonce: null,
    };
    if (destroyedBy === undefined) return destroy;
    return { ...destroy, audit: [{ type: 'destroyed', unit: name, origin: destroyedBy }] };
  }
  const nonce = newNonce();
  const ops: (Put | Delete)[] = [
    { type: 'put', key: keys.file(set.hash), value: set.file, lease: null },
    { type: 'put', key, value: encodeUnit(set, nonce), lease: null },
  ];
  return { expect: expected, ops, nonce };
}
