import { watch } from 'node:fs';
import type { FSWatcher } from 'node:fs';
import { hasErrorCode } from '@muster/core/runtime/errors';

/** Starts to watch a file, a directory, or one entry of it. Call it before reading the path. */
export type AddFileWatch = (path: string, entry?: string) => void;

/** The inotify watches of one pass. Each pass creates new ones, because files get replaced. */
export class InotifyWatches {
  readonly #onChange: () => void;
  readonly #watchers: FSWatcher[] = [];
  /** False if the kernel has refused a watch, in which case the caller has to poll. */
  isComplete = true;

  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  readonly add: AddFileWatch = (path, entry) => {
    try {
      const watcher = watch(path, (_, name) => {
        if (entry === undefined || name === entry) this.#onChange();
      });
      this.#watchers.push(watcher.on('error', this.#onChange));
    } catch (error) {
      if (!hasErrorCode(error, 'ENOENT', 'ENOTDIR')) this.isComplete = false;
    }
  };

  close(): void {
    for (const watcher of this.#watchers.splice(0)) watcher.close();
  }
}
