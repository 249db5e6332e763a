import type { Origin } from '@muster/core/model/unit';
import type { JsonFields } from '@muster/core/text/json-fields';

/** Reads one field of a JSON object. Returns undefined if it is absent, and throws if damaged. */
export type Reader<T> = (f: JsonFields, name: string) => T;

/** Has a reader for each field of `T`. The compiler also requires one for each optional field. */
export type FieldReaderTable<T> = { readonly [Name in keyof Required<T>]: Reader<T[Name]> };

export const text: Reader<string> = (f, name) => f.text(name);
export const texts: Reader<string[]> = (f, name) => f.listOfTexts(name);
export const count: Reader<number> = (f, name) => f.count(name);
export const amount: Reader<number> = (f, name) => f.amount(name);
export const flag: Reader<boolean> = (f, name) => f.flag(name);
export const trueOrAbsent: Reader<true | undefined> = (f, name) => f.isMarked(name) || undefined;
export const origin = objectWith(readOrigin);

export function oneOf<const T extends string>(words: readonly T[]): Reader<T> {
  return (f, name) => f.oneOf(name, words);
}

export function optional<T>(read: Reader<T>): Reader<T | undefined> {
  return (f, name) => (f.has(name) ? read(f, name) : undefined);
}

export function nullable<T>(read: Reader<T>): Reader<T | null> {
  return (f, name) => (f.isNull(name) ? null : read(f, name));
}

export function object<T>(table: NoInfer<FieldReaderTable<T>>): Reader<T> {
  return objectWith(tableReader(table));
}

export function objectWith<T>(read: (f: JsonFields) => T): Reader<T> {
  return (f, name) => read(f.object(name));
}

export function objects<T>(table: NoInfer<FieldReaderTable<T>>): Reader<readonly T[]> {
  const read = tableReader<T>(table);
  return (f, name) => f.objects(name).map((each) => read(each));
}

/** Returns a function that reads the fields of a table, in its order, and adds them to `record`. */
export function tableReader<T>(table: FieldReaderTable<T>): (f: JsonFields, record?: object) => T {
  const entries = Object.entries<Reader<unknown>>(table).map(([name, read]) => ({ name, read }));
  return (f, record = {}) => {
    for (const { name, read } of entries) {
      const value = read(f, name);
      if (value !== undefined) (record as Record<string, unknown>)[name] = value;
    }
    return record as T;
  };
}

export function readOrigin(f: JsonFields): Origin {
  const commit = f.optionalText('commit');
  const by = f.text('by');
  return { by, ...(commit === undefined ? undefined : { commit }), ...readTimestampField(f) };
}

/** Reads the optional `at`. This runs for most records, and is faster than `optionalCounts`. */
export function readTimestampField(f: JsonFields): { at?: number } {
  const at = f.optionalCount('at');
  return at === undefined ? {} : { at };
}
