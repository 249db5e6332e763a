// needs: etcd
import { EtcdStore } from './etcd-store.ts';
import { singleKeyRange } from '../store/store.ts';
import { startEtcdCluster } from '../testing/etcd-cluster.ts';
import type { TestEtcdCluster } from '../testing/etcd-cluster.ts';

let etcd: TestEtcdCluster;
beforeAll(async () => {
  etcd = await startEtcdCluster(3);
}, 60_000);
afterAll(() => etcd.stop());

/** Resolves with the error that ends the watch, or with `it hangs` if none comes in time. */
function watchFor(store: EtcdStore, ms: number): Promise<string> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve('it hangs'), ms);
    const watch = store.watch([{ range: singleKeyRange('/a'), from: 1 }], {
      opened: () => undefined,
      events: () => undefined,
      failed: ({ message }) => {
        clearTimeout(timer);
        watch.close();
        resolve(message);
      },
    });
  });
}

test('a watch on a member without a leader fails instead of staying silent', async () => {
  const [endpoint = ''] = etcd.endpoints;
  const store = new EtcdStore({ endpoints: [endpoint] });
  const opened = watchFor(store, 20_000);
  await Promise.all([1, 2].map((member) => etcd.kill(member)));
  // This covers a watch that is already open and one that is opened now.
  await expect(opened).resolves.toMatch(/no leader/);
  await expect(watchFor(store, 10_000)).resolves.toMatch(/no leader/);
  await store.close();
}, 60_000);
