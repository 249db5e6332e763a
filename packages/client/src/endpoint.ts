import type { ConnectionOptions } from 'node:tls';
import { errorCodeOf, messageOf } from '@muster/core/runtime/errors';

/**
 * The address of an API. `shown` is the address in messages. `base` is the path before `/v1`,
 * without a slash at its end.
 */
export type Endpoint =
  | { readonly type: 'unix'; readonly shown: string; readonly socketPath: string }
  | {
      readonly type: 'http' | 'https';
      readonly shown: string;
      readonly host: string;
      readonly port: number;
      readonly base: string;
    };

/** The text is not a valid endpoint. */
export class BadEndpointError extends Error {
  override readonly name = 'BadEndpointError';
}

/** The API was not reached, or the connection broke. The request may still have had effect. */
export class UnreachableError extends Error {
  override readonly name = 'UnreachableError';
}

/**
 * @param text - `unix:/path`, `unix:///path`, `http://host:port` or `https://host:port`
 * @throws {BadEndpointError}
 */
export function parseEndpoint(text: string): Endpoint {
  const unix = /^unix:(?:\/\/)?(\/.+)$/.exec(text);
  if (unix?.[1] !== undefined) return { type: 'unix', shown: text, socketPath: unix[1] };
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url !== null && (url.protocol === 'http:' || url.protocol === 'https:')) {
    const type = url.protocol === 'http:' ? 'http' : 'https';
    return {
      type,
      shown: text,
      host: url.hostname.replace(/^\[|\]$/g, ''),
      port: url.port === '' ? (type === 'http' ? 80 : 443) : Number(url.port),
      base: url.pathname.replace(/\/+$/, ''),
    };
  }
  throw new BadEndpointError(
    `endpoint "${text}" must be unix:/path/of/socket, http://host:port or https://host:port`,
  );
}

/**
 * Creates an error that says in one sentence why musterd cannot be reached.
 * @param hasAnswered - whether the server has responded on this connection before
 */
export function unreachableError(
  endpoint: Endpoint,
  cause: unknown,
  hasAnswered = false,
): UnreachableError {
  const why = explain(endpoint, cause, hasAnswered);
  return new UnreachableError(`cannot reach musterd at ${endpoint.shown}: ${why}`, { cause });
}

function explain(endpoint: Endpoint, cause: unknown, hasAnswered: boolean): string {
  switch (errorCodeOf(cause)) {
    case 'ENOENT':
      return endpoint.shown === 'unix:/run/muster/muster.sock'
        ? 'there is no such socket (is musterd running?); for a cluster elsewhere, run musterctl login or musterctl setup'
        : 'there is no such socket (is musterd running?)';
    case 'ECONNREFUSED':
      return 'nobody listens there (is musterd running?)';
    case 'EACCES':
      return 'permission denied (be root, or in the group of the socket)';
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return 'the host name is not known';
    case 'ECONNRESET':
    case 'EPIPE':
      return endpoint.type === 'unix' || hasAnswered ? 'the connection was cut' : resetText;
    default:
      return messageOf(cause);
  }
}

const resetText = 'the connection was cut (does it want https and a client certificate?)';

/** The TLS settings of a client. The values are PEM texts, not file names. */
export interface ClientTls extends Pick<ConnectionOptions, 'checkServerIdentity'> {
  /** If absent, Node's default CAs are trusted. */
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  /** The DNS name that the server's certificate must have. The default is the endpoint's host. */
  readonly servername?: string;
}

/** Where a client sends its requests. */
export interface ConnectionTarget {
  /**
   * `unix:/path`, `unix:///path`, `http://host:port` or `https://host:port`, or several of them with
   * commas. The next one is tried if no connection is made.
   */
  readonly endpoint: string;
  readonly tls?: ClientTls;
  /** Called with the URLs of the cluster's servers after a response. The one that sent it is first. */
  readonly onServers?: (urls: readonly string[]) => void;
  /**
   * Advice that is added to the error if no endpoint accepts a connection. If it is set, all
   * connection attempts together time out after 10 s.
   */
  readonly remedy?: string;
}

/** @throws {BadEndpointError} */
export function parseEndpoints(text: string): [Endpoint, ...Endpoint[]] {
  // The path of a socket may contain commas.
  const [first = '', ...others] = text.split(
    text.startsWith('unix:') ? /,\s*(?=unix:|https?:)/ : /,\s*/,
  );
  return [parseEndpoint(first), ...others.map(parseEndpoint)];
}
