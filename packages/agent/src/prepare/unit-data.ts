import { dataScriptDirectory } from '@muster/core/data/backup-job';
import { diskImageOf } from '@muster/core/options/disk-max';
import type { DiskImage } from '@muster/core/options/disk-max';
import { stateDirectoriesOf } from '@muster/core/options/sticky';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { Provider } from './provider.ts';

/** The machine's part of `DiskMax=` and `Backup=`. The messages of errors are for the user. */
export interface UnitDataHost {
  /** Returns the mount points of the existing images that contain these directories. */
  findImages(directories: readonly string[]): readonly string[];
  /** Creates, mounts and enlarges an image as far as necessary. It never shrinks one. */
  mountImage(image: DiskImage, isRunning: boolean): Promise<void>;
  writeBackupScript(): Promise<void>;
  writeDumpService(unit: string, text: string, command: string): Promise<void>;
}

/** Mounts the image of a state directory, even if the unit no longer has `DiskMax=`. */
export function diskImageProvider(host: UnitDataHost): Provider {
  const imagesOf = (unit: string, text: string): DiskImage[] => {
    const file = tryParseUnitFile(text) ?? { options: [] };
    const wanted = diskImageOf(file, unit);
    const existing = host
      .findImages(stateDirectoriesOf(file, unit))
      .filter((path) => path !== wanted?.path)
      .map((path) => ({ path, bytes: 0 }));
    return existing.concat(wanted ?? []);
  };
  return {
    mayBeNeeded: (text, unit) =>
      text.includes('\nStateDirectory=') && imagesOf(unit, text).length > 0,
    need:
      ({ unit }, { text, isRunning }) =>
      async () => {
        for (const image of imagesOf(unit, text)) await host.mountImage(image, isRunning);
      },
  };
}

/** Writes the files that the job of `Backup=` runs. The paths of `Files=` must be resolved before. */
export function backupFilesProvider(host: UnitDataHost): Provider {
  return {
    mayBeNeeded: (text) => text.includes(dataScriptDirectory) || text.includes('\nBackupCommand='),
    need: ({ unit, write }, { text }) => {
      if (write === null) return null;
      const command = unitFactsOf(unit, text).backup?.backupCommand ?? null;
      if (command === null) return () => host.writeBackupScript();
      return (attempt) => host.writeDumpService(unit, attempt.text, command);
    },
  };
}
