import { join } from 'node:path';
import type { NumberMapStore } from '@muster/core/interfaces/unit-ports';
import type { KeptUnitFileStore, KeptUnitFile } from '@muster/core/recovery/kept';
import type { Log } from '@muster/core/runtime/log';
import { isJsonObject } from '@muster/core/text/json-fields';
import { StateFile } from './state-file.ts';

/** Stores a number for each name, such as a unit's port of `Ports=auto`. A damaged file is ignored. */
export function openNumberMapFile(path: string, log: Pick<Log, 'warn'>): NumberMapStore {
  return openMapFile<number>(path, Number.isInteger, (err) => {
    log.warn({ err }, 'a damaged state file is ignored');
    return null;
  });
}

/** Stores the files of units that are kept after a restore. `load` throws for a damaged file. */
export function openKeptUnitsFile(stateDirectory: string): KeptUnitFileStore {
  const isFile = (file: unknown): boolean =>
    isJsonObject(file) && typeof file['hash'] === 'string' && typeof file['text'] === 'string';
  return openMapFile<KeptUnitFile>(join(stateDirectory, 'kept.json'), isFile, (error) => {
    throw error;
  });
}

function openMapFile<T>(
  path: string,
  isValid: (entry: unknown) => boolean,
  ifDamaged: (error: Error) => null,
) {
  const isContent = (value: unknown): value is Record<string, T> =>
    isJsonObject(value) && Object.values(value).every(isValid);
  const file = new StateFile(path, (value) => (isContent(value) ? value : null));
  return {
    load: async () => new Map(Object.entries((await file.loadOr(ifDamaged)) ?? {})),
    save: (entries: ReadonlyMap<string, T>) => file.save(Object.fromEntries(entries)),
  };
}
