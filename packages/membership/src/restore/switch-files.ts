import { readdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isJsonObject } from '@muster/core/text/json-fields';
import { restoreBundles } from '@muster/cluster-backup/unpack';
import type { UnpackedBackup } from '@muster/cluster-backup/unpack';
import { openBundleStore } from '@muster/files/store/bundle-store';
import { pendingRestorePath } from '@muster/host/config/membership';
import { syncDirectory } from '@muster/host/state-files/atomic-file';
import { StateFile } from '@muster/host/state-files/state-file';
import { bundleStoreDirectory } from '@muster/provision/files/store-files';
import { LocalEtcd, renameToOld } from '@muster/servers/members/local-etcd';
import type { EtcdMemberConfig } from '@muster/servers/members/local-etcd';
import type { Setup } from '../setup/setup.ts';
import { stagedStateDirectory } from './stage-snapshot.ts';
import { removeWorkDirectory, restoreWorkDirectory } from './work-directory.ts';

/** The marker file of a committed restore. With the staged files, it allows resuming the switch. */
export interface PendingRestore {
  /** The path of the backup, or null if the command is `recover`. */
  readonly file: string | null;
  readonly hasNewKeys?: boolean;
  /** The names of `--revoke`, which the staged data already have as revoked. */
  readonly revoke?: readonly string[];
  /** Absent unless the command has `--trial`. */
  readonly trialProjects?: readonly string[] | undefined;
  readonly trialAllow?: readonly string[] | undefined;
  readonly member: EtcdMemberConfig;
  readonly unpacked: Pick<UnpackedBackup, 'bundles' | 'bundlesDirectory'> | null;
}

/** Stops, enables and starts musterd and etcd during the switch to the staged files. */
export interface RestoreServiceControl {
  readonly stop: () => Promise<unknown>;
  readonly enable: () => Promise<unknown>;
  readonly start: () => Promise<unknown>;
}

/** Reads the marker file. Returns null if no switch to staged files is pending. */
export function readPendingRestore(state: string): Promise<PendingRestore | null> {
  const path = pendingRestorePath(state);
  return new StateFile(path, (value) => (isPendingRestore(value) ? value : null)).load();
}

function isPendingRestore(value: unknown): value is PendingRestore {
  return isJsonObject(value) && isJsonObject(value['member']);
}

/**
 * Sets this machine's state files aside, and moves the staged ones in. It can be repeated while the
 * marker file exists. The checkpoints, bundles and credentials of running units stay.
 */
export async function switchToStagedFiles(
  { step, log }: Pick<Setup, 'step' | 'log'>,
  {
    state,
    mark,
    services,
  }: { state: string; mark: PendingRestore; services: RestoreServiceControl },
): Promise<void> {
  step('stopping the services');
  await services.stop();
  if (mark.unpacked !== null) {
    // musterd has to be stopped first, because opening its bundle store clears unfinished
    // transfers.
    step('storing the files of units');
    const directory = bundleStoreDirectory(state);
    const store = openBundleStore({ directory, reserveBytes: () => 0, log });
    try {
      await restoreBundles(mark.unpacked, store);
    } finally {
      await store.close();
    }
  }
  const staged = stagedStateDirectory({ directory: restoreWorkDirectory(state) });
  for (const name of await readdir(staged)) {
    step(`setting ${name} aside`);
    await renameToOld(join(state, name));
    step(`moving ${name} in`);
    await rename(join(staged, name), join(state, name));
  }
  step('configuring etcd');
  await new LocalEtcd(state).configure(mark.member);
  await syncDirectory(state);
  await services.enable();
  step('starting the services');
  await rm(pendingRestorePath(state));
  await services.start();
  // Without this sync, a power cut could bring the marker file back without the staged files.
  await syncDirectory(dirname(pendingRestorePath(state)));
  removeWorkDirectory(state);
}
