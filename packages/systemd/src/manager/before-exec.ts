import { existsSync, readlinkSync } from 'node:fs';
import { isNativeError } from 'node:util/types';

/** Since systemd 255, the executor prepares a service. Before, a fork of the manager did. */
const systemdProgram = /\/systemd(?:-executor)?(?: \(deleted\))?$/;

/**
 * Returns whether a child of systemd still runs systemd's code, or has ended and is not reaped yet.
 * systemd reaps a process after it has changed the state of its unit.
 * @throws if this process may not look at the other one
 */
export function isBeforeExec(pid: number): boolean {
  try {
    return systemdProgram.test(readlinkSync(`/proc/${pid}/exe`));
  } catch (error) {
    const code: unknown = isNativeError(error) ? Reflect.get(error, 'code') : null;
    // A process that has ended has no program any more.
    if (code === 'ENOENT' || code === 'ESRCH') return existsSync(`/proc/${pid}`);
    throw error;
  }
}
