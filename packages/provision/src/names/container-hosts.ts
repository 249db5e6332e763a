import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { errorCode } from '@muster/host';
import type { Watch } from './watches.ts';

const pattern = ['containers', 'storage', /-containers$/, /^/, 'userdata', 'hosts'];

/**
 * Finds the copies of the hosts file that podman has made for its containers, and watches each
 * directory in which the next one can appear.
 * @param run - `/run`
 */
export async function findContainerHosts(run: string, watch?: Watch): Promise<string[]> {
  let paths = [run];
  for (const step of pattern) {
    const isName = typeof step === 'string';
    const found = paths.map(async (directory) => {
      watch?.(directory, isName ? step : undefined);
      const entries = await readdir(directory).catch((error: unknown) => ifGone(error, []));
      return entries
        .filter((entry) => (isName ? entry === step : step.test(entry)))
        .map((entry) => join(directory, entry));
    });
    paths = (await Promise.all(found)).flat();
  }
  return paths;
}

/** A container can be removed at any moment. Other errors are thrown again. */
export function ifGone<T>(error: unknown, result: T): T {
  if (['ENOENT', 'ENOTDIR'].includes(errorCode(error))) return result;
  throw error;
}
