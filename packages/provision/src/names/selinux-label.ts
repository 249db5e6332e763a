import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';

export function hasSelinux(): boolean {
  return existsSync('/sys/fs/selinux/enforce');
}

/**
 * Gives an open file the SELinux label and the other attributes of `source`, also its times. Node
 * has no call for that. If `cp` fails, the file keeps the label of its directory: that does less
 * harm than stale names.
 */
export async function copyLabel(source: string, target: FileHandle): Promise<void> {
  const child = spawn('cp', ['--attributes-only', '--preserve=all', '--', source, '/dev/fd/3'], {
    stdio: ['ignore', 'ignore', 'ignore', target.fd],
    timeout: 5_000,
  });
  await once(child, 'close').catch(() => undefined);
}
