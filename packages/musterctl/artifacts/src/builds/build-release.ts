import { hash } from 'node:crypto';
import type { MachineBody } from '@muster/protocol';

type System = Pick<MachineBody, 'architecture' | 'release'>;

/** Returns a machine of the same architecture with an earlier release, if there is one. */
export function findOlderMachine<T extends System>(
  { architecture, release }: System,
  machines: readonly T[],
): T | undefined {
  return machines.find(
    (other) => other.architecture === architecture && Number(other.release) < Number(release),
  );
}

/**
 * Returns a key that each output gets, which records the release on which it was built. The output's
 * own key lacks the release, because a sync would take another key for a new commit.
 */
export function releaseKey(project: string, { release }: System): string {
  return hash('sha256', JSON.stringify(['built on release', project, release]));
}
