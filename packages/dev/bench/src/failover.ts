import type { Cluster } from '@muster/lab/cluster';
import { ServerLoss } from '@muster/lab/fixtures/server-loss';
import { lossRow, measureLoss, unitsOnLost } from './lost-server.ts';
import type { Row } from './row.ts';

/** Measures once how long the units of a machine are down after a power cut and a shutdown. */
export async function failoverRows(cluster: Cluster, add: (...rows: Row[]) => void): Promise<void> {
  const { servers } = await cluster.lab.status();
  const leader = servers === 0 ? 'muster' : 'muster and etcd';
  const loss = await ServerLoss.prepare(cluster);
  const cases = [
    { fault: 'power cut', victim: 'nothing' },
    { fault: 'power cut', victim: leader },
    { fault: 'poweroff', victim: leader },
  ] as const;
  for (const each of cases) {
    const options = { ...each, units: unitsOnLost };
    add(lossRow({ ...options, servers }, [await measureLoss(loss, options)]));
  }
  await loss.end();
}
