/** Names a copy, which is a unit on one machine, as a key of sets and maps. */
export type CopyKey = `${string} on ${string}`;

/** @param machine - null: the unit has no machine */
export function copyKey(unit: string, machine: string | null): CopyKey {
  return `${unit} on ${machine ?? ''}`;
}

/** Names of units contain no spaces. */
export function copyOf(key: CopyKey): { readonly unit: string; readonly machine: string } {
  const [unit = '', , machine = ''] = key.split(' ');
  return { unit, machine };
}
