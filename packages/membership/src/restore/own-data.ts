import { get } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { randomUUID } from 'node:crypto';
import { runProgramOrThrow, systemctl } from '@muster/host/runtime/run-program';
import { markRaftLogCommitted } from '@muster/registry/members/commit-log';
import { etcdService } from '@muster/servers/members/local-etcd';
import { isolatedEtcdFlags, startEtcdProgram } from './private-etcd.ts';
import type { RestoreWorkspace } from './private-etcd.ts';
import type { Setup } from '../setup/setup.ts';
import { assertDiskSpace } from './stage-snapshot.ts';

/**
 * Stops this server's etcd, and calls `use` with a copy of its database that has all writes. etcd
 * stays stopped meanwhile, because it could accept writes that the copy lacks.
 */
export async function withOwnDatabaseCopy(
  { config, step }: Setup,
  place: RestoreWorkspace,
  use: (database: string) => Promise<void>,
): Promise<void> {
  const data = join(config.state, 'etcd/data');
  const usage = await runProgramOrThrow('du', '--summarize', '--block-size=1', data);
  // Reserve room for the copy and for the restored data, which is no larger than the copy.
  await assertDiskSpace(place, 2 * Number.parseInt(usage, 10));
  const restartEtcd = await ensureEtcdRestart(config.runtime);
  try {
    step('stopping etcd');
    await systemctl('stop', etcdService);
    step("copying etcd's data");
    const copy = join(place.directory, 'copy');
    const cp = ['cp', '--archive', '--dereference', data, copy];
    await runProgramOrThrow('setpriv', '--pdeathsig', 'KILL', ...cp);
    step("applying etcd's log");
    await use(await replayRaftLog(place, copy));
  } finally {
    await restartEtcd();
  }
}

/**
 * Ensures that a running etcd is started again even if this process is killed: a transient service
 * waits for the lock that this process holds. During the switch of files, systemd skips that start.
 * @returns a function that starts etcd now
 */
async function ensureEtcdRestart(runtime: string): Promise<() => Promise<void>> {
  const isRunning = (await systemctl('is-active', etcdService).catch(() => null)) !== null;
  if (!isRunning) return () => Promise.resolve();
  const unit = `muster-recover-${randomUUID()}.service`;
  const start = ['start', '--no-block', etcdService];
  const wait = ['flock', join(runtime, 'setup/musterd.lock'), 'systemctl', ...start];
  await runProgramOrThrow('systemd-run', '--quiet', '--collect', `--unit=${unit}`, ...wait);
  return async () => {
    await systemctl(...start);
    await systemctl('stop', unit);
  };
}

const metricsSocket = 'metrics.sock:0';

/**
 * Applies a member's whole write-ahead log to its database, which alone lacks the last writes.
 * `--force-new-cluster` is no alternative, because it fails on a learner.
 * @param data - a copy of the member's data directory
 * @returns the path of the database
 */
export async function replayRaftLog(place: RestoreWorkspace, data: string): Promise<string> {
  await runUntilApplied(place, data, 0);
  await runUntilApplied(place, data, await markRaftLogCommitted(data));
  return join(data, 'member/snap/db');
}

/**
 * Runs etcd until it has applied the log up to `index`. Without certificates it has no peers and no
 * quorum, so it serves no client and cannot stop gracefully. Its progress is therefore read from
 * its metrics, and it commits each write to disk at once.
 */
async function runUntilApplied(
  place: RestoreWorkspace,
  data: string,
  index: number,
): Promise<void> {
  const child = startEtcdProgram(place, ['etcd'], {
    ...isolatedEtcdFlags,
    'data-dir': data,
    'listen-client-urls': 'unix://client.sock:0',
    'advertise-client-urls': 'http://127.0.0.1:1',
    'listen-metrics-urls': `unix://${metricsSocket}`,
    'backend-batch-limit': 1,
  });
  const isApplied = async (): Promise<boolean> => (await appliedIndex(place)) >= index;
  try {
    await child.until(isApplied);
  } finally {
    await child.end('SIGKILL');
  }
}

async function appliedIndex({ directory }: RestoreWorkspace): Promise<number> {
  const options = { socketPath: join(directory, metricsSocket), path: '/metrics', agent: false };
  const page = await new Promise<string>((resolve, reject) => {
    const signal = AbortSignal.timeout(5000);
    get({ ...options, signal }, (response) => resolve(text(response))).on('error', reject);
  });
  return Number(/^etcd_server_proposals_applied_total (\S+)$/m.exec(page)?.[1]);
}
