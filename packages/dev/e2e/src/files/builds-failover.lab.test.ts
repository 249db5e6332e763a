// suite: nightly
// lab: 90 s
// needs: root:trixie
import { Cluster } from '@muster/lab/cluster';
import { putFiles, untilPrinted } from '@muster/lab/fixtures/podman-cluster';

jest.setTimeout(300_000);

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.up(3, { system: 'trixie' });
});
afterAll(() => cluster?.lab.down());

test('a build is repeated when the server that drives it loses power', async () => {
  const { lab } = cluster;
  const leader = await cluster.settled();
  const other = (leader % 3) + 1;
  // The first run never ends. The next one finds its mark, because only one machine may build.
  const command =
    'test -e $HOME/mark || { touch $HOME/mark; echo begun; sleep infinity; }; echo new >dist';
  await putFiles(lab, other, {
    '/root/shop/units/muster.yaml': `project: shop\nbuild:\n  command: ${command}\n`,
    '/root/shop/units/shop.service':
      '[Service]\nExecStart=/bin/sleep infinity\n[X-Fleet]\nMinReadySec=0\nFiles=../dist:/srv/page\n',
    '/root/shop/main.txt': 'one',
  });
  for (const machine of [leader, other])
    await lab.sh(other, `musterctl cordon ${cluster.at(machine).id}`);

  const applied = lab.sh(
    other,
    'musterctl apply --yes /root/shop/units >/tmp/log 2>&1; echo "status $?"',
  );
  await untilPrinted(lab, other, 'grep -cs begun /tmp/log || true', '1');
  await lab.kill(leader);
  expect(await lab.sh(other, 'musterctl list-unit-files')).not.toContain('shop.service');

  const status = await applied;
  expect(`${await lab.sh(other, 'cat /tmp/log')}\n${status}`).toMatch(
    /is lost[^]*so it starts again[^]*Built shop[^]*status 0$/,
  );
  expect(await lab.sh(other, 'musterctl run shop.service -- cat /srv/page </dev/null')).toBe('new');
});
