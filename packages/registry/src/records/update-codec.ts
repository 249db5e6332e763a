import { parseRecord } from '@muster/core';
import type { Parsed, UpdateGroup } from '@muster/core';
import type { StoredKey } from '../store/store.ts';
import { readOrigin } from './codec.ts';

/** @param nonce - as for `encodeUnit` */
export function encodeUpdateGroup(
  { slots, zone, window, settleMs, paused, origin }: Omit<UpdateGroup, 'name' | 'modRevision'>,
  nonce: string,
): string {
  return JSON.stringify({ slots, zone, window, settleMs, paused, origin, nonce });
}

export function parseUpdateGroup(name: string, stored: StoredKey): Parsed<UpdateGroup> {
  return parseRecord(stored.value, (f) => ({
    name,
    slots: f.count('slots'),
    ...f.optionalTexts('zone', 'window'),
    settleMs: f.count('settleMs'),
    ...f.optionalPart('paused', readOrigin),
    origin: readOrigin(f.object('origin')),
    modRevision: stored.modRevision,
  }));
}
