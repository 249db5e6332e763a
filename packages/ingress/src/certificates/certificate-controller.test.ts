import { inspect } from 'node:util';
import { retryCertificateOrder } from '@muster/control/routes/retry-order';
import { CertificateCluster, dayMs, directory } from '../testing/certificate-cluster.ts';
import { AcmeError } from './issuers.ts';

const minuteMs = 60_000;
const host = 'shop.example';
let cluster: CertificateCluster;

async function open(): Promise<void> {
  cluster = new CertificateCluster();
  await cluster.setProxy(directory);
  cluster.start('m1');
  await cluster.clock.advance(0);
}

function refuse(): never {
  throw new AcmeError('no such\nhost \u001b[2J');
}

beforeEach(open);
afterEach(async () => {
  await cluster.close();
  const log = inspect(cluster.logged, { depth: null, maxArrayLength: null });
  if (log.includes('SECRET')) throw new Error(`the log has a key: ${log}`);
});

test('without routes nothing is written, and with them nothing once all is there', async () => {
  const { store, api } = cluster;
  const before = store.writes;
  await cluster.later();
  expect([store.writes, await api.units.routeCaCertificate()]).toEqual([before, null]);
  cluster.setRoute(host);
  await cluster.later();
  const [first] = cluster.asked;
  expect(first?.stored).toMatchObject({ nextAt: (first?.at ?? 0) + 15 * minuteMs, attempts: 1 });
  expect(await api.units.credentials.read(`route-acme.${host}`)).toMatchObject({
    credential: { restartRevision: 0, certificate: { hosts: [host], source: directory } },
    value: Buffer.from(`SECRET of ${host}`),
  });
  expect(cluster.order(host)).toBeUndefined();
  const listed = store.backup().keys.filter(({ key }) => key.startsWith('/muster/'));
  expect(JSON.stringify(listed)).not.toContain('SECRET');
  const settled = store.writes;
  await cluster.later(59 * dayMs);
  expect(store.writes).toBe(settled);
  await cluster.later(dayMs);
  expect(cluster.stored(host)?.notAfter).toBeGreaterThan(cluster.clock.now() + 89 * dayMs);
});

test('a host has a temporary certificate until an order succeeds', async () => {
  const temporary = { source: 'internal', isTemporary: true };
  cluster.answer = refuse;
  cluster.setRoute(host);
  await cluster.clock.advance(1000);
  expect([cluster.stored(host), cluster.asked.length]).toMatchObject([temporary, 1]);
  await cluster.later();
  await cluster.later(61 * dayMs);
  expect(cluster.stored(host)?.notAfter).toBeGreaterThan(cluster.clock.now() + 89 * dayMs);
  expect([cluster.stored(host), cluster.order(host)]).toMatchObject([temporary, { attempts: 2 }]);
  cluster.answer = () => cluster.certificate(host);
  await cluster.later(dayMs);
  expect(cluster.stored(host)?.source).toBe(directory);
  expect(cluster.stored(host)).not.toHaveProperty('isTemporary');
});

test('a temporary certificate is replaced if the internal CA becomes the wanted one', async () => {
  cluster.answer = refuse;
  cluster.setRoute(host);
  await cluster.later();
  await cluster.setProxy('internal');
  await cluster.later();
  expect(cluster.stored(host)).not.toHaveProperty('isTemporary');
});

test.each(['a.test', host])(
  'a clock that is not trusted replaces the certificate of %s only at its end',
  async (name) => {
    cluster.setRoute(name);
    await cluster.later();
    const first = cluster.stored(name);
    cluster.clock.isTrusted = () => false;
    await cluster.later(70 * dayMs);
    expect(cluster.stored(name)).toEqual(first);
    await cluster.later(12 * dayMs);
    expect(cluster.stored(name)?.notAfter).toBeGreaterThan(cluster.clock.now() + 89 * dayMs);
  },
);

test('all leaders use one internal CA', async () => {
  cluster.setRoute('a.test');
  await cluster.later();
  cluster.kill('m1');
  cluster.start('m2');
  cluster.setRoute('b.internal');
  await cluster.later();
  expect([cluster.stored('a.test'), cluster.stored('b.internal')]).toMatchObject([
    { source: 'internal' },
    { source: 'internal' },
  ]);
  expect(await cluster.api.units.routeCaCertificate()).toBe('CA 1');
  expect(cluster.store.value('/muster/acme')).toBeNull();
});

test('a leader that is killed at any step costs one more order at most', async () => {
  const counts = new Set<number>();
  for (let fatal = 1, steps = 1; steps >= fatal - 1; fatal += 1) {
    await cluster.close();
    await open();
    cluster.start('m2');
    steps = 0;
    cluster.onStep = (machine) => {
      if (machine === 'm1' && cluster.stored(host)?.source !== directory && ++steps === fatal)
        cluster.kill('m1');
    };
    cluster.setRoute(host);
    await cluster.later();
    await cluster.later(14 * minuteMs);
    expect(cluster.asked).toHaveLength(1);
    await cluster.later(minuteMs);
    expect(cluster.stored(host)?.source).toBe(directory);
    counts.add(cluster.asked.length);
  }
  expect(counts).toEqual(new Set([1, 2]));
});

test('a certificate is stored despite a conflict', async () => {
  cluster.answer = () => {
    cluster.onStep = () => {
      cluster.onStep = () => undefined;
      cluster.setRoute(host, '/new');
    };
    return cluster.certificate(host);
  };
  cluster.setRoute(host);
  await cluster.later();
  expect([cluster.stored(host)?.source, cluster.asked.length]).toEqual([directory, 1]);
  expect(cluster.store.value(`/muster/route/${host}`)).toContain('/new');
});

test('a certificate outlasts an outage of etcd that ends the leadership', async () => {
  cluster.setRoute(host);
  await cluster.clock.advance(1000);
  cluster.store.outage(true);
  await cluster.later();
  cluster.store.expireLease('m1');
  cluster.store.outage(false);
  await cluster.later();
  await cluster.later();
  expect([cluster.stored(host)?.source, cluster.asked.length]).toEqual([directory, 1]);
});

test('a leader that was replaced without knowing it stores nothing', async () => {
  cluster.start('m2');
  cluster.answer = () => {
    cluster.store.expireLease('m1');
    cluster.store.put('/muster/leader', '{"machine":"m3","apiUrl":null}');
    return cluster.certificate(host);
  };
  cluster.setRoute(host);
  await cluster.later();
  expect([cluster.stored(host)?.source, cluster.asked.length]).toEqual(['internal', 1]);
});

test('an order that the API has made due is repeated at once', async () => {
  cluster.answer = refuse;
  cluster.setRoute(host);
  await cluster.later();
  cluster.answer = () => cluster.certificate(host);
  const { api, clock } = cluster;
  const origin = { by: 'admin', at: clock.now() };
  const { signal } = new AbortController();
  const retried = retryCertificateOrder({ units: api.units, clock, origin, signal }, host);
  await cluster.later();
  await retried;
  expect([cluster.stored(host)?.source, cluster.asked.length]).toEqual([directory, 2]);
});

test('a failing host waits ever longer, and delays no other', async () => {
  cluster.answer = (name) => (name === host ? refuse() : cluster.certificate(name));
  cluster.setRoute(host);
  cluster.setRoute('www.example');
  await cluster.later();
  expect(cluster.stored('www.example')?.source).toBe(directory);
  expect(cluster.order(host)?.problem).toBe('no such\\nhost \\x1b[2J');
  for (let i = 0; i < 6; i += 1) await cluster.later(dayMs);
  const own = cluster.asked.filter((each) => each.host === host);
  expect(own.map(({ at, stored }) => ((stored?.nextAt ?? 0) - at) / minuteMs)).toEqual([
    15, 30, 60, 120, 240, 360, 360,
  ]);
});

test('a slow order delays the next host by less than a minute, and is not begun twice', async () => {
  cluster.answerMs = (name) => (name === host ? 10 * minuteMs : 2000);
  cluster.setRoute(host);
  cluster.setRoute('www.example');
  await cluster.later();
  expect(cluster.asked).toHaveLength(1);
  await cluster.clock.advance(0.6 * minuteMs);
  expect(cluster.stored('www.example')?.source).toBe(directory);
  await cluster.later(dayMs);
  await cluster.clock.advance(10 * minuteMs);
  expect([cluster.stored(host)?.source, cluster.asked.length]).toEqual([directory, 2]);
});

test('a stored pause for a rate limit is kept', async () => {
  const problem = 'the CA has answered with status 429';
  const nextAt = cluster.clock.now() + dayMs;
  const order = { nextAt, attempts: 1, source: directory, isLimited: true, problem };
  const record = { project: null, paths: [{ path: '/', isPlain: false }], order };
  cluster.store.put(`/muster/route/${host}`, JSON.stringify(record));
  await cluster.later();
  expect(cluster.asked).toHaveLength(0);
});

test('a challenge path that begins to work is tried at once, also by the next leader', async () => {
  cluster.answer = () => (cluster.pathWorks() ? cluster.certificate(host) : refuse());
  cluster.pathWorks = () => false;
  cluster.setRoute(host);
  await cluster.later();
  cluster.kill('m1');
  cluster.start('m2');
  await cluster.clock.advance(2 * minuteMs);
  expect(cluster.asked).toHaveLength(1);
  cluster.pathWorks = () => true;
  await cluster.clock.advance(1.5 * minuteMs);
  expect(cluster.stored(host)?.source).toBe(directory);
});

test('a flapping path causes four attempts in an hour', async () => {
  let probes = 0;
  cluster.answer = refuse;
  cluster.pathWorks = () => ++probes % 2 === 0;
  cluster.setRoute(host);
  await cluster.clock.advance(60 * minuteMs);
  expect(cluster.asked).toHaveLength(4);
});

test('only another CA ends a pause for which the CA has asked', async () => {
  await cluster.setProxy('internal');
  cluster.setRoute(host);
  await cluster.later();
  cluster.pathWorks = () => false;
  cluster.answer = () => {
    throw new AcmeError('too many', { retryAfterMs: 2 * dayMs });
  };
  await cluster.setProxy(directory);
  await cluster.later();
  cluster.pathWorks = () => true;
  await cluster.clock.advance(2 * minuteMs);
  await cluster.later(dayMs);
  expect([cluster.stored(host)?.source, cluster.asked.length]).toEqual(['internal', 1]);
  cluster.answer = () => cluster.certificate(host);
  await cluster.setProxy('https://other.test/directory');
  await cluster.later();
  expect(cluster.stored(host)?.source).toBe('https://other.test/directory');
});

test('a clock that is a year ahead causes no loop, and delays no renewal once it is right', async () => {
  const realTime = cluster.clock.now();
  cluster.answer = () => cluster.certificate(host, realTime);
  await cluster.later(365 * dayMs);
  cluster.setRoute(host);
  for (let day = 0; day < 5; day += 1) await cluster.later(dayMs);
  expect(cluster.asked).toHaveLength(1);
  await cluster.later(-309 * dayMs);
  expect(cluster.asked).toHaveLength(2);
});

test('nothing is written during the hold after a restore', async () => {
  const { store } = cluster;
  const restore = { id: 'r', fileHash: null, firstRevision: 1, savedAt: 1, at: 1, server: 'm1' };
  const setHold = (hold: string): void =>
    store.put(
      '/muster/restore',
      JSON.stringify({ ...restore, machines: [], isForced: false, hold }),
    );
  setHold('held');
  cluster.setRoute(host);
  cluster.setRoute('a.test');
  const before = store.writes;
  await cluster.later();
  expect(store.writes).toBe(before);
  setHold('over');
  await cluster.later();
  expect([cluster.stored(host)?.source, cluster.stored('a.test')?.source]).toEqual([
    directory,
    'internal',
  ]);
});

test.each([
  ['/muster.ca/routes', 'a.test', host, directory],
  ['/muster.ca/acme', host, 'a.test', 'internal'],
])('a damaged %s is named, and not quoted', async (key, harmed, other, source) => {
  cluster.store.put(key, '{"key":"SECRET');
  cluster.setRoute(harmed);
  cluster.setRoute(other);
  await cluster.later();
  expect(cluster.order(harmed)?.problem).toContain(`${key} is damaged`);
  expect(cluster.stored(other)?.source).toBe(source);
});

test('a trial issues internal certificates, but orders none', async () => {
  const restore = { id: 'r', fileHash: null, firstRevision: 1, savedAt: 1, at: 1, server: 'm1' };
  const trial = { ...restore, machines: [], isForced: false, hold: 'over', isTrial: true };
  cluster.store.put('/muster/restore', JSON.stringify(trial));
  cluster.setRoute(host);
  cluster.setRoute('a.test');
  await cluster.later();
  expect(cluster.asked).toEqual([]);
  expect(cluster.stored('a.test')?.source).toBe('internal');
});
