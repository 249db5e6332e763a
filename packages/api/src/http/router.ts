import { RequestError } from '@muster/control/common/errors';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { quoted, shorten } from '@muster/protocol/schemas/quoted';
import { ErrorWithHeaders } from './errors.ts';
import type { HttpExchange } from './exchange.ts';

type Handler = (exchange: HttpExchange) => Promise<void>;

export interface ApiRoute {
  /** For example `/v1/units/{name}`. A name in braces matches exactly one path segment. */
  readonly path: string;
  readonly methods: Readonly<Record<string, Handler>>;
}

/**
 * Returns the route's handler for the method, and the parameters in the path.
 * @param path - still percent-encoded, without the query
 * @throws {RequestError} 404 without a route; 405 with `Allow` when the route lacks the method
 * @throws {InvalidInputError} when a segment is not properly percent-encoded
 */
export function resolveHandler(route: ApiRoute | undefined, method: string, path: string) {
  if (route === undefined)
    throw new RequestError('no-such-path', `there is nothing at ${shorten(path)}`);
  const segments = path.split('/');
  const params: Record<string, string> = {};
  for (const [i, part] of route.path.split('/').entries()) {
    if (part.startsWith('{')) params[part.slice(1, -1)] = decode(segments[i] ?? '');
  }
  // HEAD is handled like GET. Node omits the body of the response.
  const handler = route.methods[method === 'HEAD' ? 'GET' : method];
  if (handler !== undefined) return { handler, params };
  const allowed = Object.keys(route.methods).join(', ');
  throw new ErrorWithHeaders('method', `${method} is not supported here, only ${allowed}`, {
    Allow: allowed,
  });
}

/** Returns the first route that matches the path. */
export function findRoute(routes: readonly ApiRoute[], path: string): ApiRoute | undefined {
  const segments = path.split('/');
  return routes.find((route) => matches(route.path.split('/'), segments));
}

function matches(pattern: readonly string[], segments: readonly string[]): boolean {
  if (pattern.length !== segments.length) return false;
  return pattern.every((part, i) =>
    part.startsWith('{') ? segments[i] !== '' : part === segments[i],
  );
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch (cause) {
    throw new InvalidInputError(`${quoted(segment)} is not properly percent-encoded`, { cause });
  }
}
