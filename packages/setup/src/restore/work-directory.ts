import { renameSync, rmdirSync, rmSync, statSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { restoreMarkPath, syncDirectory, unlessCode, writeFileAtomically } from '@muster/host';
import { runOrThrow } from '../setup/setup.ts';

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** Returns the directory in which a restore works. It holds only copies. */
export function workDirectory(state: string): string {
  return join(dirname(restoreMarkPath(state)), 'work');
}

/**
 * Calls `work` with an empty work directory. That gets the cluster's keys, unencrypted, so it is also
 * removed if the process is ended: musterctl does that when the operator says no.
 */
export async function inWorkDirectory(state: string, work: () => Promise<void>): Promise<void> {
  const cleanUp = (): void => {
    try {
      removeWork(state);
    } finally {
      process.off('exit', cleanUp);
      for (const signal of signals) process.off(signal, onSignal);
    }
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    cleanUp();
    process.kill(process.pid, signal);
  };
  removeWork(state);
  await mkdir(workDirectory(state), { recursive: true, mode: 0o700 });
  process.on('exit', cleanUp);
  for (const signal of signals) process.on(signal, onSignal);
  await work().finally(cleanUp);
}

/** Does nothing while the mark exists, because the switch needs the files. */
export function removeWork(state: string): void {
  if (statSync(restoreMarkPath(state), { throwIfNoEntry: false }) !== undefined) return;
  const work = workDirectory(state);
  rmSync(work, { recursive: true, force: true });
  try {
    rmdirSync(dirname(work));
  } catch (error) {
    // The operator may have put a backup there.
    unlessCode(['ENOENT', 'ENOTEMPTY', 'EBUSY'], undefined)(error);
  }
}

/** After this the restore is certain: the services do not start until `switchFiles` has ended. */
export async function writeMark(state: string, mark: object): Promise<void> {
  const draft = join(workDirectory(state), 'ready.json');
  await runOrThrow('sync', '--file-system', workDirectory(state));
  await writeFileAtomically(draft, JSON.stringify(mark), 0o600);
  // On another thread, the mark could appear while the handler of a signal removes the files.
  renameSync(draft, restoreMarkPath(state));
  await syncDirectory(dirname(restoreMarkPath(state)));
}
