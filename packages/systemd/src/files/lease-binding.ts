import { createHash } from 'node:crypto';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { parseUnitName } from '@muster/core/unit-file/unit-name';

/** The unit that stops lease-bound units when this machine has lost its lease. See `LeaseGuard`. */
export const leaseGuardUnitName = 'muster-lease.service';

export const leaseBindingHeader = '\n# Added by muster: it ends with the lease of this machine.\n';

/** Whether the unit has `OnPartition=stop`: it must not run when its machine has lost the lease. */
export function isLeaseBound(name: string, text: string): boolean {
  // Most units do not have this option and need not be parsed.
  return (
    text.includes('OnPartition') && unitFactsOf(name, text).requirements.onPartition === 'stop'
  );
}

/** Adds the lines that bind a unit to the lease, if it has `OnPartition=stop`. */
export function addLeaseGuardDependency(name: string, text: string, directory: string): string {
  if (!isLeaseBound(name, text)) return text;
  const lines = ['[Unit]', `BindsTo=${leaseGuardUnitName}`, `After=${leaseGuardUnitName}`];
  if (parseUnitName(name).type === 'service') {
    lines.push('[Service]', `EnvironmentFile=${escapeSpecifiers(epochFilePath(directory, name))}`);
  }
  return `${text}${leaseBindingHeader}${lines.join('\n')}\n`;
}

/** Whether a file on disk binds its unit to the lease. */
export function hasLeaseGuardDependency(composed: string): boolean {
  return composed.includes(leaseBindingHeader);
}

/**
 * Returns the path of the file that sets MUSTER_EPOCH for a unit. The name is hashed, because
 * systemd treats the path as a pattern.
 */
export function epochFilePath(directory: string, name: string): string {
  return `${directory}/epoch/${createHash('sha1').update(name).digest('hex')}`;
}

export function escapeSpecifiers(text: string): string {
  return text.replaceAll('%', '%%');
}
