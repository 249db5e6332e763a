// needs: etcd
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { startEtcdCluster } from '../testing/etcd-cluster.ts';
import { until } from '../testing/fixture.ts';
import { EtcdStore } from './etcd-store.ts';
import { etcdMemberHostnames } from './member-probe.ts';

test('a member answers only while it runs and has a leader', async () => {
  const etcd = await startEtcdCluster(3);
  const store = new EtcdStore({ endpoints: etcd.endpoints });
  const answering = async (): Promise<string> => {
    const members = await store.members.probe('/a');
    return members
      .flatMap(({ name, answers }) => (answers ? [name] : []))
      .sort()
      .join();
  };
  try {
    await until('all members', async () => (await answering()) === 'm0,m1,m2');
    const members = await store.members.probe('/a');
    expect(await store.members.locate()).toEqual(
      members.map(({ id }) => ({ id, hosts: ['127.0.0.1'] })),
    );
    etcd.signal(0, 'SIGSTOP');
    await until('two members', async () => (await answering()) === 'm1,m2');
    // A member that is known to be silent is still asked.
    etcd.signal(0, 'SIGCONT');
    await until('all members again', async () => (await answering()) === 'm0,m1,m2');
    await etcd.kill(0);
    await until('two members', async () => (await answering()) === 'm1,m2');
    await etcd.kill(1);
    // Without a majority etcd 3.4 still lists its members, and later versions do not.
    expect(await answering().catch(() => '')).toBe('');
    await etcd.kill(2);
    await expect(answering()).rejects.toThrow(StoreUnavailableError);
  } finally {
    await store.close();
    await etcd.stop();
  }
}, 60_000);

test.each([
  ['https://10.0.0.1:2380', 'http://127.0.0.1:2379', '10.0.0.1'],
  ['http://[fd00::1]:2380', 'http://127.0.0.1:2379', 'fd00::1'],
  ['http://localhost:2380', 'http://store.example:2379', 'store.example'],
  ['http://127.0.0.1:0', 'unix:/run/etcd.sock', 'localhost'],
])('a member with the peer URL %s, reached at %s, runs on %s', (peer, endpoint, host) => {
  expect(etcdMemberHostnames([peer], [endpoint])).toEqual([host]);
});
