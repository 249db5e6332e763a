import { existsSync } from 'node:fs';
import type { StorageAnswer, StorageProbe } from '@muster/agent/prepare/empty-start-guard';
import { backupSecretOf } from '@muster/core/data/backup-job';
import type { BackupGroup } from '@muster/core/model/backup-group';
import { downloadSlice } from '@muster/core/recovery/restore';
import { tryOrNull } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import { runProgram } from '@muster/systemd/programs/run-program';
import askStorage from '../scripts/ask-storage.sh' with { type: 'text' };
import directories from '../scripts/directories.sh' with { type: 'text' };
import restic from '../scripts/restic.sh' with { type: 'text' };
import sftp from '../scripts/sftp.sh' with { type: 'text' };

/** systemd would expand the variables of a command line. */
const script = [directories, sftp, restic, askStorage].join('\n').replaceAll('$', '$$$$');

const secretFile = (group: BackupGroup): string => `/run/credstore/${backupSecretOf(group)}`;

/** Looks for snapshots in a transient service, so that the secret is read as in the backup's job. */
export function openStorageProbe(log: Log): StorageProbe {
  return {
    hasSecret: (group) => existsSync(secretFile(group)),
    ask: async (group, hasStarted, signal) => {
      const { unit } = group;
      const properties = [
        `Description=Search for snapshots of ${unit}`,
        `EnvironmentFile=${secretFile(group)}`,
        `Slice=${downloadSlice}`,
        'RuntimeMaxSec=30',
        'TimeoutStopSec=1',
      ].map((property) => `--property=${property}`);
      const service = ['systemd-run', '--quiet', '--pipe', '--collect', ...properties];
      const command = [...service, 'bash', '-c', script, 'ask-storage', unit];
      const { status, stdout, errorText } = await runProgram(command, {
        timeoutMs: 60_000,
        signal,
      });
      if (status === 0) return tryOrNull(() => parseAnswer(stdout, hasStarted)) ?? 'silent';
      log.warn({ unit, reason: errorText.slice(-500) }, 'cannot ask the storage for snapshots');
      return 'silent';
    },
  };
}

function parseAnswer(output: string, hasStarted: boolean): StorageAnswer {
  if (output.trim() === 'locked') return 'snapshots';
  const snapshots: readonly { tags?: readonly string[] }[] = JSON.parse(output) ?? [];
  const ignored = hasStarted ? ['draft', 'start=unchecked'] : ['draft'];
  const counted = snapshots.filter(({ tags = [] }) => !tags.some((tag) => ignored.includes(tag)));
  return counted.length > 0 ? 'snapshots' : 'empty';
}
