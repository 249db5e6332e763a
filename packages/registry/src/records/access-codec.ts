import { accessRoles } from '@muster/core/model/access';
import type { Authorities, CaKeyPair, Identity, JoinToken } from '@muster/core/model/access';
import { parseRecord } from '@muster/core/text/json-fields';
import type { ParseResult } from '@muster/core/text/json-fields';
import type { StoredKey } from '../store/store.ts';
import * as field from './fields.ts';
import { singletonCodec } from './table-codec.ts';

const authorityFields: field.FieldReaderTable<CaKeyPair> = { cert: field.text, key: field.text };

const readAuthorities = field.tableReader<Authorities>({
  cluster: field.text,
  api: field.object(authorityFields),
  etcd: field.object(authorityFields),
});

const roleFields: field.FieldReaderTable<Pick<Identity, 'role' | 'project' | 'logs'>> = {
  role: field.oneOf(accessRoles),
  project: (f, name) => (f.text('role') === 'deployer' ? f.text(name) : undefined),
  logs: field.optional(field.text),
};

const readToken = field.tableReader<JoinToken>({
  hash: field.text,
  ...roleFields,
  name: field.nullable(field.text),
  expiresAt: field.count,
  origin: field.origin,
});

export function parseCaRecord(stored: StoredKey): ParseResult<Authorities> {
  return parseRecord(stored.value, readAuthorities);
}

export function parseTokenRecord(stored: StoredKey): ParseResult<JoinToken> {
  return parseRecord(stored.value, readToken);
}

export function encodeIdentity(holder: Identity, nonce: string): string {
  return JSON.stringify({ ...holder, modRevision: undefined, nonce });
}

export const { parse: parseHolder } = singletonCodec<Identity>({
  name: field.text,
  ...roleFields,
  generation: field.count,
  keyHash: field.text,
  hostname: field.nullable(field.text),
  address: field.nullable(field.text),
  expiresAt: field.count,
  origin: field.origin,
  token: field.nullable(field.text),
  tokenExpiresAt: field.optional(field.count),
  revoked: field.optional(field.origin),
  hasOldKeys: field.trueOrAbsent,
});
