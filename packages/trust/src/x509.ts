import { generationFromSerial } from '@muster/core/model/access';
import type { CaKeyPair } from '@muster/core/model/access';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { createKey, createSerialNumber, nodeCrypto } from './keys.ts';
import { ecdsaP256, importKeys, loadX509 } from './x509-library.ts';

/** The fields of a certificate. Times are in ms since the epoch. */
export interface CertificateContent {
  readonly commonName: string;
  readonly role: string;
  readonly generation: number;
  /** The subject's public key, as SPKI in DER. */
  readonly publicKey: Buffer;
  /** A certificate without DNS names is for clients only. */
  readonly dnsNames: readonly string[];
  readonly addresses: readonly string[];
  readonly from: number;
  readonly until: number;
}

export async function createAuthority(
  commonName: string,
  { from, until }: Pick<CertificateContent, 'from' | 'until'>,
): Promise<CaKeyPair> {
  const x509 = await loadX509();
  const key = createKey();
  const keys = await importKeys(key);
  const cert = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: createSerialNumber(0),
    name: [{ O: ['muster'] }, { CN: [commonName] }],
    notBefore: new Date(from),
    notAfter: new Date(until),
    signingAlgorithm: ecdsaP256,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { cert: `${cert.toString('pem')}\n`, key };
}

/** Signs a certificate with this CA, and returns it as PEM. */
export async function signCertificate(
  authority: CaKeyPair,
  content: CertificateContent,
): Promise<string> {
  const x509 = await loadX509();
  const keys = await importKeys(authority.key);
  const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;
  const names = [
    ...content.dnsNames.map((value) => ({ type: 'dns' as const, value })),
    ...content.addresses.map((value) => ({ type: 'ip' as const, value })),
  ];
  const serves = names.length > 0;
  const cert = await x509.X509CertificateGenerator.create({
    serialNumber: createSerialNumber(content.generation),
    subject: [{ O: ['muster'] }, { OU: [content.role] }, { CN: [content.commonName] }],
    issuer: new x509.X509Certificate(authority.cert).subjectName,
    notBefore: new Date(content.from),
    notAfter: new Date(content.until),
    signingAlgorithm: ecdsaP256,
    publicKey: new x509.PublicKey(content.publicKey.toString('base64')),
    signingKey: keys.privateKey,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(serves ? [serverAuth, clientAuth] : [clientAuth]),
      await x509.AuthorityKeyIdentifierExtension.create(keys.publicKey),
      ...(serves ? [new x509.SubjectAlternativeNameExtension(names)] : []),
    ],
  });
  return `${cert.toString('pem')}\n`;
}

/** Returns a copy of a certificate of this CA that is valid from another time. */
export async function reissueWithStartTime(
  authority: CaKeyPair,
  pem: string,
  from: number,
): Promise<string> {
  const x509 = await loadX509();
  const former = new x509.X509Certificate(pem);
  const cert = await x509.X509CertificateGenerator.create({
    serialNumber: createSerialNumber(generationFromSerial(former.serialNumber)),
    subject: former.subjectName,
    issuer: former.issuerName,
    notBefore: new Date(from),
    notAfter: former.notAfter,
    signingAlgorithm: ecdsaP256,
    publicKey: former.publicKey,
    signingKey: (await importKeys(authority.key)).privateKey,
    extensions: former.extensions,
  });
  return `${cert.toString('pem')}\n`;
}

/** Returns a PKCS #10 request as PEM. It proves that its sender has the private key. */
export async function createSigningRequest(key: string): Promise<string> {
  const x509 = await loadX509();
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name: 'O=muster',
    keys: await importKeys(key),
    signingAlgorithm: ecdsaP256,
  });
  return request.toString('pem');
}

/**
 * Returns the public key of a PKCS #10 request. Its subject and extensions are ignored.
 * @throws {InvalidInputError}
 */
export async function readSigningRequest(pem: string): Promise<Buffer> {
  const x509 = await loadX509();
  const problem = 'request must be a PKCS #10 request in PEM, signed with its own P-256 key';
  try {
    const request = new x509.Pkcs10CertificateRequest(pem);
    const key = nodeCrypto().createPublicKey(request.publicKey.toString('pem'));
    if (key.asymmetricKeyDetails?.namedCurve === 'prime256v1' && (await request.verify())) {
      return key.export({ type: 'spki', format: 'der' });
    }
  } catch (cause) {
    throw new InvalidInputError(problem, { cause });
  }
  throw new InvalidInputError(problem);
}
