import { posix } from 'node:path';
import { tryOrNull } from '@muster/core/runtime/errors';
import { quoted } from '@muster/protocol/schemas/quoted';
import type { EndpointAccessRule } from '../http/permission.ts';

/** fleet serves the same resources under two prefixes. `/v1-alpha` is the older one. */
const prefixes = ['/fleet/v1', '/v1-alpha'] as const;

export type ParsedFleetPath =
  /** The root, or a prefix alone. The path exists but supports no method. */
  | { readonly type: 'prefix' }
  | { readonly type: 'discovery' | 'machines' | 'units' | 'states' }
  | { readonly type: 'unit' | 'state'; readonly name: string }
  | { readonly type: 'nothing' }
  /** The path is not normalised: the client is redirected to `to`. */
  | { readonly type: 'moved'; readonly to: string }
  | { readonly type: 'malformed'; readonly why: string };

/**
 * Finds what a path refers to in fleet's API.
 * @param path - still percent-encoded, without the query
 * @returns null when the path does not belong to fleet's API
 */
export function resolveFleetPath(path: string): ParsedFleetPath | null {
  if (path === '/') return { type: 'prefix' };
  const decoded = tryOrNull(() => decodeURIComponent(path));
  if (decoded === null) {
    const isOurs = prefixes.some((prefix) => path.startsWith(`${prefix}/`));
    return isOurs
      ? { type: 'malformed', why: `${quoted(path)} is not properly percent-encoded` }
      : null;
  }
  const clean = cleaned(decoded);
  const prefix = prefixes.find((each) => clean === each || clean.startsWith(`${each}/`));
  if (prefix === undefined) return null;
  if (clean !== decoded)
    return { type: 'moved', to: clean.split('/').map(encodeURIComponent).join('/') };
  if (clean === prefix) return { type: 'prefix' };
  return resourceAt(clean.slice(prefix.length + 1));
}

/** Returns the route pattern of a target under `/fleet/v1`, or null if there is no such route. */
export function fleetRoutePattern(target: ParsedFleetPath): string | null {
  const [prefix] = prefixes;
  const { type } = target;
  if (type === 'nothing' || type === 'moved' || type === 'malformed') return null;
  if (type === 'prefix') return prefix;
  if (type === 'unit') return `${prefix}/units/{name}`;
  if (type === 'state') return `${prefix}/state/{name}`;
  return `${prefix}/${type === 'states' ? 'state' : type}`;
}

function resourceAt(rest: string): ParsedFleetPath {
  if (rest === 'discovery' || rest === 'machines' || rest === 'units') return { type: rest };
  if (rest === 'state') return { type: 'states' };
  const [collection, name = '', ...more] = rest.split('/');
  if (name === '' || more.length > 0) return { type: 'nothing' };
  if (collection === 'units') return { type: 'unit', name };
  if (collection === 'state') return { type: 'state', name };
  return { type: 'nothing' };
}

/** Removes empty, `.` and `..` segments. A slash at the end stays. */
function cleaned(path: string): string {
  // A last segment of `.` or `..` names a directory too.
  return posix.normalize(`/${path}`.replace(/\/\.\.?$/, '$&/'));
}

/** The resources open to readers. fleet's list of units contains the unit files, so it is for admins. */
const forReaders: readonly ParsedFleetPath['type'][] = ['discovery', 'machines', 'states', 'state'];

export function fleetPermission(method: string, { type }: ParsedFleetPath): EndpointAccessRule {
  if (['PUT', 'DELETE', 'PATCH'].includes(method)) return { changesUnits: true };
  return method === 'GET' && forReaders.includes(type) ? { roles: ['reader'] } : {};
}
