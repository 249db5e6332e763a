import { clonedProblem, ConfigError, DuplicateMachineFile } from '@muster/host';
import type { Config } from '@muster/host';
import { Admission, expiryProblem } from '@muster/servers';
import type { DaemonOptions } from './daemon-context.ts';

const duplicateReason =
  'another machine with the machine-id of this one was alive when this one last tried to join';

/** @throws {ConfigError} if the certificates were issued for another machine id */
export function assertOwnMembership({ membership }: Config, machine: string): void {
  if (membership === undefined || membership.machine === machine) return;
  throw new ConfigError([clonedProblem(membership)]);
}

/**
 * Starts out refused if local files already show that the cluster will refuse this machine.
 * Otherwise the API of a refused machine would serve requests for a moment after each start.
 */
export async function createAdmission(
  { config, hasAgent, clock, log }: DaemonOptions,
  bootId: string,
): Promise<Admission> {
  const expiry =
    config.membership?.etcd === null ? await expiryProblem(config.state, clock.now()) : null;
  if (expiry !== null || !hasAgent) return new Admission(expiry);
  const refusedIn = await new DuplicateMachineFile(config.runtime, log).load(bootId);
  return new Admission(refusedIn === bootId ? duplicateReason : null);
}
