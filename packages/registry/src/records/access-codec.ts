import { accessRoles, parseRecord } from '@muster/core';
import type { Authorities, Authority, Identity, Parsed, JoinToken } from '@muster/core';
import type { StoredKey } from '../store/store.ts';
import * as field from './fields.ts';
import { plainCodec } from './table-codec.ts';

const authorityFields: field.Table<Authority> = { cert: field.text, key: field.text };

const readAuthorities = field.tableReader<Authorities>({
  cluster: field.text,
  api: field.object(authorityFields),
  etcd: field.object(authorityFields),
});

const roleFields: field.Table<Pick<Identity, 'role' | 'project'>> = {
  role: field.oneOf(accessRoles),
  project: (f, name) => (f.text('role') === 'deployer' ? f.text(name) : undefined),
};

const readToken = field.tableReader<JoinToken>({
  hash: field.text,
  ...roleFields,
  name: field.nullable(field.text),
  expiresAt: field.count,
  origin: field.origin,
});

export function parseAuthorities(stored: StoredKey): Parsed<Authorities> {
  return parseRecord(stored.value, readAuthorities);
}

export function parseToken(stored: StoredKey): Parsed<JoinToken> {
  return parseRecord(stored.value, readToken);
}

export function encodeHolder(holder: Identity, nonce: string): string {
  return JSON.stringify({ ...holder, modRevision: undefined, nonce });
}

export const { parse: parseHolder } = plainCodec<Identity>({
  name: field.text,
  ...roleFields,
  generation: field.count,
  keyHash: field.text,
  hostname: field.nullable(field.text),
  address: field.nullable(field.text),
  expiresAt: field.count,
  origin: field.origin,
  token: field.nullable(field.text),
  revoked: field.optional(field.origin),
});
