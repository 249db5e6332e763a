/**
 * A surge copy runs the new version of an instance beside it during a blue-green update. It is a
 * unit of its own, which the leader creates and destroys. Users cannot write units with this
 * prefix, and the dot keeps the copy from getting a name in `.muster`.
 */
export const surgePrefix = 'muster-surge.';

/** Returns the name of a unit's surge copy. For a template, that is the template of the copies. */
export function surgeNameOf(unit: string): string {
  return surgePrefix + unit;
}

/** Returns the unit that a surge copy stands in for. Any other name is returned as it is. */
export function withoutSurgePrefix(name: string): string {
  return isSurgeName(name) ? name.slice(surgePrefix.length) : name;
}

export function isSurgeName(name: string): boolean {
  return name.startsWith(surgePrefix);
}
