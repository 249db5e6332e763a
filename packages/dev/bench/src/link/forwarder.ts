import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import type { Forward } from './main.ts';

/**
 * Starts `main.ts`, and waits until it listens. It runs until its input is ended.
 * @param start - starts a command in the network namespace
 */
export async function startForwarder(
  forwards: readonly Forward[],
  start: (command: readonly string[]) => ChildProcessWithoutNullStreams,
): Promise<ChildProcessWithoutNullStreams> {
  const child = start([
    process.execPath,
    `${import.meta.dirname}/main.ts`,
    JSON.stringify(forwards),
  ]);
  child.stderr.pipe(process.stderr);
  await Promise.race([
    once(child.stdout, 'data'),
    once(child, 'close').then(() => Promise.reject(new Error('a forwarder could not listen'))),
  ]);
  return child;
}
