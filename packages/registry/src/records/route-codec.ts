import type { CaKeyPair } from '@muster/core/model/access';
import type { AcmeAccount, ProxyReport, RouteHost, RoutePath } from '@muster/core/model/route';
import { ConflictError } from '@muster/core/runtime/errors';
import { parseRecord } from '@muster/core/text/json-fields';
import type { JsonFields, ParseResult } from '@muster/core/text/json-fields';
import type { StoredKey } from '../store/store.ts';
import * as field from './fields.ts';
import { namedCodec, singletonCodec } from './table-codec.ts';

export const routePathFields: field.FieldReaderTable<RoutePath> = {
  path: field.text,
  isPlain: field.flag,
  wasPlain: field.trueOrAbsent,
  auth: field.optional(field.texts),
  allow: field.optional(field.texts),
  redirectTo: field.optional(field.text),
  hasAffinity: field.trueOrAbsent,
  timeoutMs: field.optional(field.count),
  hasReuse: field.trueOrAbsent,
  hasPostReuse: field.trueOrAbsent,
  isNeverRepeated: field.trueOrAbsent,
};

export const { encode: encodeRouteHost, parse: parseRouteHost } = namedCodec<RouteHost, 'host'>(
  'host',
  {
    project: field.nullable(field.text),
    paths: field.objects(routePathFields),
    order: field.optional(
      field.object({
        nextAt: field.amount,
        attempts: field.count,
        source: field.optional(field.text),
        problem: field.optional(field.text),
        isLimited: field.trueOrAbsent,
        challengePath: field.optional(field.oneOf(['broken', 'mended'])),
      }),
    ),
  },
);

export const { encodeWithoutNonce: encodeAcmeAccount, parse: parseAcmeAccount } =
  singletonCodec<AcmeAccount>({
    directory: field.text,
    thumbprint: (f, name) => f.matching(name, /^[\w-]{43}$/, 'a SHA-256 digest in base64url'),
  });

export const { parse: parseProxyReport } = namedCodec<ProxyReport, 'machine'>('machine', {
  hash: field.nullable(field.text),
  revision: field.count,
  refused: field.objects({ credential: field.text, message: field.text }),
  thumbprint: field.optional(field.text),
  problem: field.optional(field.text),
  probedRevision: field.optional(field.count),
  untestedVersion: field.optional(field.text),
  failingRoutes: field.optional(field.texts),
  unreachable: field.optional(
    field.objects({
      unit: field.text,
      machine: field.text,
      port: field.count,
      mtu: field.optional(field.count),
    }),
  ),
});

export function parseProxiedPorts(stored: StoredKey): ParseResult<readonly number[]> {
  return parseRecord(stored.value, (f) => f.listOfCounts('ports'));
}

/** Parses the CA of routes. @throws {ConflictError} if its record is damaged */
export function parseRouteCa(stored: StoredKey): CaKeyPair {
  return readSecret(stored, (f) => ({ cert: f.text('cert'), key: f.text('key') }));
}

/** Parses the key of the ACME account. @throws {ConflictError} if its record is damaged */
export function parseAcmeAccountKey(stored: StoredKey): { readonly key: string } {
  return readSecret(stored, (f) => ({ key: f.text('key') }));
}

/** The error omits the parser's message, which could quote a part of a private key. */
function readSecret<T>({ key, value }: StoredKey, read: (f: JsonFields) => T): T {
  const parsed = parseRecord(value, read);
  if (parsed.type === 'parsed') return parsed.record;
  throw new ConflictError(`${key} is damaged in etcd: delete it there to have a new one made`);
}
