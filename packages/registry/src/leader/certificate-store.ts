import type { CommitResult, RouteCertificateStore } from '@muster/core/interfaces/leadership';
import { hostCredentialName } from '@muster/core/routes/proxy-credentials';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { recordWrite, unconditionalWrite } from '../records/conditional-writes.ts';
import type { ConditionalWrite } from '../records/conditional-writes.ts';
import { encodeCredential } from '../records/discovery-codec.ts';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import {
  encodeAcmeAccount,
  encodeRouteHost,
  parseAcmeAccountKey,
  parseRouteCa,
} from '../records/route-codec.ts';
import { newNonce } from '../store/nonce.ts';
import { put, readKey } from '../store/store.ts';
import type { Store, StoredKey } from '../store/store.ts';

/** Returns the leader's storage for TLS certificates. `write` fails if the leadership was lost. */
export function routeCertificateStore(
  { store, keys }: { readonly store: Store; readonly keys: EtcdKeyBuilder },
  write: (change: ConditionalWrite) => Promise<CommitResult>,
): RouteCertificateStore {
  async function readOrCreate<T extends object>(
    key: string,
    read: (stored: StoredKey) => T,
    create: () => T | Promise<T>,
  ): Promise<T> {
    const stored = await readKey(store, key);
    if (stored !== undefined) return read(stored);
    const created = await create();
    const change = recordWrite(key, 0, created, (all, nonce) => JSON.stringify({ ...all, nonce }));
    if ((await write(change)) === 'committed') return created;
    throw new StoreUnavailableError(`${key} was not stored, because it or the leader has changed`);
  }
  return {
    authority: (create) => readOrCreate(keys.routeAuthority, parseRouteCa, create),
    accountKey: async (create) =>
      (await readOrCreate(keys.accountKey, parseAcmeAccountKey, () => ({ key: create() }))).key,
    credentialText: async (name) => {
      const stored = await readKey(store, keys.credentialValue(name));
      return stored && Buffer.from(stored.value, 'base64').toString();
    },
    // The account and the certificate are written unconditionally, to replace damaged records.
    writeAccount: async (account) => {
      await write(unconditionalWrite([put(keys.acme, encodeAcmeAccount(account))]));
    },
    writeCertificate: async (route, content) => {
      const name = hostCredentialName('issued', route.host);
      const key = keys.route(route.host);
      const nonce = newNonce();
      const record = encodeCredential({ ...content, name, restartsUnits: false }, nonce);
      const order = content.certificate?.isTemporary ? route.order : undefined;
      const ops = [
        put(key, encodeRouteHost({ ...route, order }, nonce)),
        put(keys.credential(name), record),
        put(keys.credentialValue(name), Buffer.from(content.value).toString('base64')),
      ];
      const expect = new Map([[key, route.modRevision]]);
      return (await write({ expect, ops, nonce })) === 'committed';
    },
  };
}
