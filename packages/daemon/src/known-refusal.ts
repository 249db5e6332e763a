import { clonedProblem, ConfigError, DuplicateMachineFile } from '@muster/host';
import type { Config } from '@muster/host';
import { expiryProblem } from '@muster/servers';
import type { DaemonParts } from './daemon-parts.ts';

/** @throws {ConfigError} if the certificates were issued for another machine */
export function assertOwnMembership({ membership }: Config, machine: string): void {
  if (membership === undefined || membership.machine === machine) return;
  throw new ConfigError([clonedProblem(membership)]);
}

/**
 * Returns why the cluster will refuse this machine, as far as its own files say. Otherwise the API
 * would answer for a moment after each start, although the machine is refused.
 */
export async function knownRefusal(
  { config, hasAgent, clock, log }: DaemonParts,
  bootId: string,
): Promise<string | null> {
  const expiry =
    config.membership?.etcd === null ? await expiryProblem(config.state, clock.now()) : null;
  if (expiry !== null) return expiry;
  if (!hasAgent) return null;
  const refusedIn = await new DuplicateMachineFile(config.runtime, log).load(bootId);
  if (refusedIn !== bootId) return null;
  return 'another machine with the machine-id of this one was alive when this one last tried to join';
}
