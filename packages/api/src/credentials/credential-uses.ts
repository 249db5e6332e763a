import { factsOf, storedFacts } from '@muster/core';
import type { Assignment, ClusterSnapshot } from '@muster/core';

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
    .filter((copy) =>
      storedFacts(snapshot, copy.unit, copy.hash).credentials.some(
        ({ name }) => name === credential,
      ),
    );
}

/** Credential → units that name it in their stored file, or in one that a machine still has. */
export function unitsByCredential(
  snapshot: ClusterSnapshot,
): ReadonlyMap<string, ReadonlySet<string>> {
  const users = new Map<string, Set<string>>();
  const add = (file: Pick<Assignment, 'unit' | 'hash'>): void => {
    for (const { name } of storedFacts(snapshot, file.unit, file.hash).credentials) {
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
  return factsOf(unit, text)
    .credentials.filter(({ name, isOptional }) => !isOptional && !credentials.has(name))
    .map(({ name }) => `${name} is not set: musterctl credential set ${name}`);
}
