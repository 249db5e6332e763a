import { requestUnitMove } from '@muster/control/machines/move-unit';
import { requestDrain } from '@muster/control/machines/write-maintenance';
import { clusterProblemsOf } from '@muster/control/problems/problems';
import { renderStates } from '@muster/control/render/render';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { fileOf, ProjectCluster, service, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

let cluster: ProjectCluster;
beforeEach(async () => {
  cluster = new ProjectCluster(3);
  await cluster.start();
});
afterEach(() => cluster.stop());

const unmet = '[Unit]\nConditionPathExists=/nonexistent';
const wasUp = expect.stringContaining('it was up before, and an unmet condition skips it now');
const writer = () => ({
  units: cluster.machine(1).registry.units,
  clock: cluster.clock,
  origin: { by: 'operator' },
  signal: new AbortController().signal,
});

/** Makes the condition of a unit unmet on these machines. */
function skipOn(name: string, ...machines: readonly number[]): void {
  for (const number of machines)
    cluster.machine(number).systemd.script(name, { isConditionMet: false });
}

test('a mistake in a condition takes down one instance, however often it is applied', async () => {
  await cluster.apply({ units: template('web', 3) });
  for (const program of ['v2', 'v3']) {
    expect(await cluster.apply({ units: template('web', 3, program, unmet) })).toMatchObject({
      state: 'stuck',
      why: wasUp,
    });
    await cluster.byHand({ name: 'web@1.service', desiredState: 'launched', startFailed: true });
    await cluster.clock.advance(60_000);
    expect(await cluster.programs()).toEqual({ 'web@2': 'v1', 'web@3': 'v1' });
  }
  expect(await cluster.apply({ units: template('web', 3, 'v4') })).toMatchObject({ state: 'done' });
  expect(await cluster.programs()).toEqual({ 'web@1': 'v4', 'web@2': 'v4', 'web@3': 'v4' });
});

test('the change stays failed under the next leader', async () => {
  await cluster.apply({ units: template('web', 3) });
  await cluster.apply({ units: template('web', 3, 'v2', unmet) });
  for (const machine of cluster.machines) {
    await machine.kill(0);
    machine.start();
    await cluster.clock.advance(15_000);
  }
  expect(await cluster.rollout()).toMatchObject({ state: 'stuck', why: wasUp });
  expect(await cluster.programs()).toEqual({ 'web@2': 'v1', 'web@3': 'v1' });
});

test('a restart by hand accepts that a unit is skipped', async () => {
  await cluster.apply({ units: [service('api')] });
  const units = [service('api', 'v2', unmet)];
  expect(await cluster.apply({ units })).toMatchObject({ state: 'stuck', why: wasUp });
  await cluster.byHand({ name: 'api.service', restart: true });
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
});

test('an instance that has never been up holds nobody back', async () => {
  skipOn('web@1.service', 1, 2, 3);
  for (const program of ['v1', 'v2']) {
    const units = template('web', 3, program);
    expect(await cluster.apply({ units })).toMatchObject({ state: 'done' });
    expect(await cluster.programs()).toEqual({ 'web@2': program, 'web@3': program });
  }
});

test('a global unit is changed although some machines skip it, and stops at a new one', async () => {
  const global = (program: string): Units => [service('agent', program, 'Global=true')];
  skipOn('agent.service', 1);
  await cluster.apply({ units: global('v1') });
  expect(await cluster.apply({ units: global('v2') })).toMatchObject({ state: 'done' });
  expect(await cluster.where('agent.service')).toEqual([2, 3]);
  skipOn('agent.service', 2, 3);
  expect(await cluster.apply({ units: global('v3') })).toMatchObject({ state: 'stuck' });
  expect(await cluster.where('agent.service')).toEqual([3]);
  cluster.machine(3).systemd.script('agent.service', { isConditionMet: true });
  await cluster.byHand({ name: 'agent.service', restart: { machines: [cluster.machine(2).id] } });
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
  expect(await cluster.programs()).toEqual({ agent: 'v3' });
});

test('a skipped unit does not hold up the restarts for a credential', async () => {
  await cluster.setCredential('key', 'one');
  const file = `${fileOf('v1')}[Service]\nLoadCredential=key\n`;
  skipOn('a.service', 1, 2, 3);
  await cluster.apply({ units: ['a', 'b'].map((name) => ({ ...service(name), file })) });
  await cluster.setCredential('key', 'two');
  await cluster.clock.advance(30_000);
  const { assignments, credentials } = await cluster.snapshot();
  const [copy] = assignments.get('b.service')?.values() ?? [];
  expect(copy?.credentialRevision).toBe(credentials.get('key')?.restartRevision);
});

test('after a failover to a machine that skips the unit, the old copy is taken back', async () => {
  await cluster.apply({ units: [service('api')] });
  const [from = 0] = await cluster.where('api.service');
  const others = [1, 2, 3].filter((number) => number !== from);
  skipOn('api.service', ...others);
  cluster.via = others[0] ?? 0;
  cluster.store.outage(true, cluster.machine(from).id);
  cluster.store.expireLease(cluster.machine(from).id);
  await cluster.clock.advance(60_000);
  const copies = async () => [
    ...((await cluster.snapshot()).assignments.get('api.service')?.values() ?? []),
  ];
  expect((await copies()).map(({ role }) => role).sort()).toEqual(['holder', 'released']);
  const snapshot = await cluster.snapshot();
  const none = { pending: [], absent: [], stuckRollouts: [], stuckRollingUpdates: [] };
  const evidence = { ...none, snapshot, now: 0, silentSince: null, copies: renderStates(snapshot) };
  expect(clusterProblemsOf(evidence)).toMatchObject([{ code: 'unit-skipped', why: wasUp }]);
  cluster.store.outage(false, cluster.machine(from).id);
  await cluster.clock.advance(60_000);
  expect(await cluster.where('api.service')).toEqual([from]);
  expect(await copies()).toMatchObject([{ machine: cluster.machine(from).id, role: 'holder' }]);
});

test('a drain moves a skipped instance although another one is down', async () => {
  skipOn('web@1.service', 1, 2, 3);
  await cluster.apply({ units: template('web', 2) });
  const [other = 0] = await cluster.where('web@2.service');
  cluster.machine(other).systemd.script('web@2.service', { exitCode: 1 });
  await cluster.byHand({ name: 'web@2.service', restart: true });
  const machines = async () => [
    ...((await cluster.snapshot()).assignments.get('web@1.service')?.keys() ?? []),
  ];
  const [from = ''] = await machines();
  await requestDrain(writer(), from, {});
  await cluster.clock.advance(60_000);
  expect(await machines()).toEqual([expect.not.stringMatching(from)]);
});

describe.each(['', 'OnPartition=stop'])('a move of a unit with %j', (fleet) => {
  const name = 'api.service';
  const machineOf = async (): Promise<string | undefined> =>
    [...((await cluster.snapshot()).assignments.get(name)?.keys() ?? [])].join();

  test('goes back if the new machine skips it', async () => {
    await cluster.apply({ units: [service('api', 'v1', fleet)] });
    const [from = 0] = await cluster.where(name);
    const to = (from % 3) + 1;
    skipOn(name, to);
    await requestUnitMove(
      { ...writer(), explainer: createExplainer() },
      name,
      cluster.machine(to).id,
      {},
    );
    await cluster.clock.advance(60_000);
    expect(await cluster.where(name)).toEqual([from]);
  });

  test('is no success of a drain if all other machines skip it', async () => {
    await cluster.apply({ units: [service('api', 'v1', fleet)] });
    const [from = 0] = await cluster.where(name);
    skipOn(name, ...[1, 2, 3].filter((number) => number !== from));
    const { id } = cluster.machine(from);
    await requestDrain(writer(), id, {});
    await cluster.clock.advance(120_000);
    expect((await cluster.snapshot()).maintenance.get(id)?.task).toMatchObject({
      failed: { [name]: expect.stringContaining('failed on') },
    });
  });

  test('is done if it was skipped before too', async () => {
    await cluster.apply({ units: [service('api', 'v1', `${fleet}\n${unmet}`)] });
    const from = (await machineOf()) ?? '';
    const to = cluster.machines.find(({ id }) => id !== from)?.id ?? '';
    await requestUnitMove({ ...writer(), explainer: createExplainer() }, name, to, {});
    await cluster.clock.advance(60_000);
    expect(await machineOf()).toBe(to);
    const { assignments, moves } = await cluster.snapshot();
    expect(assignments.get(name)?.get(to)?.wasUp).toBeUndefined();
    expect(moves?.moves ?? []).toEqual([]);
  });
});
