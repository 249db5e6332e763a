import type { RecordCacheSnapshot } from '@muster/core/interfaces/discovery';
import { isProxyCredential, proxyCredentialPrefixes } from '@muster/core/model/credential';
import type { Credential } from '@muster/core/model/credential';
import type { AcmeAccount, RouteHost } from '@muster/core/model/route';
import type { Revision } from '@muster/core/model/unit';
import { certificateFinder, hostCredentialName } from '@muster/core/routes/proxy-credentials';
import { routePasswordCredentials } from '@muster/core/routes/route-settings';
import type {
  PasswordFile,
  ProxyCredential,
  StaticProxyConfig,
  ProxyVirtualHost,
} from './config-file.ts';
import { hostsKeptFromWildcards } from './wildcards.ts';

export interface ProxyConfigInputs {
  readonly routes: RecordCacheSnapshot<RouteHost>;
  readonly credentials: RecordCacheSnapshot<Credential>;
  readonly acme: RecordCacheSnapshot<AcmeAccount>;
  readonly isUpgraded: boolean;
}

/** The desired proxy configuration, before its credentials are fetched and validated. */
export interface DesiredProxyConfig extends Pick<
  StaticProxyConfig,
  'directives' | 'thumbprint' | 'trustedProxies' | 'keptFromWildcards' | 'repeatsGets'
> {
  /** The credentials of `RouteAuth=`. One that is not set has the revision 0. */
  readonly passwords?: readonly ProxyCredential[];
  readonly hosts: readonly Omit<ProxyVirtualHost, 'isClosed'>[];
}

export function isDirectiveCredential(name: string): boolean {
  return name.startsWith(proxyCredentialPrefixes.directives);
}

/**
 * Computes the structure that the routes, credentials and ACME account in etcd ask for.
 * @param present - the current structure, which stands in for unreadable records
 * @param now - in ms since the epoch
 */
export function desiredProxyConfig(
  { routes, credentials, acme, isUpgraded }: ProxyConfigInputs,
  present: StaticProxyConfig,
  now: number,
): DesiredProxyConfig {
  const find = certificateFinder(credentials.records, now);
  const before = new Map(present.hosts.map(({ host, certificate }) => [host, certificate]));
  const certificateOf = (host: string): ProxyCredential | null => {
    const [old, found] = [before.get(host), find(host)];
    return old && isUnknown(credentials, old.name) ? old : found && valueOf(found);
  };
  const hosts = [
    ...routes.records.values(),
    ...present.hosts.filter(({ host }) => isUnknown(routes, host)),
  ]
    .filter(({ paths }) => paths.length > 0)
    .map(({ host, paths }) => ({ host, paths, certificate: certificateOf(host) }))
    .sort((a, b) => (a.host < b.host ? -1 : 1));
  const directives = [
    ...[...credentials.records.values()]
      .filter(({ name }) => isDirectiveCredential(name))
      .map(valueOf),
    ...present.directives.filter(({ name }) => isUnknown(credentials, name)),
  ].sort(byName);
  const [account] = acme.records.values();
  const thumbprint =
    account?.thumbprint ?? (acme.unreadable.length > 0 ? present.thumbprint : null);
  const passwords = routePasswordCredentials(hosts).map((name) => ({
    name,
    revision: credentials.records.get(name)?.modRevision ?? 0,
  }));
  const keptFromWildcards = hostsKeptFromWildcards(routes);
  const repeats = isUpgraded && { repeatsGets: true as const };
  return { hosts, directives, thumbprint, passwords, keptFromWildcards, ...repeats };
}

/** Returns `ProxyReport.revision` for a proxy that has loaded these records. */
export function latestProxyRevision({ routes, credentials }: ProxyConfigInputs): Revision {
  const passwords = new Set(routePasswordCredentials(routes.records.values()));
  const own = [...credentials.records.values()].filter(
    ({ name }) => isProxyCredential(name) || passwords.has(name),
  );
  const records = [...routes.records.values(), ...own];
  return records.reduce((max, each) => Math.max(max, each.modRevision), 0);
}

/** Returns the certificates and directives of a structure by their names. */
export function credentialsInProxyConfig(config: DesiredProxyConfig): Map<string, ProxyCredential> {
  const { hosts, directives } = config;
  const values = [...hosts.flatMap(({ certificate }) => certificate ?? []), ...directives];
  return new Map(values.map((value) => [value.name, value]));
}

/** Builds the structure from the available credentials. An old certificate stays until replaced. */
export function buildStaticProxyConfig(
  wanted: DesiredProxyConfig,
  present: StaticProxyConfig,
  values: ReadonlyMap<string, ProxyCredential>,
  passwords: readonly PasswordFile[],
): StaticProxyConfig {
  const before = new Map(present.hosts.map((each) => [each.host, each]));
  const [wants, had] = [credentialsInProxyConfig(wanted), credentialsInProxyConfig(present)];
  const hosts = wanted.hosts.map(({ host, paths, certificate }) => {
    const old = before.get(host);
    const own = hostCredentialName('directives', host);
    const wasServedWithout = old?.isClosed === false && !had.has(own);
    return {
      host,
      paths,
      certificate:
        certificate &&
        (values.get(certificate.name) ?? values.get(old?.certificate?.name ?? '') ?? null),
      isClosed: wants.has(own) && !values.has(own) && !wasServedWithout,
    };
  });
  const directives = [...values.values()]
    .filter(({ name }) => isDirectiveCredential(name))
    .sort(byName);
  const { thumbprint, trustedProxies, keptFromWildcards = [], repeatsGets } = wanted;
  return {
    hosts,
    directives,
    thumbprint,
    isPartial: present.isPartial,
    ...(passwords.length > 0 && { passwords }),
    ...(repeatsGets && { repeatsGets }),
    ...(trustedProxies && { trustedProxies }),
    ...(keptFromWildcards.length > 0 && { keptFromWildcards }),
  };
}

function isUnknown({ records, unreadable }: RecordCacheSnapshot<unknown>, key: string): boolean {
  return !records.has(key) && unreadable.includes(key);
}

function valueOf({ name, modRevision, certificate }: Credential): ProxyCredential {
  return { name, revision: modRevision, ...(certificate?.isTemporary && { isTemporary: true }) };
}

function byName(a: ProxyCredential, b: ProxyCredential): number {
  return a.name < b.name ? -1 : 1;
}
