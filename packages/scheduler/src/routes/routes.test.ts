import type { UnitAddressesWrite } from '@muster/core/interfaces/leadership';
import type { StoredLimits } from '@muster/core/model/limits';
import type { UnitState } from '@muster/core/model/unit-state';
import { keptUnitFileExcerpt } from '@muster/core/recovery/kept';
import { deriveSurgeFile } from '@muster/core/unit-facts/surge-file';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { surgeNameOf } from '@muster/core/unit-file/surge-name';
import { checked, instancesOf } from '../testing/checked-cluster.ts';
import { RoutedCluster } from '../testing/routed-cluster.ts';
import { planRouteHostOwners } from './plan-hosts.ts';
import { RouteHostController } from './route-host-controller.ts';

const [web, api] = ['web.service', 'api.service'];
const shop = 'Ports=auto\nRoute=shop.test';
const log = { debug: jest.fn(), info: jest.fn(), warn: jest.fn(), error: jest.fn() };
const running = (machines = 1, fleet = shop): RoutedCluster =>
  new RoutedCluster(machines).run([web], checked('v1', fleet));

function own({ cluster }: RoutedCluster, name: string, project: string): void {
  const unit = cluster.units.get(name);
  const more = { project: { name: project, revision: 1 }, modRevision: cluster.revision++ };
  if (unit !== undefined) cluster.units.set(name, { ...unit, ...more });
}

describe('the only instance', () => {
  const again = ['holds', 'web:20001'];
  test.each<[string, number, (c: RoutedCluster) => unknown, string[]]>([
    ['is deployed', 1, (c) => c.roll([web], checked('v2', shop)), again],
    ['is deployed', 2, (c) => c.roll([web], checked('v2', shop)), ['web:20002']],
    ['never passes', 1, (c) => c.roll([web], checked('bad', shop)), again],
    ['never passes', 2, (c) => c.roll([web], checked('bad', shop)), []],
    [
      'never passes without its route',
      1,
      (c) => c.roll([web], checked('bad', 'Ports=auto')),
      again,
    ],
    ['gets a credential', 1, (c) => c.setKey(), again],
    ['is drained', 2, (c) => c.cluster.drain('m1'), ['web:20002']],
    ['fails over', 2, (c) => c.cluster.lose('m1'), ['holds', 'web:20002']],
    ['is unloaded', 1, (c) => c.cluster.file(web, checked('v1', shop), 'inactive'), ['503']],
    ['is destroyed', 1, (c) => c.cluster.units.delete(web), ['404']],
  ])('%s on %i machines', (_, machines, change, answers) => {
    const c = running(machines);
    change(c);
    expect(c.answers()).toEqual(['web:20001', ...answers]);
  });

  test('has its requests held in a move that stops it first', () => {
    const c = running(2, `${shop}\nOnPartition=stop`);
    c.cluster.drain('m1');
    expect(c.answers()).toEqual(['web:20001', 'holds', 'web:20002']);
  });

  test('keeps its name when it is stopped, but no request is held', () => {
    const c = running();
    c.cluster.file(web, checked('v1', shop), 'loaded');
    c.running.clear();
    expect(c.answers()).toEqual(['web:20001', '503']);
    expect(c.cluster.addresses.has(web)).toBe(true);
  });
});

const lapsed = { port: 20_001, check: { status: 'failing', hasPassed: true } } as const;

test.each<[string, string, Partial<UnitState>, string]>([
  ['has passed and fails now', 'active', lapsed, 'web:20001'],
  ['fails and drains', 'deactivating', { ...lapsed, subState: 'draining' }, 'holds'],
  [
    'has never passed',
    'active',
    { ...lapsed, check: { ...lapsed.check, hasPassed: false } },
    'holds',
  ],
  ['has reported no port', 'active', {}, 'holds'],
])('a copy that %s', (_, activeState, more, answer) => {
  const c = running();
  c.cluster.state(web, 'm1', activeState, more);
  c.lead();
  expect(c.ask()).toBe(answer);
  const ports = more.port === undefined ? [] : [{ port: 20_001 }];
  expect(c.cluster.addresses.get(web)?.get('m1')).toMatchObject({ isUp: false, ports });
});

test.each([
  ['8080', 'auto', ['web:8080', 'holds', 'web:20001']],
  ['auto', '8080', ['web:20001', 'holds', 'web:8080']],
])('from Ports=%s to %s, requests go to the port of the file that runs', (from, to, answers) => {
  const c = running(1, `Ports=${from}\nRoute=shop.test`);
  c.roll([web], checked('v2', `Ports=${to}\nRoute=shop.test`));
  for (let i = 0; i < 4; i += 1) c.lead();
  expect(c.versions()).toEqual(['v2']);
  expect(c.answers()).toEqual(answers);
});

test('a scale-down leaves the other instance in the table', () => {
  const c = new RoutedCluster(2).run(instancesOf(2), checked('v1', shop));
  c.cluster.units.delete('web@2.service');
  expect(c.answers()).toEqual(['web@1:20001 web@2:20002', 'web@1:20001']);
});

test('a unit without a name in .muster has its route', () => {
  expect(new RoutedCluster(1).run(['a:b.service'], checked('v1', shop)).ask()).toBe('a:b:20001');
});

test('a kept copy serves the routes of a file that the cluster lacks', () => {
  const c = running();
  const excerpt = keptUnitFileExcerpt(checked('v9', `${shop}/new`)) ?? '';
  const kept = { desiredState: 'launched', orderedAt: 1, acceptedAt: 999, excerpt } as const;
  c.cluster.state(web, 'm1', 'active', { hash: 'other', port: 20_009, kept });
  c.lead();
  expect([c.ask('/'), c.ask('/new')]).toEqual(['404', 'web:20009']);
});

describe('a longer path', () => {
  test.each([
    ['v1', ['web:20001', 'api:20001']],
    ['bad', ['web:20001']],
  ])('of the version %s gets requests only when it is up', (version, answers) => {
    const c = running();
    c.cluster.file(api, checked(version, `${shop}/api`));
    expect(c.answers('/api')).toEqual(answers);
  });

  test('stays while its unit is stopped, and goes with it', () => {
    const c = running().run([api], checked('v1', `${shop}/api`));
    c.cluster.file(api, checked('v1', `${shop}/api`), 'inactive');
    expect(c.answers('/api')).toEqual(['api:20001', '503']);
    c.cluster.units.delete(api);
    expect(c.answers('/api')).toEqual(['503', 'web:20001']);
  });

  test('that a deploy removes is never refused', () => {
    const c = running().run([api], checked('v1', `${shop}/api`));
    c.roll([api], checked('v2', 'Ports=auto'));
    expect(c.answers('/api')).toEqual(['api:20001', 'holds', 'web:20001']);
  });
});

describe('a host', () => {
  test('serves another project only after its owner has left it', () => {
    const c = running();
    c.cluster.file(api, checked('v1', `${shop}\nRoute=shop.test/api`));
    own(c, api, 'other');
    expect(c.answers('/api')).toEqual(['web:20001']);
    c.cluster.units.delete(web);
    expect(c.answers('/api').at(-1)).toBe('api:20001');
  });

  test('follows an adoption without a gap, and keeps its order', () => {
    const c = new RoutedCluster(2).run(instancesOf(2), checked('v1', shop));
    const { routes } = c.cluster;
    const order = { nextAt: 5, attempts: 1 };
    for (const [host, record] of routes) routes.set(host, { ...record, order });
    for (const name of instancesOf(2)) {
      expect(routes.get('shop.test')?.project).toBeNull();
      own(c, name, 'shop');
      expect(c.answers()).toEqual(['web@1:20001 web@2:20002']);
    }
    expect(routes.get('shop.test')).toMatchObject({ project: 'shop', order });
  });

  test('is claimed by a template, and removed an hour after its last use', async () => {
    const c = new RoutedCluster(1);
    const { cluster } = c;
    cluster.file('web@.service', checked('v1', shop), 'inactive');
    expect(c.answers()).toEqual(['404']);
    const updates = new RouteHostController({
      leadership: { writeRoute: () => Promise.reject(new Error('etcd is away')) },
      clock: { monotonic: () => cluster.now },
      log,
    });
    const after = (ms: number) => {
      cluster.now += ms;
      return updates.decide(cluster.snapshot(), new Set(cluster.units.keys()), []);
    };
    expect(after(0)).toEqual({ writes: [], wakeAt: null });
    cluster.units.clear();
    expect(after(7_200_000)).toEqual({ writes: [], wakeAt: cluster.now + 3_600_000 });
    const step = after(3_600_000);
    expect(step.writes).toMatchObject([{ host: 'shop.test', record: null }]);
    await updates.write(step);
    expect(after(0).writes).toEqual([]);
    expect(after(1_000).writes).toEqual(step.writes);
    cluster.corrupt.push({ key: '/muster/unit/web.service', problem: 'damaged' });
    expect(after(0).writes).toEqual([]);
  });
});

test('a large cluster plans its routes once a second, and whenever their addresses change', () => {
  const { cluster } = running();
  for (let i = 0; i < 500; i += 1) cluster.file(`u${i}.service`, checked('v1', ''), 'inactive');
  const updates = new RouteHostController({
    leadership: { writeRoute: () => Promise.resolve('committed') },
    clock: { monotonic: () => cluster.now },
    log,
  });
  const decide = (...units: string[]) => {
    const addresses = units.map((unit) => ({ unit, put: [], remove: [] }));
    return updates.decide(cluster.snapshot(), new Set([web, api]), addresses);
  };
  const add = (): unknown => cluster.file(api, checked('v1', 'Ports=auto\nRoute=api.test'));
  expect(decide()).toEqual({ writes: [], wakeAt: null });
  add();
  expect(decide('u1.service')).toEqual({ writes: [], wakeAt: cluster.now + 1_000 });
  expect(decide(api).writes).toHaveLength(1);
  cluster.units.delete(api);
  expect(decide()).toEqual({ writes: [], wakeAt: null });
  add();
  cluster.now += 1_000;
  expect(decide().writes).toHaveLength(1);
});

test('one unit with RouteReuse=no keeps the GETs of its route from being repeated', () => {
  const c = running(2).run([api], checked('v1', `${shop}\nRouteReuse=no`));
  c.finish();
  expect(c.cluster.routes.get('shop.test')?.paths).toMatchObject([{ isNeverRepeated: true }]);
});

describe('access rules', () => {
  const instances = ['web@1.service', 'web@2.service'];
  const guarded = `${shop}\nRouteAuth=users\nRouteAllow=10.0.0.0/8`;
  const rules = { auth: ['users'], allow: ['10.0.0.0/8'] };
  const open = { path: '/', isPlain: false };
  const pathOf = ({ cluster }: RoutedCluster) => cluster.routes.get('shop.test')?.paths[0];

  test.each([
    ['added', shop, guarded, { ...open, ...rules }],
    ['removed', guarded, shop, open],
  ])('hold while any copy runs the version that has them, when they are %s', (_, a, b, last) => {
    const c = new RoutedCluster(3).run(instances, checked('v1', a));
    c.roll(instances, checked('v2', b));
    const seen: unknown[] = [];
    c.finish(() => {
      const states = [...c.cluster.states.values()].flatMap((each) => [...each.values()]);
      const isNeeded = states.some(
        ({ hash, activeState }) =>
          activeState === 'active' && c.cluster.files.get(hash)?.includes('RouteAuth'),
      );
      if (isNeeded) seen.push(pathOf(c));
    });
    expect(seen).not.toEqual([]);
    expect(seen).toEqual(seen.map(() => ({ ...open, ...rules })));
    expect(pathOf(c)).toEqual(last);
  });

  test('of all units of a route count, and reach the addresses without a restart', () => {
    const c = running(2).run([api], checked('v1', guarded));
    c.roll([web], checked('v1', `${shop}\nRouteAllow=::1`));
    c.finish();
    expect(pathOf(c)).toEqual({ ...open, auth: ['users'], allow: ['10.0.0.0/8', '::1'] });
    const [address] = c.cluster.addresses.get(web)?.values() ?? [];
    expect(address?.routes).toMatchObject([{ allow: ['::1'] }]);
  });

  test('of an undone blue-green update hold until its surge copy and address are gone', () => {
    const { cluster } = running();
    const surge = surgeNameOf(web);
    const file = parseUnitFile(checked('v2', `${guarded}\nStrategy=blue-green`));
    const source = { name: web, hash: 'abc', file, hasFollowers: false };
    const text = serializeUnitFile(deriveSurgeFile(source));
    const written = (...changes: UnitAddressesWrite[]) => {
      const { writes } = planRouteHostOwners(cluster.snapshot(), new Set([web, surge]), changes);
      return writes.flatMap(({ paths }) => paths);
    };
    cluster.file(surge, text);
    expect(written()).toEqual([{ ...open, ...rules }]);
    cluster.units.delete(surge);
    const { routes } = unitFactsOf(surge, text).routing;
    const place = { machine: 'm1', hostname: 'm1', ip: '10.0.0.1', ports: [] };
    const standby = { unit: surge, ...place, isUp: true, isStandby: true as const, routes };
    expect(written({ unit: surge, put: [standby], remove: [] })).toEqual([{ ...open, ...rules }]);
    expect(written()).toEqual([]);
  });
});

test("a host in a project's limits has a record while a wildcard covers it", () => {
  const snapshot = running(1, 'Ports=auto\nRoute=*.shop.test').cluster.snapshot();
  const bank = {
    project: 'bank',
    hosts: ['bank.shop.test', 'bank.test'],
  } as unknown as StoredLimits;
  const limited = { ...snapshot, limits: new Map([['bank', bank]]) };
  const { writes } = planRouteHostOwners(limited, new Set([web]), []);
  expect(writes).toMatchObject([{ host: 'bank.shop.test', project: 'bank', paths: [] }]);
  const routes = new Map([...snapshot.routes, ...writes.map((each) => [each.host, each] as const)]);
  const planOf = (state: typeof snapshot) =>
    planRouteHostOwners({ ...state, routes }, new Set([web]), []);
  expect(planOf(limited)).toEqual({ writes: [], unused: [] });
  expect(planOf(snapshot).unused).toEqual(writes);
});
