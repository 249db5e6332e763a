import { simple, useCliCluster } from '../testing/cli-cluster.ts';
import type { Ended } from '../testing/cli-cluster.ts';

const cli = useCliCluster();
const musterctl = (...args: string[]): Promise<Ended> => cli().musterctl(...args);

test("the cluster's policy is shown and changed", async () => {
  const said = (out: string): Ended => ({ status: 0, out: `${out}\n`, err: '' });
  expect(await musterctl('cluster')).toEqual(
    said('placement=spread rebalance=manual (as nobody has set otherwise)'),
  );
  const packed = said('placement=pack rebalance=manual (set by tester@box)');
  expect(await musterctl('cluster', 'set', 'placement=pack')).toEqual(packed);
  expect(await musterctl('cluster', 'show')).toEqual(packed);
  expect((await musterctl('status')).out).toContain('  Placement: pack, set by tester@box\n');
  expect((await musterctl('cluster', 'set', 'rebalance=auto')).out).toBe(
    'placement=pack rebalance=auto (set by tester@box)\n',
  );
  const { out } = await musterctl('cluster', 'set', 'placement=spread', '-o', 'json');
  expect(JSON.parse(out)).toMatchObject({ placement: 'spread', origin: { by: 'tester@box' } });
});

test('the packages for setup are set, checked and cleared', async () => {
  const set = (list: string) => musterctl('cluster', 'set', `packages=${list}`);
  expect((await set('nodejs,restic')).out).toContain(' packages=nodejs,restic (');
  expect(await set('git,openssh-server-')).toMatchObject({
    status: 2,
    err: expect.stringContaining('must be the name of a Debian package'),
  });
  expect((await set('')).out).toBe('placement=spread rebalance=manual (set by tester@box)\n');
});

test.each(['placement=tight', 'rebalance=always', 'pack', 'placement=', 'ttl=8'])(
  '%s is refused',
  async (pair) => {
    expect(await musterctl('cluster', 'set', pair)).toEqual({
      status: 2,
      out: '',
      err: `error: "${pair}" is none of placement=spread, placement=pack, rebalance=manual, rebalance=auto, etcd=default, etcd=large, packages=NAME, dismiss=ITEM, encryption=on, encryption=off, firewall=on, firewall=off, firewall-allow=NETWORK, firewall-etcd=closed, firewall-etcd=open\n`,
    });
    expect((await musterctl('cluster')).out).toMatch(/^placement=spread /);
  },
);

test('a cluster that cannot have the firewall refuses it before the question', async () => {
  cli().unitFile('web.service', `${simple}[X-Fleet]\nPorts=8080\n`);
  await musterctl('submit', 'web.service');
  const shown = await cli().onTerminal('musterctl', ['cluster', 'set', 'firewall=on'], {}, 'n\n');
  expect(shown).toContain('so it has no firewall');
  expect(shown).not.toContain('WILL CLOSE');
});
