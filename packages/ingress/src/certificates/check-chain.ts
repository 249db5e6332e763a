import { createPrivateKey, X509Certificate } from 'node:crypto';
import { tryOrNull } from '@muster/core/runtime/errors';
import { AcmeError } from './issuers.ts';
import type { IssuedCertificate } from './issuers.ts';

/**
 * Checks that a PEM chain matches the key and the host. Any text between its certificates is
 * dropped. Their validity is not compared with the current time, as the local clock may be wrong.
 * @throws {AcmeError}
 */
export function checkCertificateChain(
  text: string,
  { key, host }: { readonly key: string; readonly host: string },
): IssuedCertificate {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  const chain = tryOrNull(() => blocks.map((block) => new X509Certificate(block))) ?? [];
  const [leaf] = chain;
  const refusal = (what: string): AcmeError => new AcmeError(`the CA has sent ${what}`);
  if (leaf === undefined) throw refusal('no readable certificate');
  if (!leaf.checkPrivateKey(createPrivateKey(key))) throw refusal('a certificate for another key');
  if (leaf.checkHost(host, { subject: 'never' }) === undefined)
    throw refusal('a certificate for another host');
  if (!chain.slice(1).every((issuer, i) => chain[i]?.verify(issuer.publicKey)))
    throw refusal('a chain whose certificates have not signed each other');
  const [notBefore, notAfter] = [Math.max(0, Date.parse(leaf.validFrom)), Date.parse(leaf.validTo)];
  if (!(notBefore < notAfter)) throw refusal('a certificate that is never valid');
  const pem = key + chain.map((each) => each.toString()).join('');
  return { pem, hosts: [host], notBefore, notAfter };
}
