import { readFile } from 'node:fs/promises';
import { systemdVersionIn } from '@muster/host';

/** The first systemd that looks for `LoadCredential=NAME` in /run/credstore. */
const credstoreVersion = 251;

/** Returns what will not work on this machine as the manual says. */
export async function readSystemWarnings(): Promise<string[]> {
  const read = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '');
  return systemWarnings(await read('/proc/1/maps'), await read('/sys/fs/selinux/enforce'));
}

/** The arguments are the contents of /proc/1/maps and /sys/fs/selinux/enforce. */
export function systemWarnings(maps: string, enforce: string): string[] {
  const version = systemdVersionIn(maps) ?? credstoreVersion;
  return [
    version < credstoreVersion &&
      `systemd ${version} skips LoadCredential=NAME without an error: write LoadCredential=NAME:/run/credstore/NAME for units that may run here`,
    enforce.trim() === '1' &&
      'SELinux is enforcing, and muster has no policy module: Check=exec, and "musterctl run" without a terminal, will probably be denied here',
  ].filter((warning) => warning !== false);
}
