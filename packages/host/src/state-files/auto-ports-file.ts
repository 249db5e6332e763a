import { join } from 'node:path';
import type { Log } from '@muster/core';
import type { AutoPortStore } from '@muster/core/routes';
import { isJsonObject, StateFile, StateFileDamagedError } from './state-file.ts';

type Content = Readonly<Record<string, number>>;

/** Stores the ports of `Ports=auto` in `ports.json` in the state directory. */
export class AutoPortsFile implements AutoPortStore {
  readonly #file: StateFile<Content>;
  readonly #log: Pick<Log, 'warn'>;

  constructor(stateDirectory: string, log: Pick<Log, 'warn'>) {
    this.#file = new StateFile(join(stateDirectory, 'ports.json'), (value) =>
      isContent(value) ? value : null,
    );
    this.#log = log;
  }

  async load(): Promise<ReadonlyMap<string, number>> {
    try {
      return new Map(Object.entries((await this.#file.load()) ?? {}));
    } catch (err) {
      if (!(err instanceof StateFileDamagedError)) throw err;
      this.#log.warn({ err }, 'the saved ports of units are ignored');
      return new Map();
    }
  }

  save(ports: ReadonlyMap<string, number>): Promise<void> {
    return this.#file.save(Object.fromEntries(ports));
  }
}

function isContent(value: unknown): value is Content {
  return isJsonObject(value) && Object.values(value).every(Number.isInteger);
}
