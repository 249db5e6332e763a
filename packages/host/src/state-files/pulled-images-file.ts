import { join } from 'node:path';
import type { Log, PulledImage, PulledImageStore } from '@muster/core';
import { isJsonObject, StateFile } from './state-file.ts';

/** Stores which images musterd has pulled, in `images.json` in the state directory. */
export class PulledImagesFile implements PulledImageStore {
  readonly #file: StateFile<readonly PulledImage[]>;
  readonly #log: Pick<Log, 'warn'>;

  constructor(stateDirectory: string, log: Pick<Log, 'warn'>) {
    this.#file = new StateFile(join(stateDirectory, 'images.json'), (value) =>
      Array.isArray(value) && value.every(isPulledImage) ? value : null,
    );
    this.#log = log;
  }

  async load(): Promise<readonly PulledImage[]> {
    const images = await this.#file.loadOr((err) => {
      this.#log.warn({ err }, 'the images that were pulled so far will not be removed');
      return null;
    });
    return images ?? [];
  }

  save(images: readonly PulledImage[]): Promise<void> {
    return this.#file.save(images);
  }
}

function isPulledImage(value: unknown): value is PulledImage {
  if (!isJsonObject(value)) return false;
  const { name, id, unusedSince = 0 } = value;
  return typeof name === 'string' && typeof id === 'string' && typeof unusedSince === 'number';
}
