import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import type { UnitDataHost } from '@muster/agent/prepare/unit-data';
import { dataScriptDirectory } from '@muster/core/data/backup-job';
import type { Log } from '@muster/core/runtime/log';
import { dumpServiceText } from '@muster/systemd/runs/dump-service';
import { backupScript } from '../scripts/backup-script.ts';
import { findImageMountPoints, mountDiskImage } from './disk-images.ts';

/** Does this machine's part of `DiskMax=` and `Backup=`. */
export function openUnitDataHost(
  manager: 'system' | 'user',
  log: Log,
  writeFileAtomically: (path: string, text: string, mode: number) => Promise<void>,
): UnitDataHost {
  const assertRoot = (): void => {
    if (manager === 'user')
      throw new Error('DiskMax= and Backup= need a musterd that runs as root');
  };
  const write = async (name: string, text: string): Promise<void> => {
    assertRoot();
    await mkdir(dataScriptDirectory, { recursive: true, mode: 0o700 });
    await writeFileAtomically(`${dataScriptDirectory}/${name}`, text, 0o600);
  };
  const writeBackupScript = (): Promise<void> => write('backup', backupScript);
  // After an upgrade, the jobs that are loaded get the script of this version.
  if (manager === 'system' && existsSync(`${dataScriptDirectory}/backup`))
    writeBackupScript().catch((err: unknown) =>
      log.warn({ err }, 'cannot update the backup script'),
    );
  return {
    writeBackupScript,
    writeDumpService: (unit, text, command) =>
      write(`${unit}.dump`, dumpServiceText(unit, text, command)),
    findImages: manager === 'user' ? () => [] : findImageMountPoints,
    mountImage: async (image, isRunning) => {
      assertRoot();
      await mountDiskImage(image, isRunning);
    },
  };
}
