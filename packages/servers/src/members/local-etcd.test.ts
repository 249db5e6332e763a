import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bracketIpv6 } from '../../../host/src/config/membership.ts';
import { LocalEtcd } from './local-etcd.ts';

test('setting data aside keeps what was set aside before', async () => {
  const state = await mkdtemp(join(tmpdir(), 'muster-aside-'));
  for (const data of ['first', 'second', 'third']) {
    await mkdir(join(state, 'etcd'));
    await writeFile(join(state, 'etcd/data'), data);
    await new LocalEtcd(state).setAside();
    await new LocalEtcd(state).setAside();
  }
  const names = (await readdir(state)).toSorted();
  const kept = names.map(async (name) => [name, await readFile(join(state, name, 'data'), 'utf8')]);
  expect(await Promise.all(kept)).toEqual([
    ['etcd.old', 'third'],
    ['etcd.old.1', 'first'],
    ['etcd.old.2', 'second'],
  ]);
  await rm(state, { recursive: true });
});

test.each([
  ['10.0.0.1', 'fd00::1'],
  ['fd00::1', '10.0.0.2'],
])('a change of the address from %s to %s keeps all else', async (from, to) => {
  const state = await mkdtemp(join(tmpdir(), 'muster-address-'));
  const path = join(state, 'etcd/etcd.env');
  const etcd = new LocalEtcd(state);
  const textAt = async (address: string): Promise<string> => {
    await rm(path, { force: true });
    await etcd.configure({ name: 'a', address, peers: ['https://10.0.0.11:7452'], token: 't' });
    const own = `ETCD_MAX_WALS=7\nETCD_LISTEN_METRICS_URLS=http://${bracketIpv6(address)}:2381\n`;
    return (await readFile(path, 'utf8')) + own;
  };
  const wanted = await textAt(to);
  await writeFile(path, await textAt(from));
  await etcd.setAddress(to);
  expect([await etcd.address(), await readFile(path, 'utf8')]).toEqual([to, wanted]);
  await rm(state, { recursive: true });
});
