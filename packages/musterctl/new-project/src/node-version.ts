import satisfies from 'semver/functions/satisfies.js';
import validRange from 'semver/ranges/valid.js';

/** Returns the version in a text such as `v22` or `22.11.0`, or null. */
export function parseNodeVersion(text: string): string | null {
  return /^v?(\d+(?:\.\d+){0,2})(?:\.x)*$/.exec(text)?.[1] ?? null;
}

/** A range that cannot be read asks for nothing, so that the version given with `--node` stays. */
export function isWantedVersion(version: string, range: string): boolean {
  return validRange(range) === null || satisfies(version, range);
}
