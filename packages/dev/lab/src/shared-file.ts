import { link, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Lab } from './lab.ts';

/**
 * One file to which the units of all machines append lines. Each machine has a hard link to it, so
 * the order of the lines is that of the events, and a test can read it while machines are off.
 */
export class SharedFile {
  /** The path of the file in the machines. */
  static readonly path = '/run/muster-api/storage';

  readonly #path: string;

  private constructor(path: string) {
    this.#path = path;
  }

  /** A machine loses its link when it boots. */
  static async create(lab: Lab): Promise<SharedFile> {
    const { machines } = await lab.status();
    const [first = '', ...others] = machines.map(({ socket }) => join(dirname(socket), 'storage'));
    await writeFile(first, '');
    for (const other of others) await link(first, other);
    return new SharedFile(first);
  }

  text(): Promise<string> {
    return readFile(this.#path, 'utf8');
  }

  async lines(): Promise<string[]> {
    return (await this.text()).split('\n').slice(0, -1);
  }

  clear(): Promise<void> {
    return writeFile(this.#path, '');
  }
}
