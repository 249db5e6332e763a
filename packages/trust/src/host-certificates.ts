import type { CaKeyPair } from '@muster/core/model/access';
import { createSerialNumber, nodeCrypto } from './keys.ts';
import { ecdsaP256, importKeys, loadX509 } from './x509-library.ts';
import { createAuthority } from './x509.ts';

const dayMs = 24 * 3600_000;
const lifeMs = 90 * dayMs;
const maxCommonNameLength = 64;

/**
 * Creates the internal CA for routes. It cannot be renewed, so a wrong clock must not shorten it.
 * Its name is unique, so that a client can trust those of several clusters.
 */
export function createRouteCa(now: number): Promise<CaKeyPair> {
  return createAuthority(`muster routes CA ${nodeCrypto().randomBytes(4).toString('hex')}`, {
    from: Date.UTC(2000, 0),
    until: Math.max(now, Date.UTC(2026, 0)) + 20 * 365 * dayMs,
  });
}

/**
 * Returns a web server's certificate as PEM. It is backdated a day, for clients whose clock is behind.
 * @param isLongBackdated - makes that 300 days, in case this clock is ahead. Together with the
 * lifetime, that stays below the 398 days that some clients accept.
 */
export async function issueDomainCertificate(
  authority: CaKeyPair,
  { publicKey: spki, host }: { readonly publicKey: Buffer; readonly host: string },
  now: number,
  { isLongBackdated = false } = {},
): Promise<string> {
  const x509 = await loadX509();
  const signer = await importKeys(authority.key);
  const publicKey = new x509.PublicKey(spki.toString('base64'));
  const cert = await x509.X509CertificateGenerator.create({
    serialNumber: createSerialNumber(0),
    subject: [{ O: ['muster'] }, ...commonNameOf(host)],
    issuer: new x509.X509Certificate(authority.cert).subjectName,
    notBefore: new Date(now - (isLongBackdated ? 300 : 1) * dayMs),
    notAfter: new Date(now + lifeMs),
    signingAlgorithm: ecdsaP256,
    publicKey,
    signingKey: signer.privateKey,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(signer.publicKey),
      new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: host }]),
    ],
  });
  return `${cert.toString('pem')}\n`;
}

/** Returns a PKCS #10 request for a host in DER. */
export async function createDomainCsr(key: string, host: string): Promise<Buffer> {
  const x509 = await loadX509();
  const name = commonNameOf(host);
  const isCritical = name.length === 0;
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name,
    keys: await importKeys(key),
    signingAlgorithm: ecdsaP256,
    extensions: [
      new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: host }], isCritical),
    ],
  });
  return Buffer.from(request.rawData);
}

/** Clients read only the alternative name, but some private CAs ask for a common name. */
function commonNameOf(host: string): { CN: string[] }[] {
  return host.length > maxCommonNameLength ? [] : [{ CN: [host] }];
}
