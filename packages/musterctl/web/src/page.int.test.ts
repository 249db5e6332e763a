// needs: chromium sshd
import type { Browser, Page } from 'playwright-core';
import type { UsageHistoryBody } from '@muster/protocol/bodies';
import { RoutedCluster, shop } from '../../../api/src/testing/routed-cluster.ts';
import { TestSshd } from '../../cli/src/testing/sshd.ts';
import { createKeyBuilder } from '../../../registry/src/records/keys.ts';
import { go, launchBrowser, openTab, sees, takeListBytes, until } from './testing/browser.ts';
import { idOf, MadeUpCluster } from '../../../api/src/testing/made-up-cluster.ts';
import { startProxy } from './testing/proxy.ts';
import { startWeb } from './testing/web-process.ts';
import type { WebProcess } from './testing/web-process.ts';

jest.setTimeout(240_000);

const unit = 'api@1.service';
const views = [
  '#/units',
  '#/units?q=api',
  `#/unit/${unit}`,
  `#/machine/${idOf(1)}`,
  '#/events',
  '#/cluster',
  '#/',
];
let browser: Browser;
let cluster: MadeUpCluster;
let web: WebProcess;
let page: Page;
let errors: string[];

beforeAll(async () => {
  browser = await launchBrowser();
});
afterAll(() => browser.close());

beforeEach(async () => {
  ({ page, errors } = await openTab(browser));
});

afterEach(async () => {
  const seen = errors.join('\n');
  await page.context().close();
  await web.stop();
  await cluster.api.close();
  if (seen !== '') throw new Error(`the console has errors:\n${seen}`);
});

async function show(machines: number, units: number): Promise<void> {
  cluster = await MadeUpCluster.open(machines, units);
  web = await startWeb(cluster.endpoint);
  await page.goto(web.link);
  await sees(page, 'h1', 'All is well.');
}

/** Chromium logs each failed request, also one that the test has brought about. */
function allowFailedRequests(): void {
  errors = errors.filter((error) => !error.startsWith('Failed to load resource'));
}

const press = (name: string): Promise<void> =>
  page.getByRole('button', { name, exact: true }).click();

async function expectNoSidewaysScroll(): Promise<void> {
  const width = await page.evaluate(() => document.documentElement.scrollWidth);
  expect([page.url(), Math.max(width, 360)]).toEqual([page.url(), 360]);
}

test('a unit and a machine show what is used', async () => {
  await show(1, 14);
  await go(page, '#/unit/api@2.service');
  await sees(page, '.use', /CPU\s*41%\s*memory\s*212M\s*limit\s*512M/);
  await go(page, `#/machine/${idOf(0)}`);
  await sees(page, '.use', /api@1.*limit\s*-.*OOM\s*2.*api@2/);
});

test('a machine shows the units that run replaced files', async () => {
  await show(1, 3);
  const outdated = { units: [{ name: 'api@.service', file: '/usr/bin/node' }], omitted: 0 };
  cluster.setMachine(0, { system: { rebootNeed: 'no', outdated } });
  await go(page, `#/machine/${idOf(0)}`);
  await page.reload();
  await sees(page, '.step', /api@.* the old \/usr\/bin\/node.*musterctl restart --rolling api@1/);
});

test('the verdict follows the cluster, with one card for each problem', async () => {
  await show(3, 21);
  expect(page.url()).toMatch(/\/#\/$/);
  for (const instance of [1, 2, 3]) cluster.fail(`thumbs@${instance}.service`, 203, 'no such file');
  await sees(
    page,
    'article',
    /^3 instances of thumbs@ have failed on .*203\/EXEC: its program cannot be run Check that .* no such file$/,
  );
  await sees(page, 'h1', /^3 instances of thumbs@ /);
  expect(await page.title()).toMatch(/^3 instances of thumbs@.* · muster$/);
  expect(await page.getAttribute('[rel=icon]', 'href')).toBe('wrong.svg');
  await sees(page, 'aside', '3 instances of thumbs@: failed');
  for (const instance of [1, 2, 3]) cluster.report(`thumbs@${instance}.service`);
  await sees(page, 'h1', 'All is well.');
});

test('on a phone, the overview and the project begin with the outage and its commands', async () => {
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await page.setViewportSize({ width: 390, height: 660 });
  await show(3, 3);
  await cluster.rollOut('store', 'db.service');
  await page.keyboard.press('p');
  await page.locator('.projects a').click();
  await sees(page, '.instance-table', /db .*ams-01/);
  const common = {
    why: 'See `musterctl explain db.service`.',
    unitCount: 1,
    machines: [idOf(1)],
    since: null,
  };
  const causes = [
    { ...common, code: 'server-down', key: 'a', partOf: 'b', title: 'folded', units: [] },
    {
      ...common,
      code: 'machine-absent',
      key: 'b',
      title: `db.service is down, because ${idOf(1)} is unreachable`,
      remedy: `Start it.\nThis loses the data: musterctl machine forget ${idOf(1)}`,
      units: ['db.service'],
    },
  ];
  await page.route('**/v1/causes?*', (route) =>
    route.fulfill({ json: { revision: 1, total: 2, causes, notSetUp: [] } }),
  );
  await page.reload();
  for (const view of ['#/project/store', '#/']) {
    await go(page, view);
    await sees(page, 'article', /^db is down, because dub-01 .* forget dub-01 Copy$/);
    const { y = Infinity, height = 0 } = (await page.locator('article').boundingBox()) ?? {};
    expect(y + height).toBeLessThan(660);
  }
  await sees(page, 'h1', /^db is down/);
  await sees(page, 'article p code', /^musterctl explain db.service$/);
  await press('Copy');
  await sees(page, 'article button', 'Copied');
  const copied = await page.evaluate(() => navigator.clipboard.readText());
  expect(copied).toBe('musterctl machine forget dub-01');
  await page.unrouteAll();
});

test('a service that has ended is wrong', async () => {
  await show(3, 3);
  cluster.report(unit, { activeState: 'inactive', subState: 'dead' });
  await sees(
    page,
    'article',
    /^api@1 has ended on .* it should stay up If it is a job, give it Type=oneshot/,
  );
  await sees(page, '.copy.ended', /^@1$/);
  for (const line of ['TypeError: bad', '  at a', '  at b', '  at c', '}']) cluster.log(unit, line);
  cluster.fail(unit, 1, 'Node.js v20.19.0');
  await sees(page, 'samp', 'TypeError: bad');
  cluster.report(unit);
  await sees(page, 'h1', 'All is well.');
});

test('routes have a view once there are some, which follows copies and certificates', async () => {
  const asked: string[] = [];
  page.on('request', (request) => asked.push(request.url()));
  await show(3, 3);
  await go(page, '#/routes');
  await sees(page, 'main', 'No unit has a route.');
  expect(await page.locator('nav a').count()).toBe(5);
  expect(asked.join()).not.toContain('v1/routes');
  await go(page, '#/');
  const routed = new RoutedCluster(cluster);
  routed.serveShop();
  await sees(page, 'nav', 'Routes');
  await page.keyboard.press('4');
  await sees(page, '.routes', /shop\.example\.com.*3 of 3 up.*2.of 2 proxies.*acme, 89 days left/);
  routed.setCopy(1, { isUp: false });
  routed.certify(3);
  routed.setHost({ host: `${'long'.repeat(15)}.${shop}`, paths: [{ path: '/', isPlain: true }] });
  routed.load(0, { problem: '<b>no room</b>' });
  await sees(page, '.members', /shop@1 gets no requests dub-01 192\.0\.2\.2:20418/);
  await sees(page, '.routes .problem', 'expires in 3 days');
  await sees(page, '.proxies', 'The proxy on ams-01 is not current: <b>no room</b>');
  await page.setViewportSize({ width: 360, height: 740 });
  await expectNoSidewaysScroll();
});

test('a project whose instances are up is not green beside its problem', async () => {
  await show(3, 3);
  const routed = new RoutedCluster(cluster);
  routed.serveShop();
  routed.setHost({ project: 'store' });
  await cluster.rollOut('store', 'db.service');
  routed.load(0, { failingRoutes: [`${shop}/`] });
  const title = `Requests to ${shop} are failing`;
  await sees(page, 'article', title);
  const mark = page.locator('.projects .unhealthy');
  await mark.waitFor();
  await go(page, '#/project/store');
  await sees(page, 'article', title);
  await go(page, '#/routes');
  await page.locator('.routes .unhealthy').waitFor();
  await go(page, '#/');
  routed.load(0);
  await page.reload();
  await sees(page, 'h1', 'All is well.');
  expect(await mark.count()).toBe(0);
  routed.load(0, { problem: 'no room' });
  await page.reload();
  await mark.waitFor();
  routed.load(0);
  routed.certify(3);
  await go(page, '#/project/store');
  await page.reload();
  await sees(page, 'article h3', `certificate of ${shop}`);
});

test('a project plots its last hour of traffic, with its deploys', async () => {
  await show(3, 3);
  const routed = new RoutedCluster(cluster);
  routed.serveShop();
  routed.setHost({ project: 'store' });
  await cluster.rollOut('store', 'db.service');
  const minutes = Array.from({ length: 60 }, (_, age) => {
    const requests = 600 + 10 * age;
    return { requests, errors: age < 3 ? requests / 5 : 0, totalMs: requests * (12 + (age % 7)) };
  });
  cluster.traffic = [{ project: 'store', route: `${shop}/`, minutes }];
  await go(page, '#/project/store');
  await sees(
    page,
    '.traffic',
    /20 requests\/s, 20% 5xx, mean 12ms.*up to 40.*up to 20%.*up to 18ms/,
  );
  await sees(page, '.traffic .scale', '40 20 0 | 20% 10% 0 | 20ms 10ms 0');
  await sees(page, '.traffic .rate b', '1');
  expect(await page.locator('.traffic .errors span[style*="100%"]').count()).toBe(3);
  const file = '[Service]\nExecStart=/bin/true\nEnvironmentFile=-/run/credstore/store-env\n';
  for (const name of ['a.service', 'b.service']) {
    const units = [{ name, file, desiredState: 'launched' }];
    await cluster.api.request('POST', '/v1/projects/store/revisions', { body: { units } });
  }
  await sees(page, '.traffic .rate b:not(:empty)', /^3$/);
  expect(await page.locator('.traffic .rate b').count()).toBe(3);
  await cluster.api.request('PUT', '/v1/units/db.service', { body: { file, replace: true } });
  for (const [name, value] of [
    ['other', 'QT0x'],
    ['store-env', 'QT0x'],
    ['store-env', 'QT0y'],
  ])
    await cluster.api.request('PUT', `/v1/credentials/${name}`, { body: { value } });
  await page.locator('.rate [title*="store-env"]').nth(1).waitFor();
  expect(await page.locator('.rate .secret').count()).toBe(2);
  expect(await page.getAttribute('.sites a', 'href')).toBe(`https://${shop}/`);
  await page.setViewportSize({ width: 360, height: 740 });
  await expectNoSidewaysScroll();
});

test('a project and a machine plot their day, and no line crosses a gap', async () => {
  await show(3, 3);
  await cluster.rollOut('store', 'db.service');
  await go(page, '#/project/store');
  await sees(page, '.history', /CPU, up to 600%.*Memory, up to 24 GiB.*may be too low/);
  await go(page, `#/machine/${idOf(1)}`);
  await sees(page, '.history', /200% of 1,600%.*8 GiB of 48 GiB.*Disk \/, up to 60 GiB of 80 GiB/);
  const chart = page.locator('.chart').first();
  const spans = await chart
    .locator('.line')
    .evaluateAll((lines: SVGPathElement[]) =>
      lines.map((line) => `${line.getBBox().x}+${line.getBBox().width}`),
    );
  expect(spans).toEqual(['0+96', '120+168']);
  const width = await chart.evaluate(({ clientWidth }) => clientWidth);
  await chart.hover({ position: { x: (width * 108) / 288, y: 9 } });
  await sees(page, '.history', /CPU at \d\d:\d\d: not measured/);
  await page.route('**/use-history', async (route) => {
    const day: UsageHistoryBody = await (await route.fetch()).json();
    const cpus = day.cpus.map((_, index) => (index < 285 ? null : 0.3));
    await route.fulfill({ json: { ...day, cpus, memoryBytes: cpus.map(() => null) } });
  });
  await go(page, '#/project/store');
  await sees(page, '.history', /^The last 15 min CPU, up to 30% 40% 20% 0 .*Memory: not measured$/);
  await page.unrouteAll();
});

test('a variable is set, and only its name comes back', async () => {
  await show(1, 0);
  await cluster.rollOut('store', 'db.service');
  const bodies: Promise<string>[] = [];
  page.on('response', (response) => {
    if (/variable|credentials/.test(response.url())) bodies.push(response.text());
  });
  await go(page, '#/project/store');
  await page.getByLabel('Name').fill('1st');
  // The digits are also keyboard shortcuts.
  await page.getByLabel('Value').pressSequentially('swordfish12\n');
  await press('Set and restart');
  await sees(page, '.variables .problem', 'has no valid name');
  await page.getByLabel('Name').fill('TOKEN');
  await press('Set and restart');
  await sees(page, '.variables', /TOKEN .*TOKEN is stored/);
  const stored = await cluster.api.cluster.units.credentials.read('store-env');
  expect(stored?.value.toString()).toContain('TOKEN=swordfish12\n');
  expect(await page.getByLabel('Value').inputValue()).toBe('');
  page.removeAllListeners('response');
  expect([page.url(), await page.content(), ...(await Promise.all(bodies))].join()).not.toContain(
    'swordfish',
  );
  allowFailedRequests();
});

test('the cluster shows its precautions, certificates and idle updates', async () => {
  await show(3, 3);
  const routed = new RoutedCluster(cluster);
  routed.serveShop();
  await page.keyboard.press('5');
  await sees(page, '.precautions', /no storage is set.*Alerts off.*Firewall off.*Encryption off/);
  await sees(page, '.systems', /ams-01 .*12.8.*not known.*automatic updates are off/);
  await sees(page, '.certificates', `${shop} acme, 89 days left`);
  expect(await page.locator(':is(.precautions, .systems) .mark:not(.idle)').count()).toBe(0);
  // This cluster was not made by `init`, so it would refuse a firewall and encryption.
  await sees(page, '.not-set-up code', 'musterctl notify set');
  expect(await page.innerText('main')).not.toMatch(/firewall=on|encryption=on/);

  const system = { rebootNeed: 'no', hasApt: true, version: '13', kernel: '6.12.9' } as const;
  for (const machine of [0, 1, 2]) cluster.setMachine(machine, { system });
  await routed.snapshot();
  const settings = { install: 'all', window: 'Sat 02:00/4h UTC' };
  await cluster.api.request('PATCH', '/v1/updates/default', { body: settings });
  const firewall = { isOn: true, allow: [], origin: { by: 'kim' } };
  await cluster.api.cluster.units.policy.writeFirewall(firewall, 0);
  const plan = [{ name: 'libssl3', from: '3.0.1', to: '3.0.2', isSecurity: true } as const];
  const packages = { frozenAt: Date.now(), state: 'ready', plan, keptBack: ['podman'] } as const;
  cluster.setMachine(1, { system: { ...system, packages } });
  await routed.snapshot();
  await page.reload();
  await page.getByText('1 pending package, 1 for security').click();
  await sees(page, '.systems', /libssl3 3.0.1 → 3.0.2 left out: podman .*window: \w+ until Sat/);
  await sees(page, '.precautions', /Firewall on .*firewall of fra-01/);
  await page.setViewportSize({ width: 360, height: 740 });
  await expectNoSidewaysScroll();
});

test('the summary says how many servers may fail', async () => {
  await show(3, 3);
  const votes = { voters: 3, answering: 2, hasLeader: true };
  await page.route('**/v1/causes?*', (route) =>
    route.fulfill({ json: { revision: 1, total: 0, causes: [], notSetUp: [], votes } }),
  );
  cluster.fail(unit, 1);
  await sees(page, '.lead', /3 servers vote, 2 answer, no more may fail$/);
  await page.unrouteAll();
});

test('keys find and open a unit; Stop asks again, and its state waits for systemd', async () => {
  await show(3, 21);
  await page.keyboard.press('?');
  await page.getByRole('dialog').waitFor();
  await page.keyboard.press('Escape');
  await page.keyboard.type('/api@1');
  await sees(page, '.name', /^api@1$/);
  await page.keyboard.type('\n\n');
  await sees(page, '.explanation', 'least loaded');
  await page.getByRole('button', { name: 'Stop' }).dblclick();
  await press('Stop');
  expect(await cluster.api.cluster.unit(unit)).toMatchObject({ desiredState: 'launched' });
  await press('Yes, stop it');
  await sees(page, '.buttons', /Start Stop requested/);
  await sees(page, '.rows', 'active (running)');
  cluster.report(unit, { activeState: 'inactive', subState: 'dead' });
  await sees(page, '.rows', 'inactive (dead)');
  await press('Start');
  await sees(page, '.lead', 'desired state: launched');
  await page.goBack();
  await sees(page, '.name', /^api@1$/);
});

test('names, descriptions and log lines stay text', async () => {
  await show(3, 0);
  await page.setViewportSize({ width: 360, height: 740 });
  const hostile = `<img src=x onerror=alert(1)><script>alert(2)</script>\u001b[31m\u202e${'x'.repeat(2 ** 20)}`;
  cluster.setMachine(1, { hostname: hostile, metadata: { region: hostile } });
  cluster.addUnit(unit, 1, { description: hostile.slice(0, 1500) });
  cluster.addUnit(`a\\x2d${'b'.repeat(230)}.service`, 1);
  cluster.fail(unit, 1, hostile);
  const check = async (selector: string): Promise<void> => {
    await sees(page, selector, '<img src=x');
    expect(await page.locator('body :is(img, script)').count()).toBe(0);
    const text = await page.innerText('body');
    expect(['\u001b', '\u202e'].filter((code) => text.includes(code))).toEqual([]);
    expect(text.length).toBeLessThan(20_000);
    await expectNoSidewaysScroll();
  };
  await check('samp');
  for (const view of [...views, '#/unit/<img src=x>%zz', `#/unit/${unit}`]) {
    await go(page, view);
    await check('main');
  }
  await check('.journal');
  await page.click('summary');
  await check('pre');
});

test('an update at 360 px and in grey: nothing scrolls sideways, and states differ in shape [nightly]', async () => {
  await page.setViewportSize({ width: 360, height: 740 });
  await show(60, 300);
  cluster.stir(60);
  await sees(
    page,
    '.under-way',
    /OS update to 12.9 .*1 checking · 1 draining · 4 waiting.*fra-02 draining \d+ of 40.*ams-03 is next/,
  );
  for (const view of views) {
    await go(page, view);
    await expectNoSidewaysScroll();
  }
  const shapes = await page
    .locator('.legend .mark')
    .evaluateAll((marks) => marks.map((mark) => getComputedStyle(mark).clipPath));
  expect(new Set(shapes).size).toBe(8);
  await press('Dark or light mode');
  await page.reload();
  expect(await page.evaluate(() => getComputedStyle(document.documentElement).colorScheme)).toBe(
    'dark',
  );
  await page
    .locator('.tile svg')
    .first()
    .click({ position: { x: 3, y: 3 } });
  await sees(page, '.name', /^ams-01$/);
});

test('unread minutes are hatched, and are read when somebody goes there [nightly]', async () => {
  await show(3, 1000);
  await go(page, '#/events');
  await sees(page, '.events', 'instances of');
  await page.locator('.unread').nth(12).click();
  await until(
    'no unread minutes',
    () => page.locator('.unread').count(),
    (unread) => unread === 0,
  );
  await sees(page, '.events', 'instances of');
  await go(page, '#/events');
  await sees(page, '.choices', 'all 3,005 problems 0 users 1,000 machines 5');
  // Bookmarks of version 0.2.0 have this name of the filter.
  await go(page, '#/events?show=people');
  await sees(page, '.choices [aria-pressed="true"]', 'users 1,000');
});

test('a hidden tab closes its streams, and misses nothing [nightly]', async () => {
  const hide = (value: boolean) =>
    page.evaluate((isHidden) => {
      Object.defineProperty(document, 'hidden', { value: isHidden, configurable: true });
      document.dispatchEvent(new Event('visibilitychange'));
    }, value);
  await show(3, 3);
  await go(page, `#/unit/${unit}`);
  cluster.log(unit, 'first');
  await sees(page, '.journal', 'first');
  await Promise.all([
    page.waitForEvent('requestfailed', (request) => request.url().includes('/events')),
    hide(true),
  ]);
  await until(
    'the journal to close',
    () => cluster.followers,
    (followers) => followers === 0,
  );
  cluster.fail(unit, 1, 'second');
  await hide(false);
  await sees(page, '.journal bdi', /^first \| second \| api/);
  await sees(page, '.events', 'failed');
  expect(await page.locator('.events li').count()).toBe(4);
  await page.getByLabel('Filter').fill('SEC');
  await sees(page, '.journal bdi', /^second$/);
  cluster.api.cluster.store.compact(cluster.api.cluster.store.revision);
  cluster.report(unit);
  await page.reload();
  await sees(page, '.events', 'active (running), was failed');
});

test('without a stream it polls, and without responses it says that the data is out of date [nightly]', async () => {
  await page.clock.install();
  await page.route('**/v1/events?*', (route) =>
    route.fulfill({
      status: 429,
      json: { error: { code: 'too-many-streams', message: 'too many' } },
    }),
  );
  await show(3, 3);
  cluster.fail(unit, 1);
  await page.clock.fastForward(5000);
  await sees(page, 'article h1', 'api@1');
  await web.stop();
  await page.clock.fastForward(40_000);
  await sees(page, '.old', /This data is from .* musterctl web does not respond/);
  await sees(page, 'h1', 'The data is out of date.');
  web = await startWeb(cluster.endpoint, ['--port', new URL(web.link).port]);
  await page.clock.fastForward(5000);
  await sees(page, 'h1', 'The web UI needs a new link.');
  await page.goto(web.link);
  await sees(page, 'article h1', 'api@1');
  allowFailedRequests();
});

test.each([
  ['an admin', 2],
  ['a reader', 0],
])('behind a proxy under a path, started by %s', async (role, secrets) => {
  cluster = await MadeUpCluster.open(3, 3);
  const socket = `${cluster.api.socketPath}.page`;
  web = await startWeb(role === 'a reader' ? await cluster.api.serveReaders() : cluster.endpoint, [
    '--listen',
    `unix:${socket}`,
  ]);
  const proxy = await startProxy(socket);
  page.context().on('close', proxy.close);
  await page.goto(proxy.url);
  await sees(page, '.contact', 'live');
  cluster.fail(unit, 1, 'a secret');
  await page.locator('article a').first().click();
  await sees(page, '.explanation', 'least loaded');
  expect(await page.locator('.buttons').count()).toBe(0);
  expect(await page.locator('.journal, details').count()).toBe(secrets);
});

test.each([
  ['an admin', ['Set and restart', 'Changes', 'Roll back …'], 1],
  ['a reader', [], 0],
])('a project at 360 px, with what %s may do [nightly]', async (role, buttons, logs) => {
  cluster = await MadeUpCluster.open(3, 0);
  await cluster.rollOut('shop', unit);
  const commit = { id: 'abcdef0123', subject: `<b>${'long'.repeat(40)}` };
  const units = [
    { name: 'new.service', file: '[Service]\nExecStart=/bin/true\n', desiredState: 'launched' },
  ];
  await cluster.api.request('POST', '/v1/projects/shop/revisions', { body: { units, commit } });
  web = await startWeb(role === 'a reader' ? await cluster.api.serveReaders() : cluster.endpoint);
  await page.setViewportSize({ width: 360, height: 740 });
  await page.goto(web.link);
  await sees(page, '.projects', /revision 2: deploying.*abcdef0 · <b>long/);
  await expectNoSidewaysScroll();
  await page.locator('.projects a').click();
  await sees(page, '.revisions', /2 deploying abcdef0 · <b>long.* 1 not completed/);
  await expectNoSidewaysScroll();
  // Only a completed revision is offered for a rollback.
  expect(await page.getByText('Roll back').count()).toBe(0);
  const { store } = cluster.api.cluster;
  const key = createKeyBuilder('/muster').project('shop');
  store.put(key, JSON.stringify({ ...JSON.parse(store.value(key) ?? ''), done: [1] }));
  await sees(page, '.revisions', '1 deployed');
  expect(await page.locator('main button').allInnerTexts()).toEqual(buttons);
  expect(await page.locator('.journal').count()).toBe(logs);
  if (logs === 0) return;
  await press('Changes');
  await sees(page, '.diff', 'api@1.service - removed new.service + added');
});

test('through an ssh tunnel, open streams do not hold up the lists [nightly]', async () => {
  const sshd = new TestSshd();
  await sshd.start();
  page.context().on('close', () => sshd.stop());
  sshd.program(
    'remote-bin/musterctl',
    `exec ${process.execPath} ${process.cwd()}/dist/musterctl.cjs "$@"`,
  );
  cluster = await MadeUpCluster.open(3, 3);
  web = await startWeb(cluster.endpoint, ['--tunnel', 'bastion'], { PATH: sshd.path });
  await page.goto(web.link);
  await page.getByTitle(unit).click();
  cluster.log(unit, 'a line');
  await sees(page, '.journal', 'a line');
  cluster.fail(unit, 1);
  await sees(page, '.rows', '1/FAILURE');
  await go(page, '#/');
  await sees(page, 'samp', 'a line');
  await until(
    'the journal to close',
    () => cluster.followers,
    (followers) => followers === 0,
  );
});

test('1,000 machines fit the window with few elements, and a change costs few bytes [nightly]', async () => {
  await show(1000, 20_000);
  expect(await takeListBytes(page)).toBeLessThan(1_500_000);
  cluster.fail(unit, 1);
  await sees(page, '.cell.troubled', /^1$/);
  expect(await takeListBytes(page)).toBeLessThan(5000);
  const visible = await page
    .locator('.cell')
    .evaluateAll(
      (cells) => cells.filter((cell) => cell.getBoundingClientRect().bottom <= innerHeight).length,
    );
  expect(visible).toBe(1000);
  for (const view of views) {
    await go(page, view);
    expect(await page.locator('*').count()).toBeLessThan(3000);
  }
});
