import { join } from 'node:path';
import type { KeptUnitFile, KeptUnitFileStore } from '@muster/core/recovery';
import { isJsonObject, StateFile } from './state-file.ts';

type Content = Readonly<Record<string, KeptUnitFile>>;

/**
 * Stores the files of units that are kept after a restore, in `kept.json` in the state directory.
 */
export class KeptUnitsFile implements KeptUnitFileStore {
  readonly #file: StateFile<Content>;

  constructor(stateDirectory: string) {
    const path = join(stateDirectory, 'kept.json');
    this.#file = new StateFile(path, (value) => (isContent(value) ? value : null));
  }

  /** @throws {StateFileDamagedError} */
  async load(): Promise<ReadonlyMap<string, KeptUnitFile>> {
    return new Map(Object.entries((await this.#file.load()) ?? {}));
  }

  save(files: ReadonlyMap<string, KeptUnitFile>): Promise<void> {
    return this.#file.save(Object.fromEntries(files));
  }
}

function isContent(value: unknown): value is Content {
  const isFile = (file: unknown): boolean =>
    isJsonObject(file) && typeof file['hash'] === 'string' && typeof file['text'] === 'string';
  return isJsonObject(value) && Object.values(value).every(isFile);
}
