import type { Revision } from './unit.ts';

/** Stands for the port of `Ports=auto` until the copy's machine has reported it. */
export const autoPort = 0;

/** The ports of `Ports=auto` are below those that Linux takes for outgoing connections. */
export const autoPorts = { first: 20_000, last: 29_999 } as const;

export interface RoutePath {
  /** `/`, or segments without a slash at the end: `/api/v1`. */
  readonly path: string;
  /** The route has `http://`, so port 80 serves it instead of redirecting to HTTPS. */
  readonly isPlain: boolean;
  /** Only in `RouteHost`: the path was plain before, and stays so while its host has no certificate. */
  readonly wasPlain?: true;
}

/** One line `Route=` of a unit. */
export interface Route extends RoutePath {
  readonly host: string;
  /** The port on the copy's machine, or `autoPort`. */
  readonly port: number;
}

/**
 * A host name that proxies serve, stored under `route/<host>`. The API claims it together with the
 * units or the revision that name it, and the leader writes the rest.
 */
export interface RouteHost {
  readonly host: string;
  /** The project that owns it. null: the units outside of projects do. */
  readonly project: string | null;
  /** Sorted. Without any, no unit names the host now, and proxies do not serve it. */
  readonly paths: readonly RoutePath[];
  /** Absent: no certificate was asked for since the last one was stored. */
  readonly order?: CertificateOrder | undefined;
  readonly modRevision: Revision;
}

/** Goes with each write that gives units routes or `Proxy=`. */
export interface HostClaim {
  /** The mod revision of `last-claim` that this was decided from. Any later claim makes a conflict. */
  readonly lastClaim: Revision;
  /** Host → `RouteHost.project`, for the records that have to be written. */
  readonly owners: ReadonlyMap<string, string | null>;
}

export interface CertificateOrder {
  /** The CA is not asked before this time, in ms since the epoch. */
  readonly nextAt: number;
  readonly attempts: number;
  /** The CA that was asked, as in `RouteCertificate`. */
  readonly source?: string | undefined;
  /** The CA has asked for the pause, so nothing shortens it. */
  readonly isLimited?: true | undefined;
  /**
   * `broken`: the leader could not fetch a challenge from the host at the last attempt. `mended`:
   * it could since, and has brought `nextAt` forward.
   */
  readonly challengePath?: 'broken' | 'mended' | undefined;
  /** One sentence: why the last attempt has failed. */
  readonly problem?: string | undefined;
}

/** The public part of the cluster's account at a CA, stored under `acme`. The leader writes it. */
export interface AcmeAccount {
  readonly directory: string;
  /** Of the account's key, as in RFC 7638. Proxies answer challenges with it. */
  readonly thumbprint: string;
  readonly modRevision: Revision;
}

/** The public facts of a key with its chain. Times are in ms since the epoch. */
export interface RouteCertificate {
  /** Its DNS names in lower case. They may begin with `*.`. */
  readonly hosts: readonly string[];
  readonly notBefore: number;
  readonly notAfter: number;
  /** `own` for an operator's, `internal`, or the URL of the ACME directory that has issued it. */
  readonly source: string;
}

/**
 * The state of the proxy of an entry machine, stored under `proxy/<machine>` on that machine's
 * lease. An entry machine is one that runs the unit with `Proxy=`.
 */
export interface ProxyReport {
  readonly machine: string;
  /** Identifies the running configuration without its tables. null: HAProxy does not answer. */
  readonly hash: string | null;
  /**
   * Each `RouteHost` and each credential of the proxy with a mod revision up to this one is loaded,
   * or else is in `refused`.
   */
  readonly revision: Revision;
  /** As in `AcmeAccount`. Absent: it answers no challenges. */
  readonly thumbprint?: string | undefined;
  /** Credentials whose present values HAProxy has refused. Their last good values stay in use. */
  readonly refused: readonly { readonly credential: string; readonly message: string }[];
  /** Copies in its tables to which this machine cannot connect. Absent: there are none. */
  readonly unreachable?: readonly UnreachableCopy[] | undefined;
  /** One sentence: why musterd cannot keep the proxy current. */
  readonly problem?: string | undefined;
  readonly modRevision: Revision;
}

export interface UnreachableCopy {
  readonly unit: string;
  readonly machine: string;
  readonly port: number;
}

/** A host is part of the names of credentials, which have up to 200 characters. */
const maxHostLength = 180;
const maxPathLength = 200;

/** Returns why the text cannot be the host of a route, as a phrase, or null. */
export function routeHostProblem(host: string): string | null {
  if (host.includes('*')) return 'has a wildcard: write one line for each host';
  if (host.length > maxHostLength) return `has a host of more than ${maxHostLength} characters`;
  const labels = host.split('.');
  const isName =
    labels.every((label) => /^(?!-)[a-z0-9-]{1,63}(?<!-)$/.test(label)) &&
    (labels.length > 1 || host === 'localhost') &&
    !/\.\d+$/.test(host);
  return isName ? null : 'needs a DNS name in lower-case ASCII, such as shop.example.com';
}

/** Returns why the text cannot be `RoutePath.path`, as a phrase, or null. */
export function routePathProblem(path: string): string | null {
  if (path.length > maxPathLength) return `has a path of more than ${maxPathLength} characters`;
  return /^(?:\/|(?:\/(?!\.(?:\/|$))[\w.~-]+)+)$/.test(path) && !path.includes('..')
    ? null
    : 'needs a path such as /api/v1, with letters, digits and "_.~-" between single slashes, and no ".."';
}
