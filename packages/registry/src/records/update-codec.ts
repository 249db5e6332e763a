import type { UpdateGroup } from '@muster/core';
import type { StoredKey } from '../store/store.ts';
import { readOrigin } from './codec.ts';
import { parseRecord } from './fields.ts';
import type { Parsed } from './fields.ts';

/** @param nonce - as for `encodeUnit` */
export function encodeUpdateGroup(
  { slots, zone, window, settleMs, paused, origin }: Omit<UpdateGroup, 'name' | 'modRevision'>,
  nonce: string,
): string {
  return JSON.stringify({ slots, zone, window, settleMs, paused, origin, nonce });
}

export function parseUpdateGroup(name: string, stored: StoredKey): Parsed<UpdateGroup> {
  return parseRecord(stored.value, (f) => {
    const paused = f.optionalObject('paused');
    return {
      name,
      slots: f.count('slots'),
      ...f.optionalTexts('zone', 'window'),
      settleMs: f.count('settleMs'),
      ...(paused === undefined ? {} : { paused: readOrigin(paused) }),
      origin: readOrigin(f.object('origin')),
      modRevision: stored.modRevision,
    };
  });
}
