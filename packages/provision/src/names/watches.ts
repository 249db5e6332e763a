import { watch } from 'node:fs';
import type { FSWatcher } from 'node:fs';
import { errorCode } from '@muster/host';

/** Watches a file, a directory, or one entry of a directory. It is called before that is read. */
export type Watch = (path: string, entry?: string) => void;

/** The inotify watches of one pass. Each pass makes its own, because files get replaced. */
export class Watches {
  readonly #onChange: () => void;
  readonly #watchers: FSWatcher[] = [];
  /** false: the kernel has refused a watch, and the caller has to poll. */
  isComplete = true;

  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  readonly add: Watch = (path, entry) => {
    try {
      const watcher = watch(path, (_, name) => {
        if (entry === undefined || name === entry) this.#onChange();
      });
      this.#watchers.push(watcher.on('error', this.#onChange));
    } catch (error) {
      if (!['ENOENT', 'ENOTDIR'].includes(errorCode(error))) this.isComplete = false;
    }
  };

  close(): void {
    for (const watcher of this.#watchers.splice(0)) watcher.close();
  }
}
