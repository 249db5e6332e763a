import { join } from 'node:path';
import type { Log } from '@muster/core';
import type { LastAutoPortStore } from '@muster/core/routes';
import { isJsonObject, StateFile } from './state-file.ts';

type Content = Readonly<Record<string, number>>;

/** Stores the ports of `Ports=auto` in `ports.json` in the state directory. */
export class AutoPortsFile implements LastAutoPortStore {
  readonly #file: StateFile<Content>;
  readonly #log: Pick<Log, 'warn'>;

  constructor(stateDirectory: string, log: Pick<Log, 'warn'>) {
    const path = join(stateDirectory, 'ports.json');
    this.#file = new StateFile(path, (value) => (isContent(value) ? value : null));
    this.#log = log;
  }

  async load(): Promise<ReadonlyMap<string, number>> {
    const ports = await this.#file.loadOr((err) => {
      this.#log.warn({ err }, 'the saved ports of units are ignored');
      return null;
    });
    return new Map(Object.entries(ports ?? {}));
  }

  save(ports: ReadonlyMap<string, number>): Promise<void> {
    return this.#file.save(Object.fromEntries(ports));
  }
}

function isContent(value: unknown): value is Content {
  return isJsonObject(value) && Object.values(value).every(Number.isInteger);
}
