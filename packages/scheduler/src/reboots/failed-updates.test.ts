import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PackageUpdates } from '@muster/core/model/package-updates';
import { minuteMs, origin, Scene } from '../testing/reboot-scene.ts';

function addToSnapshot({ cluster }: Scene, more: Partial<ClusterSnapshot>): void {
  const snapshot = cluster.snapshot.bind(cluster);
  cluster.snapshot = () => ({ ...snapshot(), ...more });
}

const canary = { machine: 'm1', packages: {}, excused: [] };

function addUpdates(scene: Scene, more: Partial<PackageUpdates>): void {
  const updates = {
    group: 'default',
    soakMs: 0,
    frozenAt: 1,
    machines: [],
    begun: [],
    soaked: {},
    modRevision: 1,
    ...more,
  };
  addToSnapshot(scene, { packageUpdates: new Map([['default', updates]]) });
}

test.each<[string, Partial<PackageUpdates>, number, 'active' | 'activating']>([
  ['a canary that can roll back', { canary, rollback: true }, 2, 'activating'],
  ['such a canary whose service has recovered', { canary, rollback: true }, 10, 'active'],
  ['a canary that cannot', { canary }, 10, 'activating'],
  [
    'a canary after its failure',
    { canary: { ...canary, failure: { why: 'any', at: 0 } }, rollback: true },
    10,
    'activating',
  ],
  ['a reboot without packages', { rollback: true }, 10, 'activating'],
])('a crash loop ends the check of %s', (_, updates, minutes, state) => {
  const s = new Scene().run('', { a: 'm1' }).system({ version: '2', rebootNeed: 'no' });
  s.task('checking').cluster.state('a.service', 'm1', state, { flapping: 5 });
  addUpdates(s, updates);
  s.elapsedMs = minutes * minuteMs - 1;
  expect(s.decide()?.next).toBeUndefined();
  s.elapsedMs += 1;
  expect(s.decide()?.next?.problem).toContain(`not well ${minutes}min after`);
});

test('a service that hangs in its start does not hold an undo up', () => {
  const s = new Scene().run('', { a: 'm1' }).task('draining');
  s.cluster.state('a.service', 'm1', 'activating', { subState: 'start' });
  expect(s.step()).toBe('stays: a.service: it runs now');
  addUpdates(s, { canary: { ...canary, undos: [{ machine: 'm1', stage: 'draining' }] } });
  expect(s.step()).toBe('draining: it may roll its update back');
});

test('a machine fails its check if most others do not reach it through the tunnel', () => {
  const s = new Scene().system({ version: '2', rebootNeed: 'no' }).task('checking');
  addToSnapshot(s, {
    encryption: { isOn: true, chosenAt: 1, stage: 'require', peers: [], origin, modRevision: 1 },
  });
  const probe = (id: string, ...unreachable: string[]): Scene =>
    s.machine({ tunnel: { revision: 1, hasProbed: true, unreachable } }, id);
  probe('m1');
  probe('m2');
  expect(probe('m3', 'm1').step()).toContain('it has to stay well');
  expect(probe('m2', 'm1').step()).toContain('do not reach it through the tunnel');
});
