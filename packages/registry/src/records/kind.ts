import type { ChangedRecords, ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Log } from '@muster/core/runtime/log';
import type { ParseResult } from '@muster/core/text/json-fields';
import type { StoredKey } from '../store/store.ts';

/** The variable parts of a key, by name. The part `number` is a positive integer. */
export type KeyParts<Name extends string = string> = {
  readonly [Each in Name]: Each extends 'number'
    ? number
    : string extends Each
      ? string | number
      : string;
};

/** Says where the records of a kind appear. Without any of these, they are only read directly. */
interface Uses {
  /** The field of `ClusterSnapshot` that holds the records of this kind. */
  readonly field?: keyof ClusterSnapshot;
  /** The field of `ChangedRecords` that names the changed records of this kind. */
  readonly changed?: Exclude<keyof ChangedRecords, 'isAll'>;
  /** Whether the history reports changes of this kind. `RecordChange` then needs a line for it. */
  readonly hasEvents?: true;
}

/** An entry of the table in kinds.ts. */
export interface RecordKind<
  Names extends readonly string[] = readonly string[],
  T = unknown,
> extends Uses {
  /** The first part of the key, after the prefix. For a single record it may have several parts. */
  readonly head: string;
  /** The names of the key's variable parts, which follow `head`. */
  readonly names: Names;
  /** The key parts by which the snapshot's outer and inner maps index the records. */
  readonly outer?: string;
  readonly inner?: string;
  parse(parts: KeyParts<Names[number]>, stored: StoredKey): ParseResult<T>;
}

/** Describes a record that exists once, with the key `head`. */
export function singletonRecordKind<T, const U extends Uses>(
  head: string,
  parse: (stored: StoredKey) => ParseResult<T>,
  uses: U,
): NoInfer<RecordKind<[], T> & U> {
  return { head, names: [], parse: (_, stored) => parse(stored), ...uses };
}

/** Describes records with the key `head/<name>`. */
export function namedRecordKind<Name extends string, T, const U extends Uses>(
  [head, name]: readonly [string, Name],
  parse: (name: KeyParts<Name>[Name], stored: StoredKey) => ParseResult<T>,
  uses: U,
): NoInfer<RecordKind<[Name], T> & U> {
  return { head, names: [name], outer: name, parse: (at, s) => parse(at[name], s), ...uses };
}

/** Describes records with the key `head/<first>/<second>`. Snapshots index them by unit first. */
export function twoPartRecordKind<
  First extends string,
  Second extends string,
  T,
  const U extends Uses,
>(
  [head, first, second]: readonly [string, First, Second],
  parse: (parts: KeyParts<NoInfer<First | Second>>, stored: StoredKey) => ParseResult<T>,
  uses: U,
): NoInfer<RecordKind<[First, Second], T> & U> {
  const [outer, inner] = second === 'unit' ? [second, first] : [first, second];
  return { head, names: [first, second], outer, inner, parse, ...uses };
}

export type RecordOf<K extends RecordKind> = K extends RecordKind<K['names'], infer T> ? T : never;

/** Returns the parsed record, or null if the key does not exist or its value is damaged. */
export function recordOrNull<T>(parsed: ParseResult<T> | undefined): T | null {
  return parsed?.type === 'parsed' ? parsed.record : null;
}

/** Returns the parsed record, or logs that it is damaged and returns undefined. */
export function recordOrWarn<T>(parsed: ParseResult<T>, key: string, log: Log): T | undefined {
  if (parsed.type === 'parsed') return parsed.record;
  log.warn({ key, problem: parsed.problem }, 'a record in etcd does not parse; it is left alone');
  return undefined;
}
