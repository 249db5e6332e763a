import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { Machine } from '@muster/core/model/machine';

type SandboxGaps = Pick<Machine, 'cannotConfine' | 'lacksPortFilter'>;

/** The first systemd version that supports all sandbox options. Older ones would ignore some. */
const firstVersion = 249;

/** Returns what this machine's systemd cannot do for confined units. Never rejects. */
export async function readMissingSandboxFeatures(manager: 'system' | 'user'): Promise<SandboxGaps> {
  if (manager === 'user') return { cannotConfine: true };
  const maps = await readFile('/proc/1/maps', 'utf8').catch(() => '');
  return missingSandboxFeatures(maps, existsSync('/run/systemd/container'));
}

/**
 * Infers the missing features from the libraries that PID 1 has loaded. systemd loads libbpf only
 * if it was built with it, the library is installed and cgroups are unified. `SocketBindDeny=`
 * needs all three, while `systemctl --version` shows only the first.
 * @param maps - the contents of /proc/1/maps
 * @param isContainer - most containers forbid bpf(2), which systemd finds out only after loading
 */
export function missingSandboxFeatures(maps: string, isContainer = false): SandboxGaps {
  if ((systemdVersionFromMaps(maps) ?? firstVersion) < firstVersion) return { cannotConfine: true };
  return maps.includes('/libbpf.so') && !isContainer ? {} : { lacksPortFilter: true };
}

/** @param maps - the contents of /proc/1/maps */
export function systemdVersionFromMaps(maps: string): number | null {
  const version = /\/libsystemd-shared-(\d+)/.exec(maps)?.[1];
  return version === undefined ? null : Number(version);
}
