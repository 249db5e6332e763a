import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { Machine } from '@muster/core';

type SandboxGaps = Pick<Machine, 'cannotConfine' | 'lacksPortFilter'>;

/** The first systemd that knows all options of the sandbox. An older one would skip some. */
const firstVersion = 249;

/** Returns what this machine's systemd cannot do for confined units. Never rejects. */
export async function readSandboxGaps(manager: 'system' | 'user'): Promise<SandboxGaps> {
  if (manager === 'user') return { cannotConfine: true };
  const maps = await readFile('/proc/1/maps', 'utf8').catch(() => '');
  return sandboxGaps(maps, existsSync('/run/systemd/container'));
}

/**
 * systemd loads libbpf at its start if it was built for it, the library is installed and the cgroups
 * are unified. `SocketBindDeny=` needs all three, and `systemctl --version` tells only the first.
 * @param maps - the contents of /proc/1/maps
 * @param isContainer - most containers forbid bpf(2), which systemd finds out only after loading
 */
export function sandboxGaps(maps: string, isContainer = false): SandboxGaps {
  if ((systemdVersionIn(maps) ?? firstVersion) < firstVersion) return { cannotConfine: true };
  return maps.includes('/libbpf.so') && !isContainer ? {} : { lacksPortFilter: true };
}

/** @param maps - the contents of /proc/1/maps */
export function systemdVersionIn(maps: string): number | null {
  const version = /\/libsystemd-shared-(\d+)/.exec(maps)?.[1];
  return version === undefined ? null : Number(version);
}
