import { readdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { restoreTrees } from '@muster/backup';
import type { UnpackedBackup } from '@muster/backup';
import { openTreeStore } from '@muster/files';
import { isRecord, restoreMarkPath, StateFile, syncDirectory } from '@muster/host';
import { storeDirectory } from '@muster/provision';
import { LocalEtcd, moveAside } from '@muster/servers';
import type { EtcdSetup } from '@muster/servers';
import type { Setup } from '../setup/setup.ts';
import { stagedState } from './stage-data.ts';
import { removeWork, workDirectory } from './work-directory.ts';

/** The content of the mark. With the staged files, it is all that the switch needs. */
export interface Switch {
  /** The path of the backup. null: the command is `recover`. */
  readonly file: string | null;
  readonly member: EtcdSetup;
  readonly unpacked: Pick<UnpackedBackup, 'trees' | 'treesDirectory'> | null;
}

/** What the switch asks of systemd. */
export interface Services {
  readonly stop: () => Promise<unknown>;
  readonly enable: () => Promise<unknown>;
  readonly start: () => Promise<unknown>;
}

/** Returns the switch that was interrupted. null: there is none. */
export function readMark(state: string): Promise<Switch | null> {
  return new StateFile(restoreMarkPath(state), (value) => (isSwitch(value) ? value : null)).load();
}

function isSwitch(value: unknown): value is Switch {
  return isRecord(value) && isRecord(value['member']);
}

/**
 * Puts the staged files in the place of this machine's, which are set aside. It can be repeated as long
 * as the mark exists. The files of running units stay: their checkpoints, trees and credentials.
 */
export async function switchFiles(
  { step, log }: Pick<Setup, 'step' | 'log'>,
  { state, mark, services }: { state: string; mark: Switch; services: Services },
): Promise<void> {
  step('stopping the services');
  await services.stop();
  if (mark.unpacked !== null) {
    // This has to wait for the end of musterd, whose transfers a second store would clear.
    step('storing the files of units');
    const store = openTreeStore({ directory: storeDirectory(state), reserveBytes: () => 0, log });
    try {
      await restoreTrees(mark.unpacked, store);
    } finally {
      await store.close();
    }
  }
  const staged = stagedState({ directory: workDirectory(state) });
  for (const name of await readdir(staged)) {
    step(`setting ${name} aside`);
    await moveAside(join(state, name));
    step(`moving ${name} in`);
    await rename(join(staged, name), join(state, name));
  }
  step('configuring etcd');
  await new LocalEtcd(state).configure(mark.member);
  await syncDirectory(state);
  await services.enable();
  step('starting the services');
  await rm(restoreMarkPath(state));
  await services.start();
  // Otherwise a power cut could bring the mark back without the staged files.
  await syncDirectory(dirname(restoreMarkPath(state)));
  removeWork(state);
}
