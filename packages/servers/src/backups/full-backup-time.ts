import { join } from 'node:path';
import type { Log } from '@muster/core';
import { StateFile } from '@muster/host';
import type { LocalServerHealth } from '../health/local-server-health.ts';

/**
 * Reports when this server last sent a backup with its file bundles, also after a restart. The time
 * is stored on disk and not in etcd, because a backup needs no majority.
 * @returns the function that records a new time, in ms since the epoch. It never rejects.
 */
export function trackFullBackupTime(
  state: string,
  health: Pick<LocalServerHealth, 'report'>,
  log: Log,
): (fullBackupAt: number) => Promise<void> {
  const file = new StateFile(join(state, 'full-backup.json'), (value) =>
    typeof value === 'number' ? value : null,
  );
  const warn = (err: unknown): void => log.warn({ err }, 'cannot keep the time of the last backup');
  const loaded = file.load().then((at) => health.report({ fullBackupAt: at ?? undefined }), warn);
  return async (fullBackupAt) => {
    await loaded;
    health.report({ fullBackupAt });
    await file.save(fullBackupAt).catch(warn);
  };
}
