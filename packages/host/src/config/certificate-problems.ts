import { createPrivateKey, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { createSecureContext } from 'node:tls';
import { messageOf } from '@muster/core/runtime/errors';
import { readFileWithSizeLimit } from '../runtime/read-file.ts';
import type { ConfigKey } from './config-keys.ts';
import type { Config } from './config-model.ts';

const endLine = '-----END CERTIFICATE-----';

/** Problems with certificates. Each is a sentence that names the key and its file. */
export interface CertificateProblems {
  /** Problems for which other machines or etcd already refuse this machine. */
  readonly faults: readonly string[];
  /** Certificates that expire within 14 days. */
  readonly warnings: readonly string[];
}

/** A PEM file that the configuration names. */
interface PemFile {
  readonly key: ConfigKey;
  readonly path: string;
}

const soonMs = 14 * 24 * 3_600_000;
const usages = {
  serverAuth: '1.3.6.1.5.5.7.3.1',
  clientAuth: '1.3.6.1.5.5.7.3.2',
} as const;

/**
 * Checks certificates in the same way as other machines and etcd do. Files that cannot be read are
 * skipped, because `loadConfig` reports them.
 * @param host - the name or address of this machine that its certificate has to cover; null to skip
 *   that check
 */
export async function checkCertificates(
  { api, etcd }: Pick<Config, 'api' | 'etcd'>,
  { host, now }: { readonly host: string | null; readonly now: number },
): Promise<CertificateProblems> {
  const check = new Check(now);
  if (api.tls !== null) {
    const { ca, cert, key } = api.tls;
    const authorities = await check.certificates({ key: 'api.tls.ca', path: ca });
    const file: PemFile = { key: 'api.tls.cert', path: cert };
    const own = await check.certificates(file);
    await check.privateKey({ key: 'api.tls.key', path: key }, own, file);
    check.validity(file, own);
    check.signature(file, own, { file: { key: 'api.tls.ca', path: ca }, authorities });
    check.usage(file, own, ['serverAuth', 'clientAuth']);
    if (host !== null) check.name(file, own, host);
  }
  if (etcd.tls !== null) {
    const file: PemFile = { key: 'etcd.tls.ca', path: etcd.tls.ca };
    check.anyValid(file, await check.certificates(file));
  }
  if (etcd.tls?.client != null) {
    // The signature is not checked, because etcd may use another authority than etcd.tls.ca.
    const file: PemFile = { key: 'etcd.tls.cert', path: etcd.tls.client.cert };
    const own = await check.certificates(file);
    await check.privateKey({ key: 'etcd.tls.key', path: etcd.tls.client.key }, own, file);
    check.validity(file, own);
    check.usage(file, own, ['clientAuth']);
  }
  return { faults: check.faults, warnings: check.warnings };
}

/** Collects problems. A missing certificate is reported once, and its other checks are skipped. */
class Check {
  readonly faults: string[] = [];
  readonly warnings: string[] = [];
  readonly #now: number;

  constructor(now: number) {
    this.#now = now;
  }

  async certificates(file: PemFile): Promise<readonly X509Certificate[]> {
    const text = await readText(file);
    if (text === null) return [];
    // Cut off after the last END line, or the regex takes quadratic time on unmatched BEGIN lines.
    const ended = text.slice(0, text.lastIndexOf(endLine) + endLine.length);
    const blocks = ended.match(/-----BEGIN CERTIFICATE-----[\s\S]*?-----END CERTIFICATE-----/g);
    if (blocks === null) {
      const what = text.includes('PRIVATE KEY-----') ? 'has a private key, and' : 'has';
      this.#fault(file, `${what} no certificate`);
      return [];
    }
    try {
      return blocks.map((block) => new X509Certificate(block));
    } catch (error) {
      this.#fault(file, `has a certificate that cannot be read (${messageOf(error)})`);
      return [];
    }
  }

  async privateKey(
    file: PemFile,
    [own]: readonly X509Certificate[],
    { key: ofWhat, path }: PemFile,
  ): Promise<void> {
    const text = await readText(file);
    if (text === null) return;
    if (!text.includes('PRIVATE KEY-----')) {
      const what = text.includes('-----BEGIN CERTIFICATE-----') ? 'has a certificate, and' : 'has';
      return this.#fault(file, `${what} no private key`);
    }
    try {
      const key = createPrivateKey(text);
      if (own === undefined) return;
      if (!own.checkPrivateKey(key)) {
        return this.#fault(file, `is not the key of the certificate in ${path} (${ofWhat})`);
      }
      createSecureContext({ key: text, cert: own.toString(), minVersion: 'TLSv1.2' });
    } catch (error) {
      this.#fault(file, `has a key that cannot be used (${messageOf(error)})`);
    }
  }

  validity(file: PemFile, [own]: readonly X509Certificate[]): void {
    if (own === undefined) return;
    const problem = this.#timeProblem(own);
    if (problem !== null) return this.#fault(file, problem);
    if (Date.parse(own.validTo) - this.#now < soonMs) {
      this.warnings.push(sentence(file, `expires soon, on ${dateOf(own.validTo)}`));
    }
  }

  /** One valid authority is enough: expired ones may stay in the file during a replacement. */
  anyValid(file: PemFile, authorities: readonly X509Certificate[]): void {
    const problems = authorities.map((authority) => this.#timeProblem(authority));
    const [first = null] = problems;
    if (first !== null && !problems.includes(null)) this.#fault(file, first);
  }

  signature(
    file: PemFile,
    [own, ...between]: readonly X509Certificate[],
    { file: ca, authorities }: { file: PemFile; authorities: readonly X509Certificate[] },
  ): void {
    if (own === undefined || authorities.length === 0) return;
    const known = [...authorities, ...between];
    const seen = new Set<string>();
    for (let each = own; !seen.has(each.fingerprint256);) {
      seen.add(each.fingerprint256);
      const isRoot = isIssuedBy(each, each);
      if (isRoot && authorities.some((a) => a.fingerprint256 === each.fingerprint256)) {
        // Check the CA's dates. Those of the machine's own certificate are checked by `validity`.
        const problem = each === own ? null : this.#timeProblem(each);
        return problem === null ? undefined : this.#fault(ca, problem);
      }
      const issuers = known.filter((other) => isIssuedBy(each, other));
      const issuer = issuers.find((other) => this.#timeProblem(other) === null) ?? issuers[0];
      if (issuer === undefined) break;
      each = issuer;
    }
    this.#fault(file, `is not signed by an authority in ${ca.path} (${ca.key})`);
  }

  usage(
    file: PemFile,
    [own]: readonly X509Certificate[],
    needed: readonly (keyof typeof usages)[],
  ): void {
    // A certificate without this extension is valid for every usage.
    const allowed: readonly string[] | undefined = own?.keyUsage;
    if (allowed === undefined) return;
    const missing = needed.filter((usage) => !allowed.includes(usages[usage]));
    if (missing.length === 0) return;
    this.#fault(file, `lacks ${missing.join(' and ')} in its extended key usage`);
  }

  name(file: PemFile, [own]: readonly X509Certificate[], host: string): void {
    if (own === undefined) return;
    const isIts = isIP(host) === 0 ? own.checkHost(host) : own.checkIP(host);
    if (isIts !== undefined) return;
    const names = own.subjectAltName ?? 'no names';
    this.#fault(file, `is not for ${host}, where other machines reach this one (it has ${names})`);
  }

  #timeProblem({ validFrom, validTo }: X509Certificate): string | null {
    if (Date.parse(validTo) < this.#now) return `expired on ${dateOf(validTo)}`;
    return Date.parse(validFrom) > this.#now ? `is not valid before ${dateOf(validFrom)}` : null;
  }

  #fault(file: PemFile, what: string): void {
    this.faults.push(sentence(file, what));
  }
}

function sentence({ key, path }: PemFile, what: string): string {
  return `${key} names ${path}, which ${what}`;
}

function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/** Returns null if the file cannot be read. */
async function readText({ path }: PemFile): Promise<string | null> {
  return path === '' ? null : readFileWithSizeLimit(path).then(String, () => null);
}

function dateOf(time: string): string {
  return `${new Date(time).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}
