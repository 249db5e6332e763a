import type { Machine } from '@muster/core/model/machine';
import type { RebootTask } from '@muster/core/model/maintenance';
import { machineMismatch } from '../constraints/machine.ts';
import { buildModel } from '../planner/incremental-model.ts';
import { unitRebootBlocker } from '../reboots/staying-units.ts';
import { checked } from '../testing/checked-cluster.ts';
import { RoutedCluster } from '../testing/routed-cluster.ts';
import { rebalanceBlocker } from './rebalance.ts';

const [web, proxy] = ['web.service', 'proxy.service'];
const shop = 'Ports=auto\nRoute=shop.test';
const entry = 'Global=true\nPorts=80 443\nProxy=haproxy';
const modelOf = ({ cluster }: RoutedCluster) => buildModel(cluster.snapshot(), new Map());

function task(state: RebootTask['state']): RebootTask {
  return {
    type: 'reboot',
    state,
    origin: { by: 'kim' },
    since: 0,
    units: 0,
    bootId: '',
    group: '',
  };
}

function reboot({ cluster }: RoutedCluster, machine: string, state: RebootTask['state']): void {
  cluster.maintenance.set(machine, { machine, task: task(state), modRevision: cluster.revision++ });
}

const rebootBlocker = (c: RoutedCluster) =>
  unitRebootBlocker(
    { model: modelOf(c), disrupted: new Set() },
    { id: 'm1', task: task('draining') },
  );

test.each<[Partial<Machine>, string]>([
  [{ haproxy: undefined }, 'has no HAProxy: install'],
  [{ haproxy: '2.4.22' }, 'has HAProxy 2.4.22: install 2.6'],
])('a machine with %j gets no proxy, but keeps one that runs', (facts, reason) => {
  const c = new RoutedCluster(2).report('m1', facts).report('m2', { haproxy: '3.0.11' });
  c.run([proxy], checked('v1', entry)).report('m2', facts).finish();
  expect(c.copies(proxy)).toEqual(['m2']);
  const { specs, hosts } = modelOf(c);
  const [spec, host] = [specs.get(proxy), hosts.get('m1')];
  expect(spec && host && machineMismatch(spec, host)).toContain(reason);
});

describe('while musterd is stopped on an ingress machine', () => {
  const why = 'musterd was stopped on m3';
  const frozen = (fleet: string): RoutedCluster =>
    new RoutedCluster()
      .run([web], checked('v1', fleet))
      .run([proxy], checked('v1', entry).replace('LoadCredential=key', ''))
      .report('m3', { awaySince: 1 });

  describe.each(['', 'MaxUnavailable=1', 'Global=true'])('a routed unit with "%s"', (more) => {
    test.each<[string, (c: RoutedCluster) => unknown]>([
      ['a restart', (c) => c.roll([web])],
      ['a credential', (c) => c.setKey()],
    ])('waits with %s', (_, change) => {
      const c = frozen(`${shop}\n${more}`);
      change(c);
      c.finish();
      expect(c.started).toEqual([]);
      expect(c.waiting(web)?.reason).toContain(why);
      c.report('m3', { awaySince: null }).finish();
      expect(c.started).toContain(web);
    });

    test('holds up a reboot and a rebalance', () => {
      const c = frozen(`${shop}\n${more}`);
      expect(rebootBlocker(c)).toContain(why);
      expect(rebalanceBlocker(modelOf(c))).toContain(why);
    });
  });

  test('a drain moves other units, and routed ones only if it is forced', () => {
    const c = frozen(shop);
    c.cluster.cordon('m2');
    c.run(['db.service'], checked('v1', 'Ports=auto')).cluster.drain('m1').maintenance.delete('m2');
    c.finish();
    expect([c.started, c.copies(web)]).toEqual([['db.service'], ['m1']]);
    c.cluster.drain('m1', { isForced: true });
    expect(c.history(web).at(-1)).toBe('m2');
  });
});

test.each([
  ['', 2],
  ['MaxUnavailable=100%', 1],
])('a rolling update of three proxies with "%s" leaves %i up', (more, fewest) => {
  const c = new RoutedCluster().run([proxy], checked('v1', `${entry}\n${more}`));
  expect(c.roll([proxy], checked('v2', `${entry}\n${more}`)).fewestServing()).toBe(fewest);
  expect(c.versions()).toEqual(['v2', 'v2', 'v2']);
});

test('the only proxy is changed and rebooted', () => {
  const c = new RoutedCluster(1).run([proxy], checked('v1', entry));
  c.roll([proxy], checked('v2', entry)).finish();
  expect([c.versions(), rebootBlocker(c)]).toEqual([['v2'], null]);
});

test.each([
  [3, ''],
  [2, 'MaxUnavailable=100%'],
])('of %i ingress machines with "%s", none goes down while another reboots', (machines, more) => {
  const c = new RoutedCluster(machines).run([proxy], checked('v1', `${entry}\n${more}`));
  expect(rebootBlocker(c)).toBeNull();
  reboot(c, 'm2', 'checking');
  expect(rebootBlocker(c)).toContain('m2 is being rebooted');
  reboot(c, 'm2', 'rebooting');
  c.cluster.lose('m2');
  c.setKey();
  c.roll([proxy]).finish();
  expect(rebootBlocker(c)).toContain('m2 is being rebooted');
  expect(c.started).toEqual([]);
});
