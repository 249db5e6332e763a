import type { Log } from '@muster/core';
import { isJsonObject, StateFile } from './state-file.ts';

type Content = Readonly<Record<string, number>>;

/** Stores a number for each name, such as a unit's port of `Ports=auto`. A damaged file is ignored. */
export class NumberMapFile {
  readonly #file: StateFile<Content>;
  readonly #log: Pick<Log, 'warn'>;

  constructor(path: string, log: Pick<Log, 'warn'>) {
    this.#file = new StateFile(path, (value) => (isContent(value) ? value : null));
    this.#log = log;
  }

  async load(): Promise<ReadonlyMap<string, number>> {
    const numbers = await this.#file.loadOr((err) => {
      this.#log.warn({ err }, 'a damaged state file is ignored');
      return null;
    });
    return new Map(Object.entries(numbers ?? {}));
  }

  save(numbers: ReadonlyMap<string, number>): Promise<void> {
    return this.#file.save(Object.fromEntries(numbers));
  }
}

function isContent(value: unknown): value is Content {
  return isJsonObject(value) && Object.values(value).every(Number.isInteger);
}
