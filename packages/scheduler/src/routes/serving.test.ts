import { createExplainer } from '../explain/explainer.ts';
import { checked, instancesOf } from '../testing/checked-cluster.ts';
import { RoutedCluster } from '../testing/routed-cluster.ts';

// `db` in `sick` stands for a database that is down: all checks fail, and requests still work.

const web = 'web.service';
const shop = 'Ports=auto\nRoute=shop.test';

function running(machines: number, names = [web], fleet = shop): RoutedCluster {
  const c = new RoutedCluster(machines).run(names, checked('v1', fleet));
  const { isUnhealthy } = c;
  c.isUnhealthy = (copy, text) => c.sick.has('db') || isUnhealthy(copy, text);
  return c;
}

function withoutDatabase(c: RoutedCluster): RoutedCluster {
  c.sick.add('db');
  c.finish();
  return c;
}

describe('while all checks fail', () => {
  test('a drain keeps the copy that serves, says why, and ends when its successor passes', () => {
    const c = withoutDatabase(running(2));
    c.cluster.drain('m1');
    expect(c.answers()).toEqual(['web:20001']);
    expect(c.cluster.maintenance.get('m1')?.task?.state).toBe('draining');
    expect(createExplainer().drain(c.cluster.snapshot(), 'm1', false)).toMatchObject([
      { unit: web, type: 'waits', to: 'm2', reason: expect.stringContaining('--force') },
    ]);
    c.sick.delete('db');
    expect(c.answers()).toEqual(['web:20001', 'web:20002']);
    expect(c.cluster.maintenance.get('m1')?.task).toMatchObject({ state: 'drained' });
    expect(c.copies(web)).toEqual(['m2']);
  });

  test('a forced drain stops it', () => {
    const c = withoutDatabase(running(2));
    c.cluster.drain('m1', { isForced: true });
    expect(c.answers()).toEqual(['web:20001', 'holds']);
  });

  test.each<[string, (c: RoutedCluster) => unknown]>([
    ['a new file', (c) => c.roll([web], checked('v2', shop))],
    ['a new credential', (c) => c.setKey()],
  ])('%s is tried beside the only instance', (_, change) => {
    const c = withoutDatabase(running(2));
    change(c);
    expect(c.answers()).toEqual(['web:20001']);
    expect(c.started).toEqual([web]);
  });
});

describe('a rollback', () => {
  /** Deploys v2, and lets the checks with this word fail when the last instance has its turn. */
  function failingInLastTurn(word: string, count: number, machines = count): RoutedCluster {
    const names = instancesOf(count);
    const c = running(machines, names).roll(names, checked('v2', shop));
    c.finish(() => {
      const isLast = c.versions().every((version) => version === 'v2');
      const isReady = count > 1 || c.ask() !== 'holds';
      if (isLast && isReady && c.started.length === count) c.sick.add(word);
      expect(count === 1 || c.ask() !== 'holds').toBe(true);
    });
    return c;
  }

  test.each([2, 3])('leaves one of %i copies serving if the database has failed', (count) => {
    const c = failingInLastTurn('db', count);
    expect(c.versions()).toContain('v2');
    expect(c.cluster.changes.get('web@.service')?.failures).toHaveLength(1);
  });

  test.each([1, 3])('takes back all of %i copies if the version hangs', (count) => {
    expect(new Set(failingInLastTurn('v2', count).versions())).toEqual(new Set(['v1']));
  });
});

test.each([
  ['has no result', { status: 'passing', hasPassed: true, isOutdated: true }, 'web:8080'],
  ['fails', { status: 'failing', hasPassed: true }, 'web:8080'],
  ['has passed', { status: 'passing', hasPassed: true }, 'web:8081'],
] as const)('with another port whose check %s', (_, check, answer) => {
  const c = running(1, [web], 'Ports=8080\nRoute=shop.test');
  c.cluster.file(web, checked('v1', 'Ports=8081\nRoute=shop.test'));
  c.lead();
  c.cluster.state(web, 'm1', 'active', { check });
  c.lead();
  expect(c.ask()).toBe(answer);
});

test.each([
  ['bad', ['web:20001']],
  ['v1', ['web:20001', 'next:20001 web:20001', 'next:20001']],
])('a route that a revision gives to a unit of the version %s', (version, answers) => {
  const c = running(1, [web], `${shop}\nRoute=admin.test`);
  c.cluster.file(web, checked('v1', 'Ports=auto\nRoute=admin.test'));
  c.cluster.file('next.service', checked(version, shop));
  c.cluster.rollOut('shop');
  c.cluster.routes.set('shop.test', {
    host: 'shop.test',
    project: 'shop',
    paths: [{ path: '/', isPlain: false }],
    modRevision: 1,
  });
  expect(c.answers()).toEqual(answers);
});

test('a plain path stays plain until its host has a certificate', () => {
  const c = running(1, [web], 'Ports=auto\nRoute=http://shop.test');
  const paths = () => c.cluster.routes.get('shop.test')?.paths;
  c.roll([web], checked('v1', shop)).finish();
  expect(paths()).toEqual([{ path: '/', isPlain: false, wasPlain: true }]);
  const name = 'route-tls.own';
  const certificate = { hosts: ['shop.test'], notBefore: 0, notAfter: 1e13, source: 'own' };
  const stored = {
    size: 1,
    origin: { by: 'kim' },
    restartRevision: 0,
    modRevision: c.cluster.revision++,
  };
  c.cluster.credentials.set(name, { name, certificate, ...stored });
  c.finish();
  expect(paths()).toEqual([{ path: '/', isPlain: false }]);
});
