import { get } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { commitWholeLog } from '@muster/registry';
import { isolated, startChild } from './private-etcd.ts';
import type { Workplace } from './private-etcd.ts';

const metricsSocket = 'metrics.sock:0';

/**
 * Brings the database of a member up to the end of its log. The database alone lacks the last writes,
 * and `--force-new-cluster` fails on a learner.
 * @param data - a copy of the member's data directory
 * @returns the path of the database
 */
export async function replayLog(place: Workplace, data: string): Promise<string> {
  await runUntilApplied(place, data, 0);
  await runUntilApplied(place, data, await commitWholeLog(data));
  return join(data, 'member/snap/db');
}

/**
 * This etcd has no certificates, so the other members do not talk to it. Without a majority it serves
 * no client and has no graceful stop. So its metrics say how far it is, and it commits each write.
 */
async function runUntilApplied(place: Workplace, data: string, index: number): Promise<void> {
  const child = startChild(place, ['etcd'], {
    ...isolated,
    'data-dir': data,
    'listen-client-urls': 'unix://client.sock:0',
    'advertise-client-urls': 'http://127.0.0.1:1',
    'listen-metrics-urls': `unix://${metricsSocket}`,
    'backend-batch-limit': 1,
  });
  try {
    await child.until(async () => (await appliedIndex(place)) >= index);
  } finally {
    await child.end('SIGKILL');
  }
}

async function appliedIndex({ directory }: Workplace): Promise<number> {
  const options = { socketPath: join(directory, metricsSocket), path: '/metrics', agent: false };
  const page = await new Promise<string>((resolve, reject) => {
    const signal = AbortSignal.timeout(5000);
    get({ ...options, signal }, (response) => resolve(text(response))).on('error', reject);
  });
  return Number(/^etcd_server_proposals_applied_total (\S+)$/m.exec(page)?.[1]);
}
