import { runProgram } from '@muster/systemd/programs/run-program';
import { etcdProgram } from '../dev-etcd/etcd-child.ts';

/** The minor version of etcd 3 that muster is tested with, and also the oldest it supports. */
export const testedEtcdMinor = 5;

/** Returns the version of the installed etcd, such as 3.5.30, or null if there is none. */
export async function installedEtcdVersion(program = etcdProgram()): Promise<string | null> {
  const { status, stdout } = await runProgram([program, '--version'], { timeoutMs: 600_000 });
  return status !== 0 ? null : (/^etcd Version: (3\.\d+\S*)/.exec(stdout.trim())?.[1] ?? null);
}

export function minorVersionOf(version: string): number {
  return Number(version.split('.')[1]);
}

/** This advice is that of etcd's upgrade guide. Older versions store data that 3.6 misreads. */
export const etcdUpgradeAdvice = 'all servers have to run 3.5.32 or later before one runs 3.6';

/** Returns a warning if this etcd is of a newer minor version than muster is tested with. */
export function untestedEtcdWarning(version: string | null): string | null {
  if (version === null || minorVersionOf(version) <= testedEtcdMinor) return null;
  return `muster is tested with etcd 3.${testedEtcdMinor}, and this machine has ${version}; ${etcdUpgradeAdvice}`;
}
