import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Credential } from '@muster/core/model/credential';
import type { Machine } from '@muster/core/model/machine';
import type { RouteHost } from '@muster/core/model/route';
import { planCertificates } from './plan-certificates.ts';
import type { DueCertificateWork } from './plan-certificates.ts';

const dayMs = 24 * 3600_000;
const now = Date.UTC(2030, 0);
const directory = 'https://ca.test/directory';

function route(host: string, more: Partial<RouteHost> = {}): RouteHost {
  return { host, project: null, paths: [{ path: '/', isPlain: false }], modRevision: 1, ...more };
}

function certificate(
  host: string,
  daysLeft: number,
  { days = 90, source = directory, isTemporary = false } = {},
): Credential {
  const notAfter = now + daysLeft * dayMs;
  const notBefore = notAfter - days * dayMs;
  return {
    name: source === 'own' ? 'route-tls.mine' : `route-acme.${host}`,
    size: 1,
    origin: { by: 'test', at: notBefore },
    restartRevision: 0,
    certificate: {
      hosts: [host],
      notBefore,
      notAfter,
      source,
      ...(isTemporary && { isTemporary }),
    },
    modRevision: 1,
  };
}

/** Of three ingress machines, m3 is absent. @param answering - those that report the thumbprint */
function plan(
  routes: RouteHost[],
  credentials: Credential[] = [],
  answering = ['m1', 'm2'],
  more: Partial<ClusterSnapshot> = {},
): DueCertificateWork {
  const report = { hash: 'h', revision: 1, thumbprint: 't', refused: [], modRevision: 1 };
  const records = {
    routes: new Map(routes.map((each) => [each.host, each])),
    credentials: new Map(credentials.map((each) => [each.name, each])),
    acme: { directory, thumbprint: 't', modRevision: 1 },
    proxies: new Map(answering.map((machine) => [machine, { ...report, machine }])),
    machines: new Map(['m1', 'm2'].map((id) => [id, { id } as Machine])),
    corrupt: [],
    ...more,
  };
  return planCertificates(
    records,
    { certificates: directory, ingressMachines: ['m1', 'm2', 'm3'] },
    now,
    true,
  );
}

const ordered = (...args: Parameters<typeof plan>): string[] =>
  plan(...args).orders.map(({ host }) => host);
const [a, b, c] = ['a.example', 'b.example', 'c.example'];

test.each([90, 45, 6])('a certificate for %d days is renewed when a third is left', (days) => {
  expect(ordered([route(a)], [certificate(a, days / 3 + 0.1, { days })])).toEqual([]);
  expect(ordered([route(a)], [certificate(a, days / 3, { days })])).toEqual([a]);
});

test('one for seconds is not renewed in a loop', () => {
  expect(ordered([route(a)], [certificate(a, 0, { days: 10_000 / dayMs })])).toEqual([]);
});

test('those that are past half are renewed with one that is due', () => {
  const all = [certificate(a, 30), certificate(b, 44), certificate(c, 46)];
  expect(ordered([route(a), route(b), route(c)], all)).toEqual([b, a]);
});

test('a missing one goes first, and one that has failed last', () => {
  const failed = route(a, { order: { nextAt: now, attempts: 1 } });
  expect(ordered([failed, route(b), route(c)], [certificate(b, 30)])).toEqual([c, b, a]);
});

test('a host without a path for HTTPS gets none', () => {
  expect(
    ordered([route(a, { paths: [{ path: '/', isPlain: true }] }), route(b, { paths: [] })]),
  ).toEqual([]);
});

test('a wildcard is never ordered, and gets a certificate of the internal CA', () => {
  const routes = [route('*.a.example'), route('*.a.test')];
  expect(plan(routes)).toMatchObject({ orders: [], temporary: [routes[0]], internal: [routes[1]] });
  const internal = certificate('*.a.example', 89, { source: 'internal' });
  const leftOver = { ...internal, name: 'route-acme._.a.example' };
  expect(plan(routes, [leftOver]).temporary).toEqual([routes[0]]);
  const own = certificate('*.a.example', 1, { source: 'own' });
  expect(plan(routes, [own])).toMatchObject({ orders: [], temporary: [] });
});

test('an own certificate gets a successor shortly before it expires', () => {
  expect(ordered([route(a)], [certificate('*.example', 15, { source: 'own' })])).toEqual([]);
  expect(ordered([route(a)], [certificate('*.example', 13, { source: 'own' })])).toEqual([a]);
});

test('an order waits for all present ingress machines, unless the certificate would expire', () => {
  const routes = [route(a), route(b), route(c)];
  const stored = [certificate(b, 30), certificate(c, 20)];
  expect(ordered(routes, stored, ['m1'])).toEqual([c]);
  expect(ordered(routes, stored, [])).toEqual([]);
});

test('what a clock that was ahead has stored is corrected', () => {
  const routes = [route(a, { order: { nextAt: now + 300 * dayMs, attempts: 1 } }), route('a.test')];
  expect(plan(routes, [certificate('a.test', 390, { source: 'internal' })])).toMatchObject({
    corrections: [{ order: { nextAt: now + 900_000 } }],
    internal: [{ host: 'a.test' }],
    orders: [],
  });
});

test('an order that is not needed any more ends with its pause', () => {
  const unused = (nextAt: number): RouteHost =>
    route(a, { paths: [], order: { nextAt, attempts: 1 } });
  expect(plan([unused(now + 1)]).corrections).toEqual([]);
  expect(plan([unused(now)]).corrections).toEqual([route(a, { paths: [] })]);
});

describe('a temporary certificate', () => {
  const temporary = { source: 'internal', isTemporary: true };

  test.each<[string, Credential[], boolean]>([
    ['none', [], true],
    ['a temporary one', [certificate(a, 31, temporary)], false],
    ['an old temporary one', [certificate(a, 30, temporary)], true],
    ['an expired one of the CA', [certificate(a, -1)], false],
    ['one of another CA', [certificate(a, 1, { source: 'https://old.test/' })], false],
    ['an expired own one', [certificate(a, -1, { source: 'own' })], false],
  ])('for a host that has %s does not delay the order', (_, stored, isIssued) => {
    const { temporary: hosts, orders } = plan([route(a)], stored);
    expect([hosts.length > 0, orders]).toEqual([isIssued, [route(a)]]);
  });

  test('is not issued while a certificate is unreadable', () => {
    const corrupt = [
      { key: '/muster/credential/route-tls.x', problem: 'not JSON' },
    ] as ClusterSnapshot['corrupt'];
    expect(plan([route(a)], [], undefined, { corrupt }).temporary).toEqual([]);
  });
});

test('the backdating of the internal CA does not count as lifetime', () => {
  const due = (daysLeft: number): number => {
    const issued = certificate('a.test', daysLeft, { days: 390, source: 'internal' });
    return plan([route('a.test')], [issued]).internal.length;
  };
  expect([due(60), due(29)]).toEqual([0, 1]);
});
