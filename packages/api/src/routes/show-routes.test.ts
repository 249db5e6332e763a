import type { ClusterProblemsBody, RoutesBody } from '@muster/protocol/bodies';
import { until } from '../../../registry/src/testing/fixture.ts';
import { idOf, MadeUpCluster } from '../testing/made-up-cluster.ts';
import { RoutedCluster, shop } from '../testing/routed-cluster.ts';

const has = (text: string): unknown => expect.stringContaining(text);
const failedOrder = { attempts: 1, nextAt: Date.now() + 900_000, problem: 'no A record' };
let made: MadeUpCluster;
let routed: RoutedCluster;

beforeEach(async () => {
  made = await MadeUpCluster.open(3, 0);
  routed = new RoutedCluster(made);
});
afterEach(() => made.api.close());

async function get<T>(path: string): Promise<T> {
  const query = `?afterRevision=${made.api.cluster.store.revision}`;
  return JSON.parse((await made.api.request('GET', path + query)).text);
}
const route = async () => (await get<RoutesBody>('/v1/routes')).routes[0];
const problems = async () =>
  (await get<ClusterProblemsBody>('/v1/causes')).causes.filter(({ code }) =>
    /^(?:proxy|route)-/.test(code),
  );

test('a proxy counts once it has loaded the host and its certificate', async () => {
  routed.serveShop();
  expect((await route())?.servedBy).toHaveLength(2);
  routed.certify(89);
  routed.load(0);
  expect((await route())?.servedBy).toEqual([idOf(0)]);
  routed.setHost();
  routed.load(1);
  expect((await route())?.servedBy).toEqual([idOf(1)]);
  expect(await problems()).toEqual([]);
});

test.each<[string, () => unknown, string[]]>([
  ['has failed', () => made.fail('proxy.service', 1), []],
  ['does not answer', () => routed.load(1, { hash: null }), []],
  ['is absent', () => made.cutPower(1), []],
  ['shuts down', () => made.setMachine(1, { awaySince: 1, isShuttingDown: true }), []],
  ['has just lost its musterd', () => made.setMachine(1, { awaySince: Date.now() }), []],
  ['stays without musterd', () => made.setMachine(1, { awaySince: 1 }), ['proxy-unattended']],
  ['is stuck', () => routed.load(1, { revision: 1, problem: 'no room' }), ['proxy-problem']],
  [
    'refuses the certificate',
    () => routed.load(1, { refused: [{ credential: `route-acme.${shop}`, message: 'weak' }] }),
    ['proxy-refuses'],
  ],
])('a proxy that %s does not count, and says why', async (_, happen, codes) => {
  routed.serveShop();
  await happen();
  const { routes, proxies } = await get<RoutesBody>('/v1/routes');
  expect(routes[0]?.servedBy).toEqual([idOf(0)]);
  expect(proxies.flatMap(({ notes }) => notes)).toEqual([has(idOf(1))]);
  expect(await problems()).toMatchObject(codes.map((code) => ({ code, machines: [idOf(1)] })));
});

test('a copy that a proxy cannot reach is a problem for as long as the copy is up', async () => {
  routed.serveShop();
  routed.load(1, { unreachable: [{ unit: 'shop@2.service', machine: idOf(2), port: 20_419 }] });
  expect(await problems()).toMatchObject([
    { code: 'proxy-cannot-connect', machines: [idOf(1)], why: has('port 20419 of shop@2.service') },
  ]);
  routed.setCopy(2, { isUp: false });
  expect(await problems()).toEqual([]);
});

test('a proxy whose full-size packets are dropped names the MTU to set, and no firewall', async () => {
  routed.serveShop();
  const copy = { unit: 'shop@2.service', machine: idOf(2), port: 20_419, mtu: 1400 };
  routed.load(1, { unreachable: [copy] });
  expect(await problems()).toMatchObject([
    {
      code: 'proxy-cannot-connect',
      why: has(`The network to ${idOf(2)} drops full-size packets`),
      remedy: expect.stringMatching(/^Lower the MTU .* mtu 1400$/),
    },
  ]);
});

test('a failing route is one problem of its project, unless its units opt out', async () => {
  routed.serveShop();
  routed.setHost({ project: 'store' });
  for (const on of [0, 1]) routed.load(on, { failingRoutes: [`${shop}/`, 'removed.test/'] });
  expect(await problems()).toMatchObject([
    {
      code: 'route-failing',
      title: `Requests to ${shop} are failing`,
      project: 'store',
      machines: [idOf(0), idOf(1)],
      remedy: has('musterctl logs store'),
    },
  ]);
  const fleet = `Ports=auto\nRoute=${shop}\nRouteAlert=no`;
  for (const on of [0, 1, 2]) made.addUnit(`shop@${on}.service`, on, { fleet });
  expect(await problems()).toEqual([]);
});

test('a copy that is newer than the probes of a proxy is listed, but is no problem', async () => {
  routed.serveShop();
  const unprobed = async () =>
    (await get<RoutesBody>('/v1/routes')).proxies.map((each) => each.unprobed);
  routed.load(1, { probedRevision: 0 });
  routed.setCopy(0, { isUp: false });
  expect(await unprobed()).toEqual([undefined, ['shop@1.service', 'shop@2.service']]);
  routed.setCopy(0, { isUp: true });
  expect(await problems()).toEqual([]);
  routed.load(1, { probedRevision: (await get<RoutesBody>('/v1/routes')).revision });
  expect(await unprobed()).toEqual([undefined, undefined]);
});

test('a unit without an address is wanted, and an unhealthy copy is the last resort', async () => {
  routed.serveShop();
  made.addUnit('other.service', 0, { fleet: `Ports=auto\nRoute=${shop}` });
  routed.setCopy(0, { isUp: false, isFailing: true });
  for (const on of [1, 2]) routed.setCopy(on, { isUp: false });
  expect(await route()).toMatchObject({
    units: ['other.service', 'shop@.service'],
    up: 0,
    wanted: 4,
    copies: [true, false, false].map((getsRequests) => ({ getsRequests })),
  });
});

test('routes with copies and no proxy are one problem, unless the proxy is starting', async () => {
  routed.setHost();
  expect(await problems()).toEqual([]);
  routed.startShop();
  expect(await problems()).toMatchObject([{ code: 'proxy-down', why: has('has no proxy') }]);
  for (const [at, found] of [
    [Date.now(), 0],
    [1, 1],
  ] as const) {
    new RoutedCluster(made, at).startProxies();
    for (const on of [0, 1]) routed.load(on, { hash: null });
    expect(await problems()).toHaveLength(found);
  }
});

test('a new host has time for its certificate, until an order fails', async () => {
  routed.startProxies();
  new RoutedCluster(made, Date.now()).startShop();
  expect(await problems()).toEqual([]);
  routed.setHost({ order: failedOrder });
  expect(await problems()).toMatchObject([
    { code: 'route-certificate-missing', why: has('min. The last one has failed: no A record') },
  ]);
  routed.setHost({ order: failedOrder, paths: [{ path: '/', isPlain: true }] });
  expect(await problems()).toEqual([]);
});

test('a temporary certificate counts as missing, and does not expire', async () => {
  routed.serveShop();
  routed.certify(3, 'internal', true);
  routed.setHost({ order: { ...failedOrder, source: 'https://ca.test/directory' } });
  expect((await route())?.certificate).toMatchObject({
    state: 'missing',
    summary: 'temporary, not trusted',
    notAfter: null,
  });
  expect(await problems()).toMatchObject([
    { code: 'route-certificate-missing', why: has('temporary'), remedy: has('A and AAAA') },
  ]);
});

test('that time ends although no record changes', async () => {
  routed.startProxies();
  new RoutedCluster(made, Date.now() - 119_500).startShop();
  await until('the cause', async () => (await problems()).length === 1);
});

test('a certificate is a problem in the last sixth of its life, and after it', async () => {
  routed.serveShop();
  routed.certify(15);
  routed.setHost({ order: failedOrder });
  expect(await problems()).toEqual([]);
  expect((await route())?.certificate).toMatchObject({ state: 'valid', note: has('no A record') });
  routed.certify(14);
  expect(await problems()).toMatchObject([
    { code: 'route-certificate-expiring', why: has('expires in 14 days') },
  ]);
  routed.certify(-3);
  expect(await problems()).toMatchObject([
    { code: 'route-certificate-expired', why: has('expired 2 days ago') },
  ]);
  routed.certify(3, 'own');
  expect(await problems()).toMatchObject([
    { code: 'route-certificate-expiring', remedy: has('secret set route-tls.shop') },
  ]);
});

test('a failed order is a problem at once if the served certificate is from another CA', async () => {
  const source = 'https://ca.test/directory';
  routed.serveShop();
  routed.setHost({ order: { ...failedOrder, source } });
  expect(await problems()).toEqual([]);
  routed.certify(89, 'internal');
  expect(await problems()).toMatchObject([
    { code: 'route-certificate-wrong-ca', why: has('no A record'), remedy: has('port 80') },
  ]);
  routed.setHost({ order: { ...failedOrder, source, problem: undefined } });
  expect(await problems()).toEqual([]);
});

test('ufw is a problem where it admits only the cluster to a proxy, or cuts off containers', async () => {
  routed.serveShop();
  const ufwClosedPorts = [
    { port: 80, exceptFrom: ['192.0.2.2'] },
    { port: 443, exceptFrom: ['192.0.2.2', '198.51.100.1'] },
  ];
  made.setMachine(1, { ufwClosedPorts });
  made.setMachine(2, { ufwClosedPorts, addresses: ['192.0.2.2'], ufwDropsContainers: true });
  const { causes } = await get<ClusterProblemsBody>('/v1/causes');
  expect(causes.filter(({ code }) => code.startsWith('ufw-'))).toMatchObject([
    { code: 'ufw-drops-proxy', machines: [idOf(1)], remedy: has(': ufw allow 80/tcp\n') },
    { code: 'ufw-drops-containers', machines: [idOf(2)], remedy: has('ufw route allow in') },
  ]);
});
