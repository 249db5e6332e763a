import { createPrivateKey, X509Certificate } from 'node:crypto';
import type { KeyObject } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import type { RouteCertificate } from '@muster/core/model/route';
import { succeeds, tryOrNull } from '@muster/core/runtime/errors';

const maxCertificates = 20;
/** The OpenSSL security level of Debian, and so of the HAProxy that has to load the certificate. */
const securityLevel = 'DEFAULT:@SECLEVEL=2';

/**
 * Parses a key and its chain in any order, and returns them in the order that TLS clients expect.
 * @param now - in ms since the epoch
 * @returns a string if the value is invalid. It says why, and quotes nothing of the value.
 */
export function parseKeyAndCertChain(
  text: string,
  now: number,
): { pem: string; certificate: RouteCertificate } | string {
  const parts = readParts(text);
  if (typeof parts === 'string') return parts;
  const { key, certificates } = parts;
  const [leaf] = certificates
    .filter((each) => each.checkPrivateKey(key))
    .sort((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo));
  if (leaf === undefined)
    return 'has a key that fits none of its certificates: use the key with which the certificate was requested';
  const [notBefore, notAfter] = [Date.parse(leaf.validFrom), Date.parse(leaf.validTo)];
  if (!(notAfter > now)) return 'has a certificate that has expired: get a new one';
  if (!(notBefore <= now))
    return "has a certificate that is not valid yet: set it later, or correct this server's clock";
  const hosts = dnsNames(leaf);
  if (hosts.length === 0)
    return 'has a certificate without a DNS name: get one with the hosts as subject alternative names';
  const chain = chainOf(leaf, certificates).join('');
  const pem = chain + String(key.export({ type: 'pkcs8', format: 'pem' }));
  if (!['rsa', 'ec'].includes(key.asymmetricKeyType ?? '') || !isLoadable(pem))
    return 'has a key or a signature that HAProxy does not accept: use EC or RSA with at least 2048 bits, and SHA-256 or better';
  return {
    pem,
    certificate: { hosts, notBefore: Math.max(0, notBefore), notAfter, source: 'own' },
  };
}

function readParts(text: string): { key: KeyObject; certificates: X509Certificate[] } | string {
  if (/-----BEGIN ENCRYPTED |Proc-Type: *4,ENCRYPTED/.test(text))
    return 'has an encrypted key: remove its passphrase with "openssl pkey"';
  const damaged = 'has a key or a certificate that is damaged or cut off: copy the files again';
  const blocks = [...text.matchAll(/-----BEGIN ([A-Z0-9 ]{1,40})-----([^-]*)-----END \1-----/g)];
  if (blocks.length !== text.split('-----BEGIN ').length - 1) return damaged;
  if (blocks.length === 0)
    return 'is not in PEM format: give one file with the key and the chain, which openssl makes of DER or PKCS #12';
  const labelled = (pattern: RegExp): string[] => {
    const found = blocks.flatMap(([, label = '', body = '']) => {
      const lines = body.replaceAll(/\s/g, '').replaceAll(/.{1,64}/g, '$&\n');
      return pattern.test(label)
        ? `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`
        : [];
    });
    return [...new Set(found)];
  };
  const [key, secondKey] = labelled(/PRIVATE KEY$/);
  const chain = labelled(/^CERTIFICATE$/);
  const both = 'put the key and the chain into one file, as with "cat key.pem chain.pem"';
  if (key === undefined) return `has no private key: ${both}`;
  if (secondKey !== undefined) return 'has several private keys: set one secret for each';
  if (chain.length === 0) return `has no certificate: ${both}`;
  if (chain.length > maxCertificates)
    return `has more than ${maxCertificates} certificates: give only the chain of its key`;
  const read = (pem: string): X509Certificate => new X509Certificate(pem);
  return (
    tryOrNull(() => ({ key: createPrivateKey(key), certificates: chain.map(read) })) ?? damaged
  );
}

/** Splitting at commas is safe, because Node escapes a comma inside a name. */
function dnsNames({ subjectAltName = '' }: X509Certificate): string[] {
  const entries = subjectAltName.toLowerCase().split(', ');
  return [...new Set(entries.flatMap((each) => /^dns:((?:\*\.)?[\w.-]+)$/.exec(each)?.[1] ?? []))];
}

/** Orders the chain from the leaf to its issuers. A cross-signed certificate has several. */
function chainOf(leaf: X509Certificate, all: readonly X509Certificate[]): string[] {
  const chain = new Set([leaf]);
  for (const { issuer } of chain)
    for (const each of all) if (each.ca && each.subject === issuer) chain.add(each);
  return [...chain].map((each) => each.toString());
}

function isLoadable(pem: string): boolean {
  return succeeds(() => createSecureContext({ key: pem, cert: pem, ciphers: securityLevel }));
}
