import { hostname } from 'node:os';
import { localMembers } from './local-members.ts';

test('a member is local by its name, a loopback address or the published address', async () => {
  const hosts = {
    a: 'localhost',
    b: hostname(),
    c: '127.0.1.1',
    d: '203.0.113.1',
    e: '203.0.113.2',
  };
  const members = Object.entries(hosts).map(([id, host]) => ({ id, hosts: [host] }));
  expect(await localMembers(members, '203.0.113.1')).toEqual(['a', 'b', 'c', 'd']);
});
