import { readdirSync, readFileSync, statSync } from 'node:fs';
import { succeeds, tryOrNull } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';

/** Returns the pids of the etcd processes that have this working directory. */
export function etcdProcessesIn(directory: string): number[] {
  // Paths are not compared, because the same one may mean another directory in a container.
  const { dev, ino } = statSync(directory, { bigint: true });
  const isEtcdThere = (pid: number): boolean => {
    if (readFileSync(`/proc/${pid}/comm`, 'utf8') !== 'etcd\n') return false;
    const cwd = statSync(`/proc/${pid}/cwd`, { bigint: true });
    return cwd.dev === dev && cwd.ino === ino;
  };
  const pids = readdirSync('/proc').map(Number);
  return pids.filter((pid) => pid > 0 && tryOrNull(() => isEtcdThere(pid)) === true);
}

/** Stops an etcd that still runs in `directory`: with SIGTERM, and after 5 s with SIGKILL. */
export async function stopOrphanedEtcd(directory: string, options: ClockAndLog): Promise<void> {
  const { clock, log } = options;
  for (const signal of ['SIGTERM', 'SIGKILL']) {
    for (const pid of etcdProcessesIn(directory)) {
      log.warn({ pid, signal }, 'etcd of an earlier musterd still runs; it is ended');
      succeeds(() => process.kill(pid, signal));
      const deadline = clock.monotonic() + 5000;
      while (etcdProcessesIn(directory).includes(pid) && clock.monotonic() <= deadline)
        await clock.sleep(50, new AbortController().signal);
    }
  }
}
