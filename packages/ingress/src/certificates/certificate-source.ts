import type { RouteHost } from '@muster/core/routes';

/**
 * Returns from where the leader gets a host's certificate: `internal`, or the URL of an ACME
 * directory. null: the host needs none, because no path of it asks for HTTPS.
 * @param certificates - `Certificates=` of the proxy's unit
 */
export function certificateSourceOf(
  { host, paths }: Pick<RouteHost, 'host' | 'paths'>,
  certificates: string,
): string | null {
  if (paths.every(({ isPlain }) => isPlain)) return null;
  return /(?:^|\.)(?:internal|test|localhost)$/.test(host) ? 'internal' : certificates;
}
