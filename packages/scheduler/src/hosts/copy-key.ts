/** Identifies a copy (a unit on one machine) in sets and maps. */
export type CopyKey = `${string} on ${string}`;

/** Pass null as the machine for a unit that has none. */
export function copyKey(unit: string, machine: string | null): CopyKey {
  return `${unit} on ${machine ?? ''}`;
}

/** Splits a key at its spaces, which unit names cannot contain. */
export function parseCopyKey(key: CopyKey): { readonly unit: string; readonly machine: string } {
  const [unit = '', , machine = ''] = key.split(' ');
  return { unit, machine };
}
