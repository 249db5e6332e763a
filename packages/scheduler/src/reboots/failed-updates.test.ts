import type { ClusterSnapshot } from '@muster/core';
import { origin, Scene } from '../testing/reboot-scene.ts';

function addToSnapshot({ cluster }: Scene, more: Partial<ClusterSnapshot>): void {
  const snapshot = cluster.snapshot.bind(cluster);
  cluster.snapshot = () => ({ ...snapshot(), ...more });
}

test('a service that hangs in its start does not hold an undo up', () => {
  const s = new Scene().run('', { a: 'm1' }).task('draining');
  s.cluster.state('a.service', 'm1', 'activating', { subState: 'start' });
  expect(s.step()).toBe('stays: a.service: it runs now');
  const canary = {
    machine: 'm1',
    packages: {},
    excused: [],
    undos: [{ machine: 'm1', stage: 'draining' as const }],
  };
  const updates = {
    group: 'default',
    soakMs: 0,
    frozenAt: 1,
    machines: [],
    begun: [],
    soaked: {},
    canary,
    modRevision: 1,
  };
  addToSnapshot(s, { packageUpdates: new Map([['default', updates]]) });
  expect(s.step()).toBe('draining: it may take its update back');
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
