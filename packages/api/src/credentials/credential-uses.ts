import {
  mayNameCredentials,
  namedCredentials,
  parseRequirements,
  parseUnitFile,
  UnitFileSyntaxError,
} from '@muster/core';
import type { Assignment, ClusterSnapshot, NamedCredential } from '@muster/core';

interface Use {
  readonly credentials: readonly NamedCredential[];
  readonly minReadyMs: number;
}

const noUse: Use = { credentials: [], minReadyMs: 0 };
const maxCached = 50_000;

/** By view, as all its snapshots share the map of units. The keys within are hash and unit. */
const caches = new WeakMap<ClusterSnapshot['units'], Map<string, Use>>();

/** Reads which credentials a stored file names for a unit. */
export function useOf(
  { units, files }: ClusterSnapshot,
  { unit, hash }: Pick<Assignment, 'unit' | 'hash'>,
): Use {
  const text = files.get(hash);
  if (text === undefined || !mayNameCredentials(text)) return noUse;
  const cache = caches.get(units) ?? new Map<string, Use>();
  caches.set(units, cache);
  if (cache.size >= maxCached) cache.clear();
  const use = cache.get(`${hash} ${unit}`) ?? readUse(unit, text);
  cache.set(`${hash} ${unit}`, use);
  return use;
}

function readUse(unit: string, text: string): Use {
  try {
    const file = parseUnitFile(text);
    const { minReadyMs } = parseRequirements(file, unit).requirements.availability;
    return { credentials: namedCredentials(file, unit), minReadyMs };
  } catch (error) {
    if (error instanceof UnitFileSyntaxError) return noUse;
    throw error;
  }
}

/** Returns the assignments whose file names the credential, on one machine or on all. */
export function copiesThatName(
  snapshot: ClusterSnapshot,
  credential: string,
  machine?: string,
): Assignment[] {
  return [...snapshot.assignments.values()]
    .flatMap((copies) =>
      machine === undefined ? [...copies.values()] : (copies.get(machine) ?? []),
    )
    .filter((copy) => useOf(snapshot, copy).credentials.some(({ name }) => name === credential));
}

/** Credential → units that name it in their stored file, or in one that a machine still has. */
export function unitsByCredential(
  snapshot: ClusterSnapshot,
): ReadonlyMap<string, ReadonlySet<string>> {
  const users = new Map<string, Set<string>>();
  const add = (file: Pick<Assignment, 'unit' | 'hash'>): void => {
    for (const { name } of useOf(snapshot, file).credentials) {
      users.set(name, (users.get(name) ?? new Set<string>()).add(file.unit));
    }
  };
  for (const { name, hash } of snapshot.units.values()) add({ unit: name, hash });
  for (const copies of snapshot.assignments.values()) copies.forEach(add);
  return users;
}

/** Returns a warning for each credential that a unit needs and nobody has set. */
export function unsetWarnings(
  { credentials }: ClusterSnapshot,
  unit: string,
  text: string,
): string[] {
  if (!mayNameCredentials(text)) return [];
  return readUse(unit, text)
    .credentials.filter(({ name, isOptional }) => !isOptional && !credentials.has(name))
    .map(({ name }) => `${name} is not set: musterctl credential set ${name}`);
}
