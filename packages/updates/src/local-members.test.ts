import { hostname } from 'node:os';
import { etcdMemberIdsOn, localEtcdMemberIds } from './local-members.ts';

test('a member is local by its name, a loopback address or the published address', async () => {
  const hosts = {
    a: 'localhost',
    b: hostname(),
    c: '127.0.1.1',
    d: '203.0.113.1',
    e: '203.0.113.2',
  };
  const members = Object.entries(hosts).map(([id, host]) => ({ id, hosts: [host] }));
  expect(await localEtcdMemberIds(members, '203.0.113.1')).toEqual(['a', 'b', 'c', 'd']);
});

test('the members on another machine are found by its name and its address', async () => {
  const hosts = ['node-2', '192.0.2.2', '192.0.2.3', '127.0.0.1'];
  const members = hosts.map((host, i) => ({ id: `e${i}`, hosts: [host] }));
  const machine = { id: 'm2', hostname: 'node-2', address: '192.0.2.2' };
  expect(await etcdMemberIdsOn(members, machine, 'm1')).toEqual(['e0', 'e1']);
  expect(await etcdMemberIdsOn(members.slice(2), machine, 'm2')).toEqual(['e3']);
});
