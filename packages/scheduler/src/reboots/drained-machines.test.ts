import { origin, Scene } from '../testing/reboot-scene.ts';

function cordon({ cluster }: Scene, machine: string, more: { isDrained?: true }): void {
  cluster.maintenance.set(machine, { machine, cordon: { origin, ...more }, modRevision: 1 });
}

test('a machine that has rebooted since its drain is out of service, unlike a cordoned one', () => {
  const s = new Scene();
  for (const id of ['m3', 'm4', 'm5', 'm6']) s.cluster.machines.delete(id);
  cordon(s, 'm2', {});
  expect(s.step()).toBe('draining: it is next');
  cordon(s, 'm2', { isDrained: true });
  expect(s.step()).toContain('out of service: m2 is drained until `musterctl uncordon`');
  expect(s.task('rebooting').step()).toContain('draining: more than half');
  expect(s.task('waiting', { isForced: true }).step()).toBe('draining: it is next');
});

test('a reboot that a drained machine blocks gives its slot back, so that a repair can have it', () => {
  const s = new Scene();
  for (const id of ['m3', 'm4', 'm5', 'm6']) s.cluster.machines.delete(id);
  s.cluster.drain('m2');
  expect(s.task('draining').step()).toContain('stays: more than half');
  s.elapsedMs = 5 * 60_000;
  expect(s.step()).toContain('waiting: more than half');
});

test('a reboot keeps its slot while the record of the packages cannot be read', () => {
  const s = new Scene();
  s.cluster.corrupt.push({ key: '/muster/packages/default', problem: '' });
  expect(s.task('draining').step()).toContain('stays: the record');
  s.elapsedMs = 5 * 60_000;
  expect(s.step()).toContain('stays: the record');
});

test('an update waits with a whole service that only a drained machine could take', () => {
  const s = new Scene();
  for (const id of ['m1', 'm2']) s.machine({ metadata: { az: 'a', role: 'web' } }, id);
  cordon(s, 'm2', { isDrained: true });
  s.run('MachineMetadata=role=web', { 'web@1': null, 'web@2': null });
  expect(s.step()).toContain('stays: web@1.service: it can only move to m2, which is drained');
  expect(s.task('draining', { isUpdate: true }).step()).toContain('stays: web@1.service');
  expect(s.task('waiting').step()).toBe('draining: it is next');
});

test('with two slots, an update waits with a whole service until the other machine is back', () => {
  const s = new Scene().machine({ metadata: { az: 'a', role: 'web' } });
  s.run('MachineMetadata=role=web', { 'web@1': null, 'web@2': null }).task('rebooting', {}, 'm2');
  s.cluster.machines.delete('m2');
  expect(s.step()).toBe('stays: web@1.service: it has nowhere to move while m2 reboots');
  s.task('rebooting', { problem: 'it has not come back' }, 'm2');
  expect(s.step()).not.toContain('web@1.service');
});

test('an update does not wait with a unit that the drained machine could not take', () => {
  const s = new Scene().run('', { db: 'm1' });
  cordon(s, 'm2', { isDrained: true });
  expect(s.step()).toBe('draining: it is next');
});
