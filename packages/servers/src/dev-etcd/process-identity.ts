import { readFile } from 'node:fs/promises';
import { errorCode } from '@muster/host';

/** Identifies a process within one boot. A pid is not enough, because the kernel reuses pids. */
export interface ProcessIdentity {
  readonly pid: number;
  /** The start time in clock ticks since boot, from field 22 of proc_pid_stat(5). */
  readonly startTicks: number;
}

/** Returns null if there is no such process, or if it is a zombie. */
export async function identifyProcess(pid: number): Promise<ProcessIdentity | null> {
  let stat: string;
  try {
    stat = await readFile(`/proc/${pid}/stat`, 'utf8');
  } catch (error) {
    // The process may end between open and read, which gives ESRCH.
    if (['ENOENT', 'ESRCH'].includes(errorCode(error))) return null;
    throw error;
  }
  // The process name in field 2 may contain blanks and brackets, so the last bracket ends it.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [state] = fields;
  const startTicks = Number(fields[19]);
  if (state === 'Z' || state === 'X' || !Number.isSafeInteger(startTicks)) return null;
  return { pid, startTicks };
}

export async function isRunning(process: ProcessIdentity): Promise<boolean> {
  const found = await identifyProcess(process.pid);
  return found !== null && found.startTicks === process.startTicks;
}
