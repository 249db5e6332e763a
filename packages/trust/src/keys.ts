import type * as Crypto from 'node:crypto';
import { makeCertificateSerial } from '@muster/core/model/access';

/** Loads `node:crypto` on demand, because it would slow down the start of every command. */
export function nodeCrypto(): typeof Crypto {
  return process.getBuiltinModule('node:crypto');
}

/** Returns a new private key (ECDSA, P-256) as PEM. */
export function createKey(): string {
  const { privateKey } = nodeCrypto().generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
}

/** Returns the public key (SPKI, DER) of a private key or a certificate. */
export function publicKeyOf(pem: string): Buffer<ArrayBuffer> {
  return nodeCrypto().createPublicKey(pem).export({ type: 'spki', format: 'der' });
}

export function sha256(data: Buffer | string): string {
  return nodeCrypto().createHash('sha256').update(data).digest('hex');
}

/** Returns the SHA-256 of a CA's public key, which each join token contains. */
export function caFingerprintOf(cert: string): string {
  return sha256(publicKeyOf(cert));
}

export function createSerialNumber(generation: number): string {
  return makeCertificateSerial(generation, nodeCrypto().randomBytes(12).toString('hex'));
}
