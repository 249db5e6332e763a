import { readlink, realpath, rm } from 'node:fs/promises';
import type { Clock, Log } from '@muster/core';
import { errorCode, readFileIfPresent, writeFileAtomically } from '@muster/host';
import { identifyProcess, isRunning } from './process-identity.ts';
import type { ProcessIdentity } from './process-identity.ts';

/** Records the process that uses a directory, so that the next musterd can stop it. */
export async function recordProcess(path: string, pid: number): Promise<void> {
  const identity = await identifyProcess(pid);
  if (identity !== null) await writeFileAtomically(path, JSON.stringify(identity), 0o600);
}

/**
 * Stops the recorded process if it still runs in `directory`: with SIGTERM, and after 5 s with
 * SIGKILL. Another process that has got the same pid is not touched.
 */
export async function stopOrphan(options: {
  readonly path: string;
  readonly directory: string;
  readonly clock: Clock;
  readonly log: Log;
}): Promise<void> {
  const { path, directory, clock, log } = options;
  const orphan = parseIdentity(await readFileIfPresent(path));
  if (orphan !== null && (await isRunning(orphan)) && (await runsIn(orphan, directory))) {
    log.warn({ pid: orphan.pid }, 'etcd of an earlier musterd still runs; it is ended');
    await end(orphan, clock);
  }
  await rm(path, { force: true });
}

async function end(orphan: ProcessIdentity, clock: Clock): Promise<void> {
  const never = new AbortController().signal;
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    const deadline = clock.monotonic() + 5000;
    try {
      process.kill(orphan.pid, signal);
    } catch (error) {
      if (errorCode(error) !== 'ESRCH') throw error;
    }
    while (await isRunning(orphan)) {
      if (clock.monotonic() > deadline) break;
      await clock.sleep(20, never);
    }
  }
}

async function runsIn({ pid }: ProcessIdentity, directory: string): Promise<boolean> {
  try {
    return (await readlink(`/proc/${pid}/cwd`)) === (await realpath(directory));
  } catch (error) {
    if (['ENOENT', 'ESRCH', 'EACCES'].includes(errorCode(error))) return false;
    throw error;
  }
}

/** Returns null if there is no valid record. etcd's own lock then still protects its data. */
function parseIdentity(text: string | null): ProcessIdentity | null {
  const match = /^\{"pid":(\d+),"startTicks":(\d+)\}$/.exec(text ?? '');
  return match === null ? null : { pid: Number(match[1]), startTicks: Number(match[2]) };
}
