import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { systemctl } from '@muster/host';
import { etcdService } from '@muster/servers';
import { runOrThrow } from '../setup/setup.ts';
import type { Setup } from '../setup/setup.ts';
import type { Workplace } from './private-etcd.ts';
import { replayLog } from './replay-log.ts';
import { assertRoom } from './stage-data.ts';

/**
 * Stops this server's etcd, and calls `use` with a database that has all of its writes. etcd stays
 * stopped meanwhile, because it could take writes that the copy lacks.
 */
export async function withOwnData(
  { config, step }: Setup,
  place: Workplace,
  use: (database: string) => Promise<void>,
): Promise<void> {
  const data = join(config.state, 'etcd/data');
  const bytes = Number.parseInt(await runOrThrow('du', '--summarize', '--block-size=1', data), 10);
  // The restored data is no larger than its source.
  await assertRoom(place, 2 * bytes);
  const giveBack = await promiseEtcdBack(config.runtime);
  try {
    step('stopping etcd');
    await systemctl('stop', etcdService);
    step("copying etcd's data");
    const copy = join(place.directory, 'copy');
    const cp = ['cp', '--archive', '--dereference', data, copy];
    await runOrThrow('setpriv', '--pdeathsig', 'KILL', ...cp);
    step("applying etcd's log");
    await use(await replayLog(place, copy));
  } finally {
    await giveBack();
  }
}

/**
 * Makes sure that an etcd which runs now is started again, even if this process is killed: a transient
 * service waits for the lock that this process holds. During a switch, systemd skips that start.
 * @returns a function that starts it now
 */
async function promiseEtcdBack(runtime: string): Promise<() => Promise<void>> {
  const isRunning = await systemctl('is-active', etcdService).then(
    () => true,
    () => false,
  );
  if (!isRunning) return () => Promise.resolve();
  const unit = `muster-recover-${randomUUID()}.service`;
  const start = ['start', '--no-block', etcdService];
  const wait = ['flock', join(runtime, 'setup/musterd.lock'), 'systemctl', ...start];
  await runOrThrow('systemd-run', '--quiet', '--collect', `--unit=${unit}`, ...wait);
  return async () => {
    await systemctl(...start);
    await systemctl('stop', unit);
  };
}
