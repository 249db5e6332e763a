import type { Revision } from './unit.ts';

/** A placeholder for the port of `Ports=auto`, until the copy's machine reports the real one. */
export const autoPort = 0;

/** The range for `Ports=auto`, which lies below the ephemeral ports of Linux. */
export const autoPortRange = { first: 20_000, last: 29_999 } as const;
/** `{port}` in `GenerateSecret=` comes from this range, which ends below the kernel's own ports. */
export const secretPortRange = { first: 30_000, last: 31_999 } as const;

/** A request has to pass each entry. There are several where the units of a route differ. */
export interface RouteAccessRules {
  /** `RouteAuth=`: the credentials that contain password files. */
  readonly auth?: readonly string[];
  /** `RouteAllow=`: each entry is a list of networks, separated by spaces. */
  readonly allow?: readonly string[];
}

/** `TrustedProxies=` and `ProxyProtocol=`: the senders that may state a client's address. */
export interface TrustedProxies {
  readonly networks: readonly string[];
  readonly hasProxyProtocol: boolean;
}

/** The default of `RouteTimeoutSec=`. */
export const defaultRouteTimeoutMs = 300_000;

export interface RoutePath extends RouteAccessRules {
  /** The path prefix: `/`, or segments without a trailing slash, like `/api/v1`. */
  readonly path: string;
  /** The route has `http://`, so port 80 serves it instead of redirecting to HTTPS. */
  readonly isPlain: boolean;
  /** Only in `RouteHost`: the path was plain HTTP, and stays so until it has a trusted certificate. */
  readonly wasPlain?: true;
  /** The route comes from `RouteRedirectFrom=`, and redirects all requests to this host. */
  readonly redirectTo?: string;
  /** `RouteAffinity=cookie`. */
  readonly hasAffinity?: true | undefined;
  /** `RouteTimeoutSec=`. */
  readonly timeoutMs?: number | undefined;
  /** `RouteReuse=yes`. Connections are reused only while all serving copies have it. */
  readonly hasReuse?: true | undefined;
  /** `RouteReuse=all`, which also sets `hasReuse`. All serving copies need this one too. */
  readonly hasPostReuse?: true | undefined;
  /** An explicit `RouteReuse=no`: not even a power cut makes the proxy repeat a GET. */
  readonly isNeverRepeated?: true | undefined;
}

/** One line `Route=` of a unit. */
export interface Route extends RoutePath {
  readonly host: string;
  /** The port on the copy's machine, or `autoPort`. */
  readonly port: number;
  /** `RouteProtocol=h2c`. It belongs to the copy, so the copies of one route may differ. */
  readonly isH2c?: true | undefined;
  /** `RouteOnly=yes`. It belongs to the copy too, which then has no name in `.muster`. */
  readonly isRouteOnly?: true | undefined;
}

/** Whether a unit or an address with these routes is reached only through the proxies. */
export function isRouteOnly({
  routes,
}: {
  readonly routes?: readonly Route[] | undefined;
}): boolean {
  return routes?.[0]?.isRouteOnly === true;
}

/**
 * A host name that proxies serve, stored under `route/<host>`. The API claims the host in the same
 * transaction as the units or the revision that name it. The leader writes the other fields.
 */
export interface RouteHost {
  /** A DNS name, or a wildcard such as `*.example.com`. */
  readonly host: string;
  /** The project that owns the host. Null if units outside of projects own it. */
  readonly project: string | null;
  /** The routed paths, sorted. If empty, no unit names the host, and proxies do not serve it. */
  readonly paths: readonly RoutePath[];
  /** The pending certificate order. Absent if none was made since the last certificate. */
  readonly order?: AcmeOrderRetryState | undefined;
  readonly modRevision: Revision;
}

/** The claim of host names that accompanies each write of units with `Route=` or `Proxy=`. */
export interface RouteClaimWrite {
  /** The expected mod revision of `last-claim`. Any later claim causes a conflict. */
  readonly lastClaim: Revision;
  /** The new `RouteHost.project` of each host whose record has to be written. */
  readonly owners: ReadonlyMap<string, string | null>;
}

export interface AcmeOrderRetryState {
  /** The earliest time of the next request to the CA, in ms since the epoch. */
  readonly nextAt: number;
  readonly attempts: number;
  /** The CA that was asked, as in `RouteCertificate`. */
  readonly source?: string | undefined;
  /** The CA has imposed a rate limit, so `nextAt` must not be brought forward. */
  readonly isLimited?: true | undefined;
  /**
   * `broken` means that the leader could not fetch a test challenge from the host in the last
   * attempt. `mended` means that it has succeeded since, and has brought `nextAt` forward.
   */
  readonly challengePath?: 'broken' | 'mended' | undefined;
  /** The error of the last attempt, as one sentence. */
  readonly problem?: string | undefined;
}

/** The public part of the cluster's account at a CA, stored under `acme`. The leader writes it. */
export interface AcmeAccount {
  readonly directory: string;
  /** The RFC 7638 thumbprint of the account key, with which proxies answer ACME challenges. */
  readonly thumbprint: string;
  readonly modRevision: Revision;
}

/** The metadata of a TLS certificate for routes. Times are in ms since the epoch. */
export interface RouteCertificate {
  /** The certificate's DNS names, in lower case. They may begin with `*.`. */
  readonly hosts: readonly string[];
  readonly notBefore: number;
  readonly notAfter: number;
  /** The issuer: `own` if an operator supplied it, `internal`, or the URL of an ACME directory. */
  readonly source: string;
  /** The internal CA has issued it only so that the host has TLS until it gets a trusted one. */
  readonly isTemporary?: true | undefined;
}

/** Returns the lifetime by which a certificate is renewed, without the long backdating of the internal CA. */
export function certificateLifetimeMs({ notBefore, notAfter, source }: RouteCertificate): number {
  return Math.min(notAfter - notBefore, source === 'internal' ? 91 * 24 * 3600_000 : Infinity);
}

/**
 * The state of the proxy of an ingress machine, stored under `proxy/<machine>` on that machine's
 * lease. An ingress machine is one that runs the unit with `Proxy=`.
 */
export interface ProxyReport {
  readonly machine: string;
  /** A hash of HAProxy's running configuration without the tables. Null if it does not respond. */
  readonly hash: string | null;
  /**
   * The proxy has loaded each `RouteHost` and each of its credentials up to this mod revision,
   * apart from those in `refused`.
   */
  readonly revision: Revision;
  /** As in `AcmeAccount`. Absent if the proxy does not answer ACME challenges. */
  readonly thumbprint?: string | undefined;
  /** Credentials whose present values HAProxy has refused. Their last good values stay in use. */
  readonly refused: readonly { readonly credential: string; readonly message: string }[];
  /** The backend copies to which this machine cannot connect. Absent if there are none. */
  readonly unreachable?: readonly UnconnectableCopy[] | undefined;
  /**
   * `unreachable` covers the copies whose `Address` has at most this mod revision. Absent if musterd
   * has not read the addresses.
   */
  readonly probedRevision?: Revision | undefined;
  /** The `routeKey` of each route on which most requests have been failing. Absent if none. */
  readonly failingRoutes?: readonly string[] | undefined;
  /** HAProxy's version, if `RouteReuse=all` is not tested with it and so acts like `yes`. */
  readonly untestedVersion?: string | undefined;
  /** The reason why musterd cannot keep the proxy up to date, as one sentence. */
  readonly problem?: string | undefined;
  readonly modRevision: Revision;
}

export interface UnconnectableCopy {
  readonly unit: string;
  readonly machine: string;
  readonly port: number;
  /** Set if connections open, but full-size packets are dropped. Packets of this size pass. */
  readonly mtu?: number | undefined;
}

/** A host name becomes part of credential names, which are limited to 200 characters. */
const maxHostLength = 180;
const maxPathLength = 200;

/** Whether the host of a route stands for one level of subdomains, as `*.example.com` does. */
export function isWildcardHost(host: string): boolean {
  return host.startsWith('*.');
}

/** Returns the wildcard that covers a host: `*.example.com` for `shop.example.com`. */
export function wildcardOfHost(host: string): string {
  return host.replace(/^[^.]+/, '*');
}

/** Names of credentials and of HAProxy's backends allow no `*`, so they have `_`, which no host has. */
export function hostAsIdentifier(host: string): string {
  return host.replace(/^\*/, '_');
}

/** Returns the host that an environment gets for one of production. A wildcard stays in front. */
export function hostInEnvironment(environment: string, host: string): string {
  return isWildcardHost(host) ? `*.${environment}${host.slice(1)}` : `${environment}.${host}`;
}

/** Returns why the text cannot be the host of a route, as a phrase, or null. */
export function routeHostProblem(host: string): string | null {
  if (host.length > maxHostLength) return `has a host of more than ${maxHostLength} characters`;
  if (!host.includes('*')) return exactHostProblem(host);
  return /^\*\.[^*]+\.[^*]+$/.test(host)
    ? exactHostProblem(host.slice(2))
    : 'can have a wildcard only as the first of three or more labels, as in *.example.com';
}

/** Like `routeHostProblem`, for the places that take no wildcard. */
export function exactHostProblem(host: string): string | null {
  if (host.includes('*')) return 'has a wildcard: name each host';
  if (host.length > maxHostLength) return `has a host of more than ${maxHostLength} characters`;
  const labels = host.split('.');
  const isName =
    labels.every((label) => /^(?!-)[a-z0-9-]{1,63}(?<!-)$/.test(label)) &&
    (labels.length > 1 || host === 'localhost') &&
    !/\.\d+$/.test(host);
  return isName ? null : 'needs a DNS name in lower-case ASCII, such as shop.example.com';
}

/** Returns why the text is not a valid route path, as a phrase, or null. */
export function routePathProblem(path: string): string | null {
  if (path.length > maxPathLength) return `has a path of more than ${maxPathLength} characters`;
  return /^(?:\/|(?:\/(?!\.(?:\/|$))[\w.~-]+)+)$/.test(path) && !path.includes('..')
    ? null
    : 'needs a path such as /api/v1, with letters, digits and "_.~-" between single slashes, and no ".."';
}
