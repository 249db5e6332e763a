import { createExplainer } from '../explain/explainer.ts';
import { Scene } from '../testing/reboot-scene.ts';

test('a machine with a kept unit is rebooted only with --force', () => {
  const s = new Scene().run('Global=true', { log: null });
  expect(s.task('draining').step()).toMatch(/^rebooting/);
  const kept = { desiredState: 'launched', orderedAt: 1, acceptedAt: 2 } as const;
  const copies = s.cluster.states.get('log.service');
  const state = copies?.get('m1');
  if (state !== undefined) copies?.set('m1', { ...state, kept, answers: 0 });
  expect(s.step()).toContain('stays: log.service: it is unmanaged there since a restore');
  expect(s.task('draining', { isForced: true }).step()).toMatch(/^rebooting/);
});

test('a drain says that it leaves a kept unit running, also if the backup lacks it', () => {
  const { cluster } = new Scene().run('', { api: 'm1' });
  const kept = { desiredState: 'launched', orderedAt: 1, acceptedAt: 2 } as const;
  const copies = cluster.states.get('api.service');
  const state = copies?.get('m1');
  if (state !== undefined) copies?.set('m1', { ...state, kept, answers: 0 });
  const drain = () => createExplainer().drain(cluster.snapshot(), 'm1', false);
  const left = [{ unit: 'api.service', type: 'stays', isLeftRunning: true }];
  expect(drain()).toMatchObject(left);
  cluster.units.delete('api.service');
  cluster.assignments.delete('api.service');
  expect(drain()).toMatchObject(left);
});
