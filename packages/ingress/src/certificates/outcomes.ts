import type { ClusterSnapshot, Revision } from '@muster/core';
import { proxyCredentials } from '@muster/core/routes';
import type { CertificateOrder, RouteHost } from '@muster/core/routes';
import { certificateSourceOf } from './certificate-source.ts';
import type { Issued } from './issuers.ts';

export interface Attempt {
  /** The record that the attempt was decided from. */
  readonly route: RouteHost;
  readonly source: string;
  readonly begun: CertificateOrder;
  /** Mod revision of the credential that it replaces. 0: there is none. */
  readonly replaces: Revision;
}

export type Outcome = Attempt &
  (
    | { readonly type: 'issued'; readonly issued: Issued }
    | { readonly type: 'failed'; readonly order: CertificateOrder }
  );

/**
 * Returns the present record with which an outcome is stored. null: it is of no use any more.
 * @param certificates - `Certificates=` of the proxy's unit
 */
export function recordFor(
  outcome: Outcome,
  { routes, credentials }: Pick<ClusterSnapshot, 'routes' | 'credentials'>,
  certificates: string,
): RouteHost | null {
  const { source, begun, replaces } = outcome;
  const route = routes.get(outcome.route.host);
  if (route === undefined) return null;
  if ((certificateSourceOf(route, certificates) ?? source) !== source) return null;
  const stored = credentials.get(proxyCredentials.issued + route.host);
  if ((stored?.modRevision ?? 0) > replaces) return null;
  if (outcome.type === 'issued' || route.modRevision === outcome.route.modRevision) return route;
  // Another leader may have made a later attempt.
  return route.order?.nextAt === begun.nextAt ? route : null;
}
