import type { ServerHealth, UnrestoredMachine } from './server-health.ts';

/** Returns the addresses of the machines that, for this reason, do not follow a restore. */
export function unrestoredMachineAddresses(
  reports: Iterable<ServerHealth | null>,
  reason: UnrestoredMachine['reason'],
): string[] {
  const unrestoredMachines = [...reports].flatMap((health) => health?.strays ?? []);
  const found = unrestoredMachines
    .filter((unrestored) => unrestored.reason === reason)
    .map(({ address }) => address);
  return [...new Set(found)].sort();
}

/** Returns the advice for a cluster that runs twice. `own` is a server address of this cluster. */
export function twoClustersRemedy(own: string): string {
  return `Decide which one stays. The changes that only the other one has are lost. To keep this one, run on each server of the other: musterctl join ${own}`;
}
