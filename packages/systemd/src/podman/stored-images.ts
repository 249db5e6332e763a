import { Mutex } from '@muster/core';
import type { QuadletSource } from '@muster/core';
import { treeImageRepository } from '@muster/core/files';
import { runProgram } from '../programs/run-program.ts';
import type { ProgramOptions, ProgramResult } from '../programs/run-program.ts';
import { pullFailureReason } from './image-pulls.ts';
import { PodmanError } from './podman-error.ts';

type Stored = NonNullable<QuadletSource['storedImage']>;

/** Loads images from units' trees into podman, and removes those whose tree has been deleted. */
export class BundledImageLoader {
  readonly #options: ProgramOptions;
  /** Serializes loads, so that a template's instances reuse the image that the first has loaded. */
  readonly #turns = new Mutex();

  constructor(options: ProgramOptions) {
    this.#options = options;
  }

  /** Loads an image unless podman has it, then removes obsolete ones. @throws {PodmanError} */
  load({ source, name, isKept }: Stored, globalArgs: readonly string[]): Promise<void> {
    const image = (...args: string[]): Promise<ProgramResult> =>
      runProgram(['podman', ...globalArgs, 'image', ...args], this.#options);
    return this.#turns.run(async () => {
      if ((await image('exists', '--', name)).status === 0) return;
      const pulled = await image('pull', '--quiet', '--', source);
      const id = pulled.stdout.trim().split('\n').at(-1) ?? '';
      const ran = pulled.status === 0 ? await image('tag', '--', id, name) : pulled;
      if (ran.status !== 0)
        throw new PodmanError(`cannot load ${source}: ${pullFailureReason(ran.errorText)}`);
      // If a removal fails, as for an image that a container uses, the next load tries again.
      const listed = await image('list', '--format={{.Repository}}:{{.Tag}}');
      for (const each of listed.stdout.split('\n')) {
        const digest = treeOf(each);
        if (digest !== undefined && !(await isKept(digest))) await image('rm', '--', each);
      }
    });
  }
}

/** Returns the digest of the tree that an image came from, by its tag or by its source path. */
function treeOf(name: string): string | undefined {
  const tagged = new RegExp(`^${treeImageRepository}:([0-9a-f]{64})`);
  return (tagged.exec(name) ??
    /^localhost\/.*files\/trees\/([0-9a-f]{64})\/tree\b/.exec(name))?.[1];
}
