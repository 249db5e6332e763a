import { ConfigError } from '@muster/host/config/config';
import type { Config } from '@muster/host/config/config-model';
import { machineIdMismatchMessage } from '@muster/host/config/membership';
import { DuplicateIdMarkerFile } from '@muster/host/state-files/duplicate-machine-file';
import { checkCertificateExpiry } from '@muster/servers/members/own-certificates';
import { MachineAcceptance } from '@muster/servers/notices/machine-acceptance';
import type { DaemonOptions } from './daemon-context.ts';

const duplicateReason =
  'another machine with the machine-id of this one was alive when this one last tried to join';

/** @throws {ConfigError} if the certificates were issued for another machine id */
export function assertJoinedMachineId({ membership }: Config, machine: string): void {
  if (membership === undefined || membership.machine === machine) return;
  throw new ConfigError([machineIdMismatchMessage(membership)]);
}

/**
 * Creates the state that says whether the cluster accepts this machine. It begins as refused if
 * local files already show that, or else the API would serve requests for a moment after each
 * start.
 */
export async function createMachineAcceptance(
  { config, hasAgent, clock, log }: DaemonOptions,
  bootId: string,
): Promise<MachineAcceptance> {
  const isManaged = config.membership?.etcd === null;
  const expiry = isManaged ? await checkCertificateExpiry(config.state, clock.now()) : null;
  if (expiry !== null || !hasAgent) return new MachineAcceptance(expiry);
  const refusedIn = await new DuplicateIdMarkerFile(config.runtime, log).load(bootId);
  return new MachineAcceptance(refusedIn === bootId ? duplicateReason : null);
}
