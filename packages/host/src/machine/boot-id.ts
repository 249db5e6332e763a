import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { MusterError, errorCodeOrText } from '@muster/core/runtime/errors';
import { runProgram } from '@muster/systemd/programs/run-program';

/** A required property of this machine is missing, such as its machine-id. */
export class FactsError extends MusterError {
  readonly code = 'facts';
}

/** The private socket of PID 1. It exists only if PID 1 is systemd. */
const managerSocket = '/run/systemd/private';
/** The timeout is long, because PID 1 can be busy for seconds during a boot. */
const timeoutMs = 20_000;

/**
 * Returns an id that changes with each boot, including soft reboots. `systemctl soft-reboot` stops
 * all units, but does not change the boot id of the kernel.
 * @throws {FactsError} also if systemd does not return the number of soft reboots. With the
 *   previous id, the agent would assume that it has already started its units.
 */
export async function readBootId(): Promise<string> {
  const path = '/proc/sys/kernel/random/boot_id';
  // In a container of systemd-nspawn, this is the id of the container.
  const kernelId = await readFile(path, 'utf8').catch((cause: unknown) => {
    throw new FactsError(`cannot read ${path} (${errorCodeOrText(cause)})`, { cause });
  });
  return composeBootId(kernelId.trim(), await readSoftReboots());
}

/** Without soft reboots this returns the plain kernel boot id, as older versions stored it. */
export function composeBootId(kernelId: string, softReboots: string): string {
  return /^0*$/.test(softReboots) ? kernelId : `${kernelId}+${softReboots}`;
}

/**
 * Returns the number of soft reboots as systemd prints it, or '' if it is unknown or not needed:
 * - Before systemd 256 there is no such property. There musterd relies on removing the checkpoints
 *   of units that a shutdown ends.
 * - PID 1 may not be systemd.
 * - The runtime directory of users other than root does not survive a soft reboot.
 */
async function readSoftReboots(): Promise<string> {
  if (!existsSync(managerSocket) || process.getuid?.() !== 0) return '';
  // For root, systemctl connects to PID 1 directly, so this works without the message bus.
  const command = ['systemctl', 'show', '--property=SoftRebootsCount', '--value'];
  const { status, stdout, errorText } = await runProgram(command, { timeoutMs });
  if (status === 0) return stdout.trim();
  const cause = new Error(errorText);
  throw new FactsError('systemd does not say how often it was soft-rebooted', { cause });
}
