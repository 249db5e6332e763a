import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  rmSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, resolve } from 'node:path';
import type { JobRunStage } from '@muster/core';

/*
 * A confined job with `Once=yes` cannot rename its mark, because a command with `+` would run as
 * root with the job's LD_PRELOAD. It sees a folder with an empty file for each stage, and writes
 * into them. It can lie about its own run, but it cannot create a file or a link for root to
 * follow.
 *
 * The job can make the files as large as it likes, and a full /run stops systemd's reloads. So they
 * are on the disk. Only a link beside the mark leads to them, and a reboot removes both link and
 * mark.
 */

const inside = '/run/muster-once';
const latestFirst = ['succeeded', 'failed', 'begun'] as const;

/** Only root can enter this parent folder, so only the job can reach the files inside. */
const outer = (mark: string): string => `${mark}.sandbox`;
const folder = (mark: string): string => `${outer(mark)}/stages`;
const onDisk = (mark: string, state: string): string => resolve(state, 'once', basename(mark));

/** The extra unit-file lines of a `Once=yes` job, and the commands that record its stages. */
export interface OnceGuardLines {
  readonly unit: readonly string[];
  readonly service: readonly string[];
  readonly begin: string;
  readonly succeed: string;
  readonly end: string;
}

export function sandboxedOnceGuard(mark: string): OnceGuardLines {
  const shell = (script: string): string => `/bin/sh -c 'cd ${inside} || exit; ${script}'`;
  return {
    unit: [
      `ConditionFileNotEmpty=!${folder(mark)}/succeeded`,
      `AssertFileNotEmpty=!${folder(mark)}/begun`,
    ],
    service: [`BindPaths=-"${folder(mark)}":${inside}`],
    // The job writes `begun` before it tests `permitted`, and musterd removes `permitted` before it
    // tests `begun`, so at least one of them sees the other.
    begin: shell('test ! -s begun && echo >begun && { test -e permitted || ! : >begun; }'),
    succeed: shell('test -s begun && echo >succeeded'),
    // The folder is gone if the mark was replaced before the job has been stopped.
    end: `-${shell('test ! -s begun || test -s succeeded || echo >failed')}`,
  };
}

export function permitSandboxedRun(mark: string, state: string): void {
  mkdirSync(onDisk(mark, state), { recursive: true, mode: 0o700 });
  symlinkSync(onDisk(mark, state), outer(mark));
  mkdirSync(folder(mark));
  chmodSync(folder(mark), 0o755);
  writeFileSync(`${folder(mark)}/permitted`, '', { mode: 0o644 });
  for (const stage of latestFirst) {
    writeFileSync(`${folder(mark)}/${stage}`, '');
    chmodSync(`${folder(mark)}/${stage}`, 0o666);
  }
}

export function withdrawSandboxedRun(mark: string): void {
  rmSync(`${folder(mark)}/permitted`, { force: true });
}

/** Returns the latest stage that a confined job has recorded, or undefined if it has not begun. */
export function readSandboxedRunStage(mark: string): JobRunStage | undefined {
  return latestFirst.find(
    (stage) => (statSync(`${folder(mark)}/${stage}`, { throwIfNoEntry: false })?.size ?? 0) > 0,
  );
}

export function removeSandboxStages(mark: string, state: string): void {
  if (lstatSync(outer(mark), { throwIfNoEntry: false }) !== undefined) unlinkSync(outer(mark));
  if (existsSync(onDisk(mark, state))) rmSync(onDisk(mark, state), { recursive: true });
}
