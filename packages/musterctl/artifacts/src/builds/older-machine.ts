import type { MachineBody } from '@muster/protocol';

type System = Pick<MachineBody, 'architecture' | 'release'>;

/** Returns a machine of the same architecture with an earlier OS release, if there is one. */
export function findOlderMachine<T extends System>(
  { architecture, release }: System,
  machines: readonly T[],
): T | undefined {
  return machines.find(
    (other) => other.architecture === architecture && Number(other.release) < Number(release),
  );
}
