import { readFile, readlink, realpath, rm } from 'node:fs/promises';
import type { Clock, ClockAndLog } from '@muster/core';
import {
  errorCode,
  readFileIfPresent,
  fallbackOnErrorCodes,
  writeFileAtomically,
} from '@muster/host';

/** Writes etcd's pid and start time to `path`, so that the next musterd can stop that process. */
export async function writePidFile(path: string, pid: number): Promise<void> {
  const identity = await identifyProcess(pid);
  if (identity !== null) await writeFileAtomically(path, JSON.stringify(identity), 0o600);
}

/**
 * Stops the recorded process if it still runs in `directory`: with SIGTERM, and after 5 s with
 * SIGKILL. Another process that has got the same pid is not touched.
 */
export async function stopOrphanedEtcd(
  path: string,
  directory: string,
  { clock, log }: ClockAndLog,
): Promise<void> {
  const orphan = parseIdentity(await readFileIfPresent(path));
  if (orphan !== null && (await isProcessRunning(orphan)) && (await runsIn(orphan, directory))) {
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
    while ((await isProcessRunning(orphan)) && clock.monotonic() <= deadline)
      await clock.sleep(20, never);
  }
}

async function runsIn({ pid }: ProcessIdentity, directory: string): Promise<boolean> {
  const isGone = fallbackOnErrorCodes(['ENOENT', 'ESRCH', 'EACCES'], null);
  const cwd = await readlink(`/proc/${pid}/cwd`).catch(isGone);
  return cwd !== null && cwd === (await realpath(directory).catch(isGone));
}

/** Parses the pid file, or returns null. Without it, etcd's own lock still protects the data. */
function parseIdentity(text: string | null): ProcessIdentity | null {
  const match = /^\{"pid":(\d+),"startTicks":(\d+)\}$/.exec(text ?? '');
  return match === null ? null : { pid: Number(match[1]), startTicks: Number(match[2]) };
}

/** Identifies a process within one boot. A pid is not enough, because the kernel reuses pids. */
export interface ProcessIdentity {
  readonly pid: number;
  /** The start time in clock ticks since boot, from field 22 of proc_pid_stat(5). */
  readonly startTicks: number;
}

/** Returns null if there is no such process, or if it is a zombie. */
export async function identifyProcess(pid: number): Promise<ProcessIdentity | null> {
  // The process may end between open and read, which gives ESRCH.
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8').catch(
    fallbackOnErrorCodes(['ENOENT', 'ESRCH'], null),
  );
  if (stat === null) return null;
  // The process name in field 2 may contain blanks and brackets, so the last bracket ends it.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [state] = fields;
  const startTicks = Number(fields[19]);
  if (state === 'Z' || state === 'X' || !Number.isSafeInteger(startTicks)) return null;
  return { pid, startTicks };
}

export async function isProcessRunning(process: ProcessIdentity): Promise<boolean> {
  return (await identifyProcess(process.pid))?.startTicks === process.startTicks;
}
