import { proxyCredentialPrefixes } from '../model/credential.ts';
import type { Credential } from '../model/credential.ts';
import { hostAsIdentifier, wildcardOfHost } from '../model/route.ts';
import type { RouteCertificate } from '../model/route.ts';

export type CertificateCredential = Credential & { readonly certificate: RouteCertificate };

/** Returns the name of the credential with a host's issued certificate, or with its directives. */
export function hostCredentialName(kind: 'issued' | 'directives', host: string): string {
  return proxyCredentialPrefixes[kind] + hostAsIdentifier(host);
}

/** Returns the host of `route-haproxy.HOST`, and null for any other credential. */
export function hostOfDirectives(name: string): string | null {
  const { directives } = proxyCredentialPrefixes;
  const rest = name.slice(directives.length);
  const isForHost = name.startsWith(directives) && rest !== 'global' && rest !== 'sections';
  return isForHost ? rest.replace(/^_\./, '*.') : null;
}

/**
 * Returns a function that finds the certificate for a host. An operator's certificate wins, unless
 * it has expired and the leader has obtained one that is neither temporary nor expired. Among several,
 * the last to expire wins.
 * @param now - in ms since the epoch
 */
export function certificateFinder(
  credentials: ReadonlyMap<string, Credential>,
  now: number,
): (host: string) => CertificateCredential | null {
  const owns = [...credentials.values()]
    .filter(hasCertificate)
    .filter(({ name }) => name.startsWith(proxyCredentialPrefixes.own))
    .sort((a, b) => b.certificate.notAfter - a.certificate.notAfter || (a.name < b.name ? -1 : 1));
  return (host) => {
    const names = [host, wildcardOfHost(host)];
    const own = owns.find(({ certificate }) =>
      names.some((name) => certificate.hosts.includes(name)),
    );
    if (own !== undefined && own.certificate.notAfter > now) return own;
    const issued = credentials.get(hostCredentialName('issued', host));
    if (!hasCertificate(issued)) return own ?? null;
    const { isTemporary, notAfter } = issued.certificate;
    return isTemporary || notAfter <= now ? (own ?? issued) : issued;
  };
}

function hasCertificate(credential: Credential | undefined): credential is CertificateCredential {
  return credential?.certificate !== undefined;
}
