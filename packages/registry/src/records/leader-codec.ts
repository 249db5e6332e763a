import { parseRecord, recordVersion } from '@muster/core';
import type { Leader, Parsed } from '@muster/core';
import type { StoredKey } from '../store/store.ts';

export function encodeLeader(
  { machine, apiUrl, at, isCompactionRefused }: Omit<Leader, 'createRevision' | 'recordVersion'>,
  nonce: string,
): string {
  return JSON.stringify({ machine, apiUrl, recordVersion, at, isCompactionRefused, nonce });
}

export function parseLeader(stored: StoredKey): Parsed<Leader> {
  return parseRecord(stored.value, (f) => ({
    machine: f.text('machine'),
    apiUrl: f.textOrNull('apiUrl'),
    ...f.optionalCounts('recordVersion', 'at'),
    ...f.marks('isCompactionRefused'),
    createRevision: stored.createRevision,
  }));
}
