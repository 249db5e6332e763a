export interface PathAndQuery {
  /** The path, still percent-encoded. */
  readonly path: string;
  /** The query without its question mark; '' when there is none. */
  readonly search: string;
}

/**
 * Splits the target of a request into path and query. The target may be a complete URL: clients of
 * fleet's API send `http://domain-sock/fleet/v1/units?alt=json` over a unix socket. The host in it
 * is ignored.
 * @see RFC 9112, 3.2.2
 */
export function splitPathAndQuery(target: string): PathAndQuery {
  const local = target.replace(/^https?:\/\/[^/?#]*/i, '');
  const [path = '', search = ''] = local.split(/\?(.*)/s, 2);
  return { path: path === '' ? '/' : path, search };
}
