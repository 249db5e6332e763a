/**
 * Returns the URL under which other machines reach this API. It is null without a TCP listener, or
 * if the machine has no address.
 * @param bound - the server's listeners, such as `unix:/path` or `tcp:host:port`
 */
export function advertisedApiUrl(
  bound: readonly string[],
  address: string | null,
  isTls: boolean,
): string | null {
  for (const listener of bound) {
    const tcp = /^tcp:\[?([^\]]+?)\]?:(\d+)$/.exec(listener);
    if (tcp?.[1] === undefined || tcp[2] === undefined) continue;
    const isAny = tcp[1] === '0.0.0.0' || tcp[1] === '::';
    const host = isAny ? address : tcp[1];
    if (host === null) continue;
    return `${isTls ? 'https' : 'http'}://${host.includes(':') ? `[${host}]` : host}:${tcp[2]}`;
  }
  return null;
}

/**
 * Returns the host in a URL as certificates contain it: without the zone of an address such as
 * `fe80::1%eth0`.
 */
export function certificateHostOfUrl(url: string): string {
  return new URL(url.replace(/%[^\]]*/, '')).hostname.replaceAll(/[[\]]/g, '');
}
