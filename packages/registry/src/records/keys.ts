import { InvalidInputError } from '@muster/core/runtime/errors';
import { prefixRange } from '../store/store.ts';
import type { KeyRange } from '../store/store.ts';
import type { KeyParts, RecordKind } from './kind.ts';
import { recordKinds } from './kinds.ts';
import type { RecordKindName, RecordKinds } from './kinds.ts';

/** The key of a single record, or a function that builds a key from its parts. */
type KeyBuilder<Names extends readonly string[]> = Names extends []
  ? string
  : (...parts: { [I in keyof Names]: KeyParts<Names[I]>[Names[I]] }) => string;

type KindKeys = { readonly [K in RecordKindName]: KeyBuilder<RecordKinds[K]['names']> };

/** Builds the keys of all records. Each kind in kinds.ts has a member, like `keys.unit(name)`. */
export interface EtcdKeyBuilder extends KindKeys {
  readonly all: KeyRange;
  /** Returns the keys of a kind, or only those whose first part is `first`. */
  range(kind: RecordKindName, first?: string): KeyRange;
  /** Splits a key into its kind and parts. Those of other prefixes or versions are `unknown`. */
  path(key: string): ParsedKey;
  /** CAs and tokens are stored outside of `all`, so that no list, event or worker can read them. */
  readonly authorities: string;
  readonly routeAuthority: string;
  readonly accountKey: string;
  token(hash: string): string;
  readonly tokens: KeyRange;
  /** The values of credentials are secret, so they are stored outside of `all` too. */
  credentialValue(name: string): string;
}

export type ParsedKeyOf<K extends RecordKindName> = { readonly type: K } & KeyParts<
  RecordKinds[K]['names'][number]
>;
export type ParsedKey =
  { [K in RecordKindName]: ParsedKeyOf<K> }[RecordKindName] | { readonly type: 'unknown' };

const entries: readonly (readonly [string, RecordKind])[] = Object.entries(recordKinds);
const byHead = new Map(entries.map(([type, { head, names }]) => [head, { type, names }]));
const unknown = { type: 'unknown' } as const;

/** @throws {InvalidInputError} if the prefix does not look like `/muster` */
export function createKeyBuilder(prefix: string): EtcdKeyBuilder {
  if (!/^(\/[\w.-]+)+$/.test(prefix)) {
    throw new InvalidInputError(
      `etcd prefix "${prefix}": it must look like /muster (begin with a slash, not end with one)`,
    );
  }
  const under = `${prefix}/`;
  const builders = entries.map(([type, { head, names }]) => {
    const build = (first: string, second?: string | number): string =>
      second === undefined ? `${under}${head}/${first}` : `${under}${head}/${first}/${second}`;
    return [type, names.length === 0 ? under + head : build];
  });
  return {
    ...(Object.fromEntries(builders) as KindKeys),
    all: prefixRange(under),
    range: (kind, first) =>
      prefixRange(`${under}${recordKinds[kind].head}/${first === undefined ? '' : `${first}/`}`),
    path: (key) => (key.startsWith(under) ? parsePath(key, under.length) : unknown),
    authorities: `${prefix}.ca/authorities`,
    routeAuthority: `${prefix}.ca/routes`,
    accountKey: `${prefix}.ca/acme`,
    token: (hash) => `${prefix}.ca/token/${hash}`,
    tokens: prefixRange(`${prefix}.ca/token/`),
    credentialValue: (name) => `${prefix}.credentials/${name}`,
  };
}

/** Parses a key without splitting it into an array, because this runs for each key that is read. */
function parsePath(key: string, start: number): ParsedKey {
  let end = endOfPart(key, start);
  let kind = byHead.get(key.slice(start, end));
  if (kind === undefined) [kind, end] = [byHead.get(key.slice(start)), key.length];
  if (kind === undefined || key.endsWith('/')) return unknown;
  const path: Record<string, string | number> = { type: kind.type };
  for (const name of kind.names) {
    if (end === key.length) return unknown;
    const from = end + 1;
    end = endOfPart(key, from);
    const part = key.slice(from, end);
    if (name === 'number' && !/^[1-9]\d{0,14}$/.test(part)) return unknown;
    path[name] = name === 'number' ? Number(part) : part;
  }
  return end === key.length ? (path as ParsedKey) : unknown;
}

function endOfPart(key: string, from: number): number {
  const slash = key.indexOf('/', from);
  return slash < 0 ? key.length : slash;
}
