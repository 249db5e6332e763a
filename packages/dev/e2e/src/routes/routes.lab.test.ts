// lab: 120 s
// needs: root:trixie deb
import { Cluster } from '@muster/lab/cluster';
import { monotonicMs } from '@muster/lab/fixtures/name-clients';
import { Outside } from '@muster/lab/fixtures/outside';
import { Pebble } from '@muster/lab/fixtures/pebble';
import type { Observation, Shop } from '@muster/lab/fixtures/shop';
import { Site } from '@muster/lab/fixtures/site';
import { chatHost, shopHost } from '@muster/lab/fixtures/site-programs';
import { Lab, untilText } from '@muster/lab/lab';

jest.setTimeout(420_000);

/** Machine 1 is the only server. Machine 3 is a worker without the proxy. */
const entries = [1, 2];
const publicHost = 'blog.example.com';
const lab = new Lab();
const outside = new Outside(lab);
let site: Site;
let shop: Shop;
let pebbleRoot: string;

beforeAll(async () => {
  const pebble = new Pebble(outside);
  const env = { ...pebble.trust.env, MUSTER_AGENT_OFFLINE: '10s' };
  const cluster = await Cluster.up(
    3,
    { servers: 1, system: 'trixie', netAdmin: true, ...pebble.trust, env },
    lab,
  );
  pebbleRoot = await pebble.start(cluster, publicHost, 90 * 86_400);
  site = new Site(cluster, outside, {
    entries,
    hosts: [1, 2, 3],
    proxyLines: `Certificates=${pebble.directory}`,
    shopLines:
      'CheckTimeoutSec=5s\nMinReadySec=1s\n[Service]\nEnvironment=START_MS=1500\n[X-Fleet]',
  });
  shop = site.shop;
  await site.open();
  await site.openChat(1);
});
afterAll(async () => {
  await outside.close();
  await lab.down();
});

function expectNoFailure({ requests, errors, ran }: Observation, status = 0): void {
  expect({ errors, ...ran }).toEqual({ ...ran, errors: [], status });
  expect(requests).toBeGreaterThan(0);
}

test('port 80 redirects to HTTPS, and another host is not found', async () => {
  const status = ['-o', '/dev/null', '-w', '%{http_code} %{redirect_url}'];
  expect(await site.curl(2, `http://${shopHost}/a?b`, status)).toBe(`308 https://${shopHost}/a?b`);
  expect(await site.curl(2, 'http://other.test/', status)).toBe('404');
});

test('a broken directive is refused, and a new host gets its certificate all the same', async () => {
  const file = outside.write('directives', 'http-request nonsense\n');
  const set = ['credential', 'set', `route-haproxy.${shopHost}`, file];
  const refused = await site.observeProxies(() => lab.musterctl(set));
  expectNoFailure(refused, 1);
  expect(refused.ran.stdout + refused.ran.stderr).toContain('nonsense');
  expectNoFailure(await site.observeProxies(() => site.addHost(publicHost, 1)));
  for (const machine of entries) {
    const page = await site.curl(machine, `https://${publicHost}/`, ['--cacert', pebbleRoot]);
    expect(page).toContain(publicHost);
  }
});

test('after a failed order, routes --retry gets the certificate at once [nightly]', async () => {
  const host = 'news.example.com';
  const routes = () => lab.sh(1, 'musterctl routes');
  const blockCa =
    'table inet ca { chain out { type filter hook output priority 0; tcp dport 14000 reject with tcp reset; }; }';
  await lab.sh(1, `nft '${blockCa}'`);
  await lab.sh(
    1,
    `cd; printf '[Service]\\nExecStart=node /opt/server.cjs\\nEnvironment=START_MS=0\\nSetCredential=key:none\\n[X-Fleet]\\nPorts=auto\\nRoute=${host}\\n' >news.service
    musterctl start --no-block news.service`,
  );
  await untilText(routes, /next attempt is in 1\d min. The last one has failed/);
  await lab.sh(1, `nft delete table inet ca; musterctl routes --retry ${host}`);
  await untilText(routes, /^news.example.com .* acme, /m);
});

test('no key of a route is in a list, a log or an event, or on a worker without the proxy', async () => {
  const keys = await lab.sh(2, "grep -rhA2 'BEGIN.* PRIVATE KEY' /var/lib/muster-proxy");
  const parts = [...keys.matchAll(/KEY-+\n.*\n(.{20})/g)].map(([, part]) => `-e '${part}'`);
  expect(parts.length).toBeGreaterThanOrEqual(3);
  const find = `grep -F ${parts.join(' ')}`;
  const lists = `set -e; musterctl routes -o json; musterctl credential list -o json
    musterctl events -o json; musterctl status -o json || true`;
  await lab.sh(1, `(${lists}) >/root/lists`);
  for (const machine of [1, 2, 3]) {
    const places = machine === 3 ? '/root /var/lib/muster* /run/muster* /run/credstore' : '/root';
    const found = await lab.try(
      machine,
      `journalctl -a >/root/log && echo searched; ${find} -rls ${places}`,
    );
    expect(found.stdout).toBe('searched\n');
  }
});

test('requests wait while the only instance restarts on its machine, and is rolled back [nightly]', async () => {
  const { options, cluster } = shop;
  shop.options = `${options}\nMachineID=${cluster.at(await shop.machineOfFirst()).id}`;
  expectNoFailure(await shop.deploy());
  expectNoFailure(await shop.deploy('does not start'), 1);
  shop.options = options;
});

test('no request fails in a deploy, or when an ingress machine reboots with its instance', async () => {
  expectNoFailure(await shop.deploy());
  expectNoFailure(await shop.scale(3));
  expectNoFailure(await site.reboot([2]));
});

test('status and join name the MTU of a path that drops large packets', async () => {
  const { address } = shop.cluster.at(3);
  const drop = `table inet mtu { chain i { type filter hook input priority 0; ip saddr ${address} meta length > 1400 drop; }; }`;
  // A new musterd probes at once.
  await lab.sh(2, `nft '${drop}'; systemctl restart musterd`);
  const status = async () => (await lab.try(1, 'musterctl status')).stdout;
  await untilText(status, /drops full-size packets[^]* mtu 1400/);
  expect(await lab.try(2, `musterctl join ${address}`)).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/drops full-size packets.* mtu 1400/),
  });
  await lab.sh(2, 'nft delete table inet mtu');
  await untilText(async () => `${(await status()).includes('full-size')}`, 'false');
});

test('a power cut fails no request that is sent after it [nightly]', async () => {
  const copies = await shop.cluster.running([1, 2, 3].map((i) => `web@${i}.service`));
  expect(copies.map(({ machine }) => machine)).toContain(3);
  await lab.kill(3);
  const cutAt = monotonicMs();
  await shop.untilServed();
  const later = site.visitors.visits(cutAt).filter(({ began }) => began > cutAt);
  expect(later.filter(({ error }) => error !== null)).toEqual([]);
});

test('no request fails in a scale-down, and the WebSocket of another unit is still open [nightly]', async () => {
  expectNoFailure(await shop.scale(1));
  expect(await site.isChatOpen()).toBe(true);
});

test('routes answer without musterd and etcd, after a restart of HAProxy and after a boot [nightly]', async () => {
  site.visitors.stop();
  // A machine saves its assignments only every few seconds.
  if ((await shop.machineOfFirst()) === 2)
    await untilText(() => lab.sh(2, 'cat /var/lib/muster/assignments.json'), /web@1/);
  await lab.sh(1, 'systemctl stop muster-etcd musterd; systemctl restart proxy');
  await lab.kill(2);
  await lab.boot(2);
  for (const machine of entries) {
    await untilText(() => site.curl(machine, `https://${chatHost}/`), /^chat/);
    expect(await untilText(() => site.curl(machine, `https://${shopHost}/`), /key/)).toContain(
      'key-1',
    );
  }
});
