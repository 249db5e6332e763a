import { Mutex } from '@muster/core';
import type { QuadletSource } from '@muster/core';
import { storedImageRepository } from '@muster/core/files';
import { runProgram } from '../programs/run-program.ts';
import type { ProgramOptions, ProgramResult } from '../programs/run-program.ts';
import { failureReason } from './image-pulls.ts';
import { PodmanError } from './podman-error.ts';

type Stored = NonNullable<QuadletSource['storedImage']>;

/** Gives podman the images that units bring along, and removes those whose trees have gone. */
export class StoredImages {
  readonly #options: ProgramOptions;
  /** One load at a time, so that the instances of a template find the image of the first. */
  readonly #turns = new Mutex();

  constructor(options: ProgramOptions) {
    this.#options = options;
  }

  /** @throws {PodmanError} */
  load({ source, name, isKept }: Stored, globalArgs: readonly string[]): Promise<void> {
    const image = (...args: string[]): Promise<ProgramResult> =>
      runProgram(['podman', ...globalArgs, 'image', ...args], this.#options);
    return this.#turns.run(async () => {
      if ((await image('exists', '--', name)).status === 0) return;
      const pulled = await image('pull', '--quiet', '--', source);
      const id = pulled.stdout.trim().split('\n').at(-1) ?? '';
      const ran = pulled.status === 0 ? await image('tag', '--', id, name) : pulled;
      if (ran.status !== 0)
        throw new PodmanError(`cannot load ${source}: ${failureReason(ran.errorText)}`);
      // If a removal fails, as for an image that a container uses, the next load tries again.
      const listed = await image('list', '--format={{.Repository}}:{{.Tag}}');
      for (const each of listed.stdout.split('\n')) {
        const digest = treeOf(each);
        if (digest !== undefined && !(await isKept(digest))) await image('rm', '--', each);
      }
    });
  }
}

/** podman also names an image after the path that it came from. */
function treeOf(name: string): string | undefined {
  const tagged = new RegExp(`^${storedImageRepository}:([0-9a-f]{64})`);
  return (tagged.exec(name) ??
    /^localhost\/.*files\/trees\/([0-9a-f]{64})\/tree\b/.exec(name))?.[1];
}
