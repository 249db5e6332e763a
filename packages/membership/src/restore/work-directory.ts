import { renameSync, rmdirSync, rmSync, statSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fallbackOnErrorCodes } from '@muster/core/runtime/errors';
import { pendingRestorePath } from '@muster/host/config/membership';
import { runProgramOrThrow } from '@muster/host/runtime/run-program';
import { syncDirectory, writeFileAtomically } from '@muster/host/state-files/atomic-file';

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** Returns the work directory of a restore. It holds only copies, so it is safe to delete. */
export function restoreWorkDirectory(state: string): string {
  return join(dirname(pendingRestorePath(state)), 'work');
}

/**
 * Calls `work` with an empty work directory. It will hold the cluster's keys unencrypted, so it is
 * also removed if the process is terminated, as musterctl does when the operator declines.
 */
export async function inWorkDirectory(state: string, work: () => Promise<void>): Promise<void> {
  const cleanUp = (): void => {
    try {
      removeWorkDirectory(state);
    } finally {
      process.off('exit', cleanUp);
      for (const signal of signals) process.off(signal, onSignal);
    }
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    cleanUp();
    process.kill(process.pid, signal);
  };
  removeWorkDirectory(state);
  await mkdir(restoreWorkDirectory(state), { recursive: true, mode: 0o700 });
  process.on('exit', cleanUp);
  for (const signal of signals) process.on(signal, onSignal);
  await work().finally(cleanUp);
}

/** Removes the work directory, unless the marker file exists and the staged files are needed. */
export function removeWorkDirectory(state: string): void {
  if (statSync(pendingRestorePath(state), { throwIfNoEntry: false }) !== undefined) return;
  const work = restoreWorkDirectory(state);
  rmSync(work, { recursive: true, force: true });
  try {
    rmdirSync(dirname(work));
  } catch (error) {
    // The parent directory may not be empty, because the operator may have put a backup there.
    fallbackOnErrorCodes(['ENOENT', 'ENOTEMPTY', 'EBUSY'], undefined)(error);
  }
}

/** Commits the restore by writing the marker file. No service starts until the switch is done. */
export async function writePendingRestore(state: string, mark: object): Promise<void> {
  const draft = join(restoreWorkDirectory(state), 'ready.json');
  await runProgramOrThrow('sync', '--file-system', restoreWorkDirectory(state));
  await writeFileAtomically(draft, JSON.stringify(mark), 0o600);
  // Rename synchronously, or the marker could appear while a signal handler removes the files.
  renameSync(draft, pendingRestorePath(state));
  await syncDirectory(dirname(pendingRestorePath(state)));
}
