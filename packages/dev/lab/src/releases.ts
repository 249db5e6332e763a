import { execFile } from 'node:child_process';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import type { Cluster } from './cluster.ts';
import type { Lab } from './lab.ts';

const repository = resolve(import.meta.dirname, '../../../..');

/** The commit of 0.7.0, the only other release that runs beside this checkout. */
export const previousCommit = '6898ae91a';

/** The directory with the build of this checkout. */
export const currentBuild = resolve(repository, 'dist');

/**
 * Returns the directory with the build of an earlier commit, which is made once and then cached.
 * @param options - `--deb` adds muster.deb
 */
export async function buildOf(commit: string, ...options: readonly '--deb'[]): Promise<string> {
  const script = resolve(repository, 'scripts/build-release');
  return (await promisify(execFile)(script, [...options, commit])).stdout.trim();
}

/**
 * Returns the checksum of the program that runs as musterd. It tells a release from a later build,
 * which has the same version number until the next release.
 */
export function runningBuild(lab: Lab, machine: number): Promise<string> {
  return lab.sh(machine, 'cksum </proc/$(systemctl show -P MainPID musterd)/exe');
}

/** Stops the musterd of the other candidates until this machine leads, and starts them again. */
export async function makeLeader(
  cluster: Cluster,
  machine: number,
  candidates: readonly number[],
): Promise<void> {
  if ((await cluster.settled()) === machine) return;
  const others = candidates.filter((each) => each !== machine);
  await Promise.all(others.map((each) => cluster.lab.sh(each, 'systemctl stop musterd')));
  await cluster.settled(others);
  await Promise.all(others.map((each) => cluster.lab.sh(each, 'systemctl start musterd')));
  const leader = await cluster.settled();
  if (leader !== machine) throw new Error(`machine ${leader} leads instead of machine ${machine}`);
}
