import { machineIdMismatchMessage, ConfigError, DuplicateMachineFile } from '@muster/host';
import type { Config } from '@muster/host';
import { MachineAdmission, checkCertificateExpiry } from '@muster/servers';
import type { DaemonOptions } from './daemon-context.ts';

const duplicateReason =
  'another machine with the machine-id of this one was alive when this one last tried to join';

/** @throws {ConfigError} if the certificates were issued for another machine id */
export function assertOwnMembership({ membership }: Config, machine: string): void {
  if (membership === undefined || membership.machine === machine) return;
  throw new ConfigError([machineIdMismatchMessage(membership)]);
}

/**
 * Creates the state that says whether the cluster accepts this machine. It begins as refused if
 * local files already show that, or else the API would serve requests for a moment after each
 * start.
 */
export async function createAdmission(
  { config, hasAgent, clock, log }: DaemonOptions,
  bootId: string,
): Promise<MachineAdmission> {
  const isManaged = config.membership?.etcd === null;
  const expiry = isManaged ? await checkCertificateExpiry(config.state, clock.now()) : null;
  if (expiry !== null || !hasAgent) return new MachineAdmission(expiry);
  const refusedIn = await new DuplicateMachineFile(config.runtime, log).load(bootId);
  return new MachineAdmission(refusedIn === bootId ? duplicateReason : null);
}
