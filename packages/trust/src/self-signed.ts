import { createKey, createSerialNumber, nodeCrypto } from './keys.ts';
import { ecdsaP256, importKeys, loadX509 } from './x509-library.ts';

/**
 * Returns a new private key and its certificate in one PEM text, for servers and clients that trust
 * exactly this certificate. Nothing renews it, so its validity does not depend on a clock.
 */
export async function createSelfSignedPair(
  commonName: string,
  dnsNames: readonly string[],
): Promise<string> {
  const x509 = await loadX509();
  const key = createKey();
  const keys = await importKeys(key);
  const { digitalSignature, keyCertSign } = x509.KeyUsageFlags;
  const names = dnsNames.map((value) => ({ type: 'dns' as const, value }));
  const cert = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: createSerialNumber(0),
    // A unique subject lets a client trust the old and the new certificate during a rotation.
    name: [{ O: [nodeCrypto().randomBytes(8).toString('hex')] }, { CN: [commonName] }],
    notBefore: new Date(Date.UTC(2000, 0)),
    notAfter: new Date(Date.UTC(2200, 0)),
    signingAlgorithm: ecdsaP256,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(digitalSignature | keyCertSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      ...(names.length > 0 ? [new x509.SubjectAlternativeNameExtension(names)] : []),
    ],
  });
  return `${key}${cert.toString('pem')}\n`;
}
