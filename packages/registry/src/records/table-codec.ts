import { parseRecord } from '@muster/core/text/json-fields';
import type { ParseResult } from '@muster/core/text/json-fields';
import type { StoredKey } from '../store/store.ts';
import { tableReader } from './fields.ts';
import type { FieldReaderTable } from './fields.ts';

/** The fields of a record that its value holds. The others come from its key and from etcd. */
type Value<T, KeyField extends keyof T = never> = Omit<T, KeyField | 'modRevision'>;

export interface Encoders<T, KeyField extends keyof T = never> {
  /** @param nonce - lets the writer recognize its own write if the response was lost */
  readonly encode: (record: Value<T, KeyField> & Partial<T>, nonce: string) => string;
  readonly encodeWithoutNonce: (record: Value<T, KeyField> & Partial<T>) => string;
}

/** Builds the codec of a record that takes no field from its key. */
export function singletonCodec<T>(
  table: FieldReaderTable<Value<T>>,
): Encoders<T> & { readonly parse: (stored: StoredKey) => ParseResult<T> } {
  const parse = parserOf<T>(table);
  return { ...encodersOf(table), parse: (stored) => parse({}, stored) };
}

/** Builds the codec of a record whose field `keyField` is the last part of its key. */
export function namedCodec<T, KeyField extends keyof T>(
  keyField: KeyField,
  table: FieldReaderTable<Value<T, KeyField>>,
): Encoders<T, KeyField> & { readonly parse: (name: string, stored: StoredKey) => ParseResult<T> } {
  const parse = parserOf<T>(table);
  return { ...encodersOf(table), parse: (name, stored) => parse({ [keyField]: name }, stored) };
}

/** Builds the codec of a record whose key names a unit and a machine. */
export function unitOnMachineCodec<T extends Record<'unit' | 'machine', string>>(
  table: FieldReaderTable<Value<T, 'unit' | 'machine'>>,
): Encoders<T, 'unit' | 'machine'> & {
  readonly parse: (at: Pick<T, 'unit' | 'machine'>, stored: StoredKey) => ParseResult<T>;
} {
  const parse = parserOf<T>(table);
  return {
    ...encodersOf(table),
    parse: ({ unit, machine }, stored) => parse({ unit, machine }, stored),
  };
}

/** Returns the fields of `record` that `table` names. Its order is that of the stored JSON. */
export function pickFields(table: object, record: object): Record<string, unknown> {
  const picked: Record<string, unknown> = {};
  for (const name in table) {
    const value = (record as Record<string, unknown>)[name];
    if (value !== undefined) picked[name] = value;
  }
  return picked;
}

function encodersOf(table: object) {
  return {
    encode: (record: object, nonce: string): string => {
      const picked = pickFields(table, record);
      picked['nonce'] = nonce;
      return JSON.stringify(picked);
    },
    encodeWithoutNonce: (record: object): string => JSON.stringify(pickFields(table, record)),
  };
}

function parserOf<T>(table: object): (keyFields: object, stored: StoredKey) => ParseResult<T> {
  const read = tableReader<{ modRevision?: number }>(
    table as FieldReaderTable<{ modRevision?: number }>,
  );
  return (keyFields, { value, modRevision }) =>
    parseRecord(value, (f) => {
      const record = read(f, keyFields);
      record.modRevision = modRevision;
      return record as T;
    });
}
