import { parseRecord, recordVersion } from '@muster/core';
import type { Leader, ParseResult } from '@muster/core';
import type { StoredKey } from '../store/store.ts';
import * as field from './fields.ts';
import { pickFields } from './table-codec.ts';

const leaderFields: field.FieldReaderTable<Omit<Leader, 'createRevision'>> = {
  machine: field.text,
  apiUrl: field.nullable(field.text),
  recordVersion: field.optional(field.count),
  at: field.optional(field.count),
  isCompactionRefused: field.trueOrAbsent,
};
const readLeader = field.tableReader(leaderFields);

export function encodeLeader(
  leader: Omit<Leader, 'createRevision' | 'recordVersion'>,
  nonce: string,
): string {
  return JSON.stringify({ ...pickFields(leaderFields, { ...leader, recordVersion }), nonce });
}

export function parseLeader({ value, createRevision }: StoredKey): ParseResult<Leader> {
  return parseRecord(value, (f) => ({ ...readLeader(f), createRevision }));
}
