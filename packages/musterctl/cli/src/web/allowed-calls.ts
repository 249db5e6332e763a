import type { UnitWriteRequest } from '@muster/protocol/bodies';
import { httpError } from './guards.ts';

/*
 * The allowlist of API calls that the web page may make. A new route is denied until it is listed
 * here, so that even a compromised page cannot bring a unit file into the cluster.
 */

interface AllowedRead {
  readonly path: RegExp;
  /** Whether the response is a stream, which may be slow or endless. */
  readonly isStream?: true;
  /** Whether the response can contain secrets. If so, the `reader` role may not request it. */
  readonly isSensitive?: true;
}

/** The name of a unit, in which only `:`, `@` and `\` can be percent-encoded. */
const unit = String.raw`(?:[\w.:@-]|%3A|%40|%5C){1,255}\.[a-z]+`;

const reads: readonly AllowedRead[] = [
  { path: /^\/v1\/(?:version|cluster|causes|machines|units|states|updates|projects|routes)$/ },
  { path: /^\/v1\/(?:failed-changes|projects\/[a-z0-9-]{1,63}(?:\/revisions)?)$/ },
  { path: /^\/v1\/events$/, isStream: true },
  { path: /^\/v1\/machines\/[0-9a-f]{32}\/drain$/ },
  { path: /^\/v1\/machines\/[0-9a-f]{32}\/(?:use|use-history|details)$/, isStream: true },
  { path: /^\/v1\/projects\/[a-z0-9-]{1,63}\/use-history$/, isStream: true },
  { path: /^\/v1\/projects\/[a-z0-9-]{1,63}\/(?:variables|attempt\/log)$/, isSensitive: true },
  { path: /^\/v1\/(?:backup-storage|credentials|data-backups|encryption|firewall|notify)$/ },
  { path: /^\/v1\/(?:use|traffic)$/, isStream: true },
  { path: new RegExp(`^/v1/units/${unit}$`), isSensitive: true },
  { path: new RegExp(`^/v1/units/${unit}/explanation$`) },
  { path: new RegExp(`^/v1/units/${unit}/journal$`), isStream: true, isSensitive: true },
];

export function findAllowedWebRead(path: string): AllowedRead | null {
  return reads.find((read) => read.path.test(path)) ?? null;
}

/** Validates a write from the page. @throws {ApiError} unless it only starts, stops or restarts */
export function parseAllowedWebWrite(body: unknown): UnitWriteRequest {
  const { units, ...otherParts } = asPlainObject(body);
  const only: unknown = Array.isArray(units) && units.length === 1 ? units[0] : null;
  const fields = asPlainObject(only);
  const { name, desiredState, restart = false, startFailed = false, ...others } = fields;
  if (
    Object.keys({ ...otherParts, ...others }).length > 0 ||
    typeof name !== 'string' ||
    typeof restart !== 'boolean' ||
    typeof startFailed !== 'boolean' ||
    (desiredState !== undefined && desiredState !== 'loaded' && desiredState !== 'launched')
  ) {
    throw httpError(403, 'the page can only start, stop or restart one unit; use musterctl');
  }
  return {
    name,
    ...(desiredState === undefined ? {} : { desiredState }),
    ...(restart ? { restart } : {}),
    ...(startFailed ? { startFailed } : {}),
  };
}

export function asPlainObject(value: unknown): Record<string, unknown> {
  return typeof value === 'object' ? { ...value } : {};
}
