/** A validation error in a JSON record. Only `parseRecord` catches it. */
class Malformed extends Error {}

export type ParseResult<T> =
  | { readonly type: 'parsed'; readonly record: T }
  | { readonly type: 'malformed'; readonly problem: string };

/** Optional fields to spread into a record. It is undefined if empty, which spreads faster. */
type Some<Name extends string, T> = { [Key in Name]?: T } | undefined;

/** Parses a record. Anything that `read` refuses becomes a result of type `malformed`. */
export function parseRecord<T>(json: string, read: (fields: JsonFields) => T): ParseResult<T> {
  try {
    return { type: 'parsed', record: read(new JsonFields(parseJson(json), '')) };
  } catch (error) {
    if (error instanceof Malformed) return { type: 'malformed', problem: error.message };
    throw error;
  }
}

function parseJson(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    throw new Malformed(`is not JSON: ${JSON.stringify(json.slice(0, 40))}`);
  }
}

export function isJsonObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/**
 * Reads the fields of one JSON object and checks their types. Every method throws {Malformed}. A
 * schema library is not faster: the 40,000 records of a large cluster take 0.2 s to 0.3 s.
 */
export class JsonFields {
  readonly #values: Record<string, unknown>;
  readonly #path: string;

  constructor(value: unknown, path: string) {
    if (!isJsonObject(value)) throw new Malformed(`${path === '' ? 'it' : path} is not an object`);
    this.#values = value;
    this.#path = path;
  }

  text(name: string): string {
    const value = this.#values[name];
    if (typeof value !== 'string') throw this.#wrong(name, 'a text');
    return value;
  }

  textOrNull(name: string): string | null {
    return this.isNull(name) ? null : this.text(name);
  }

  optionalText(name: string): string | undefined {
    return this.#values[name] === undefined ? undefined : this.text(name);
  }

  /** Reads optional string fields, and returns those that are present. */
  optionalTexts<Name extends string>(...names: Name[]): Some<Name, string> {
    return this.#optional(names, (name) => this.text(name));
  }

  optionalCounts<Name extends string>(...names: Name[]): Some<Name, number> {
    return this.#optional(names, (name) => this.count(name));
  }

  /** Reads an optional nested object with `read`, and returns it under the same name. */
  optionalPart<Name extends string, T>(name: Name, read: (f: JsonFields) => T): Some<Name, T> {
    if (this.#values[name] === undefined) return undefined;
    return this.#optional([name], () => read(this.object(name)));
  }

  optionalLists<Name extends string>(...names: Name[]): Some<Name, string[]> {
    return this.#optional(names, (name) => this.listOfTexts(name));
  }

  /** Reads flags that are either true or absent, and returns those that are present. */
  marks<Name extends string>(...names: Name[]): Some<Name, true> {
    const marked = names.filter((name) => this.isMarked(name));
    return this.#optional(marked, () => true as const);
  }

  #optional<Name extends string, T>(names: Name[], read: (name: Name) => T): Some<Name, T> {
    let found: Some<Name, T>;
    for (const name of names) {
      if (this.#values[name] === undefined) continue;
      const all: { [Key in Name]?: T } = found ?? {};
      all[name] = read(name);
      found = all;
    }
    return found;
  }

  /** Reads a flag that is either true or absent. */
  isMarked(name: string): boolean {
    const value = this.#values[name];
    if (value === undefined || value === true) return value === true;
    throw this.#wrong(name, 'true');
  }

  matching(name: string, pattern: RegExp, what: string): string {
    const value = this.text(name);
    if (!pattern.test(value)) throw this.#wrong(name, what);
    return value;
  }

  /** Reads a number that is not negative. */
  amount(name: string): number {
    const value = this.#values[name];
    if (typeof value !== 'number' || !(value >= 0)) throw this.#wrong(name, 'a number');
    return value;
  }

  count(name: string, least = 0): number {
    const value = this.#values[name];
    if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < least) {
      throw this.#wrong(name, 'a whole number');
    }
    return value;
  }

  optionalCount(name: string): number | undefined {
    return this.#values[name] === undefined ? undefined : this.count(name);
  }

  flag(name: string): boolean {
    const value = this.#values[name];
    if (typeof value !== 'boolean') throw this.#wrong(name, 'true or false');
    return value;
  }

  has(name: string): boolean {
    return this.#values[name] !== undefined;
  }

  isNull(name: string): boolean {
    return this.#values[name] === null;
  }

  oneOf<const T extends string>(name: string, allowed: readonly T[]): T {
    const value = this.#values[name];
    const found = allowed.find((word) => word === value);
    if (found === undefined) throw this.#wrong(name, `one of ${allowed.join(', ')}`);
    return found;
  }

  object(name: string): JsonFields {
    return new JsonFields(this.#values[name], this.#at(name));
  }

  optionalObject(name: string): JsonFields | undefined {
    return this.#values[name] === undefined ? undefined : this.object(name);
  }

  listOfTexts(name: string): string[] {
    const value = this.#values[name];
    const isList = Array.isArray(value) && value.every((item) => typeof item === 'string');
    if (!isList) throw this.#wrong(name, 'a list of texts');
    return value;
  }

  listOfCounts(name: string): number[] {
    const value = this.#values[name];
    const isList = Array.isArray(value) && value.every((item) => Number.isSafeInteger(item));
    if (!isList) throw this.#wrong(name, 'a list of whole numbers');
    return value;
  }

  /** Reads an object of objects into a map, converting each value with `read`. */
  map<T>(name: string, read: (fields: JsonFields) => T): ReadonlyMap<string, T> {
    return new Map(this.object(name).each(read));
  }

  objects(name: string): JsonFields[] {
    const value = this.#values[name];
    if (!Array.isArray(value)) throw this.#wrong(name, 'a list');
    return value.map((item: unknown, i) => new JsonFields(item, `${this.#at(name)}[${i}]`));
  }

  /** Reads each field of this object, which has to be an object itself. */
  each<T>(read: (fields: JsonFields) => T): [string, T][] {
    return this.#names().map((key) => [key, read(this.object(key))]);
  }

  texts(name: string): Readonly<Record<string, string>> {
    const fields = this.object(name);
    return Object.fromEntries(fields.#names().map((key) => [key, fields.text(key)]));
  }

  textsOrNulls(name: string): Readonly<Record<string, string | null>> {
    const fields = this.object(name);
    return Object.fromEntries(fields.#names().map((key) => [key, fields.textOrNull(key)]));
  }

  #names(): string[] {
    return Object.keys(this.#values);
  }

  #at(name: string): string {
    return this.#path === '' ? name : `${this.#path}.${name}`;
  }

  #wrong(name: string, wanted: string): Malformed {
    const value = this.#values[name];
    const seen = value === undefined ? 'missing' : JSON.stringify(value).slice(0, 40);
    return new Malformed(`${this.#at(name)} must be ${wanted}, is ${seen}`);
  }
}
