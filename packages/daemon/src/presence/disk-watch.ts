import { constants } from 'node:fs';
import { access, rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { CannotWriteError } from '@muster/systemd/files/replace-file';

interface DiskWatchOptions extends ClockAndLog {
  /** The directories that musterd writes to. */
  readonly directories: readonly string[];
  /** Called when `Machine.diskProblem` changes. */
  readonly onProblem: (problem: string | undefined) => void;
  /** Called after each check, for other checks of the disks. It must not reject. */
  readonly onChecked: () => Promise<void>;
  /** Retries earlier writes that have failed. It is called before each check. */
  readonly catchUp: () => Promise<void>;
}

const everyMs = 10_000;
/** With this much free space the test write is skipped, so that an idle disk stays idle. */
const plentyBytes = 64 << 20;
const plentyInodes = 1000;
/** The size of the test write. It is larger after a failure, which prevents flapping. */
const probeBytes = { usual: 4096, afterProblem: 256 << 10 };

/** Reports whether musterd can write to its directories. Ends with the signal and never rejects. */
export async function watchDiskWritable(
  options: DiskWatchOptions,
  signal: AbortSignal,
): Promise<void> {
  const { directories, clock, log, onProblem, onChecked, catchUp } = options;
  let found: readonly (string | null)[] = [];
  let reported = '';
  await runPeriodically({ clock, everyMs, signal }, async () => {
    await catchUp().catch((err: unknown) => log.debug({ err }, 'a write has failed again'));
    const bytes = (i: number): number => probeBytes[found[i] ? 'afterProblem' : 'usual'];
    found = await Promise.all(directories.map((path, i) => writeProblem(path, bytes(i))));
    const problem = found.filter((each) => each !== null).join('; ');
    if (problem !== reported) {
      if (problem === '') log.info({}, 'musterd can write to its directories again');
      else log.warn({ problem }, 'musterd cannot write to one of its directories');
      onProblem(problem === '' ? undefined : problem);
      reported = problem;
    }
    await onChecked();
  });
}

/** Whether a disk has less free space than this. False if that cannot be determined. */
export async function hasLessFreeSpace(directory: string, bytes: number): Promise<boolean> {
  const disk = await statfs(directory).catch(() => null);
  return disk !== null && disk.bavail * disk.bsize < bytes;
}

/** Returns why a new file of this size cannot be written in the directory, or null if it can. */
async function writeProblem(directory: string, bytes: number): Promise<string | null> {
  const path = join(directory, '.write-test');
  let hasNoInodes = false;
  try {
    await access(directory, constants.W_OK);
    const { bavail, bsize, files, ffree } = await statfs(directory);
    // Some file systems do not count inodes, and report 0 for both numbers.
    const freeInodes = files === 0 ? Infinity : ffree;
    if (bavail * bsize >= plentyBytes && freeInodes >= plentyInodes) return null;
    hasNoInodes = freeInodes === 0;
    try {
      await writeFile(path, Buffer.alloc(bytes), { mode: 0o600 });
    } finally {
      await rm(path, { force: true });
    }
    return null;
  } catch (error) {
    if (hasNoInodes) return `cannot write ${directory}: no inodes left`;
    return messageOf(CannotWriteError.of(directory, error));
  }
}
