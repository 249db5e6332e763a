import type * as X509 from '@peculiar/x509';
import { nodeCrypto, publicKeyOf } from './keys.ts';

export const ecdsaP256 = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };

/** The library is large and seldom needed, so it is loaded on demand. */
export async function loadX509(): Promise<typeof X509> {
  // The library needs the functions that this adds to Reflect.
  await import('reflect-metadata');
  return import('@peculiar/x509');
}

export async function importKeys(key: string): Promise<CryptoKeyPair> {
  const { subtle } = crypto;
  const der = nodeCrypto().createPrivateKey(key).export({ type: 'pkcs8', format: 'der' });
  return {
    privateKey: await subtle.importKey('pkcs8', der, ecdsaP256, false, ['sign']),
    publicKey: await subtle.importKey('spki', publicKeyOf(key), ecdsaP256, true, ['verify']),
  };
}
