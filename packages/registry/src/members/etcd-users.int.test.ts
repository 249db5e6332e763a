// needs: etcd
import { startEtcd } from '../testing/etcd.ts';
import { openEtcdAdmin } from './etcd-admin.ts';

test.each([
  ['the range of its copies of bundles', '/muster/copy/m1/', '/muster/copy/m10'],
  ['the key for its report of data', '/muster/machine-data/m1', ''],
])(
  "a worker's role from an older server gets %s",
  async (_what, start, end) => {
    const etcd = await startEtcd({ listen: 'tcp' });
    const { store, users } = openEtcdAdmin({ endpoints: [etcd.endpoint], prefix: '/muster' });
    try {
      const read = () => store.request('read a role', ({ auth }) => auth.roleGet({ role: 'w' }));
      await users.addWorker('w', 'm1');
      const { perm } = await read();
      expect(perm.map(({ key }) => String(key))).toEqual(
        expect.arrayContaining(['/muster/proxy/m1', '/muster/proxied/m1/']),
      );
      const granted = perm.find(({ key }) => String(key) === start);
      if (granted === undefined) throw new Error(`a new worker may not write ${start}`);
      const { key, range_end } = granted;
      expect([granted.permType, String(range_end)]).toEqual(['Readwrite', end]);
      await store.request('revoke a range', ({ auth }) =>
        auth.roleRevokePermission({ role: 'w', key, range_end }),
      );
      expect((await read()).perm).toHaveLength(perm.length - 1);
      await users.updateWorkers(new Map([['w', 'm1']]));
      expect((await read()).perm).toEqual(perm);

      await users.remove('w');
      await users.updateWorkers(new Map([['w', 'm1']]));
      await expect(read()).rejects.toThrow('not found');
    } finally {
      await store.close();
      await etcd.stop();
    }
  },
  60_000,
);
