import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import { requestForMachine } from '@muster/sim/machine-requests';
import { ProjectCluster, service, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

let cluster: ProjectCluster;
beforeEach(async () => {
  cluster = new ProjectCluster(3);
  await cluster.start();
});
afterEach(() => cluster.stop());

const port = 'Ports=80\n[Service]\nExecStop=/bin/sleep 1';
const pruning = (units: Units): ProjectApplyRequest => ({ units, prune: true, most: 100 });

async function copies(): Promise<string[]> {
  const each = await Promise.all(cluster.machines.map((machine) => machine.up()));
  return each.flatMap((names) => [...names].map((name) => name.replace('.service', ''))).sort();
}

/** Lets time pass. @returns the smallest number of copies that were up */
async function fewestIn(ms: number): Promise<number> {
  let fewest = Infinity;
  for (let passed = 0; passed < ms; passed += 250) {
    await cluster.clock.advance(250);
    fewest = Math.min(fewest, (await copies()).length);
  }
  return fewest;
}

async function fewestDuring(request: ProjectApplyRequest): Promise<number> {
  await cluster.begin(request);
  return fewestIn(30_000);
}

describe.each([
  ['a port', port],
  ['Conflicts=', 'Conflicts=w*@*.service\n[Service]\nExecStop=/bin/sleep 1'],
])('a renamed template with %s', (_, fleet) => {
  const www = (program: string): ProjectApplyRequest => pruning(template('www', 3, program, fleet));
  beforeEach(() => cluster.apply({ units: template('web', 3, 'v1', fleet) }));

  test('stops at the first failure, and a correction goes on one at a time', async () => {
    expect(await fewestDuring(www('missing'))).toBe(2);
    expect(await cluster.rollout()).toMatchObject({ why: 'www@1.service: 203/EXEC' });
    expect(await fewestDuring(www('v2'))).toBe(2);
    expect(await cluster.rollout()).toMatchObject({ state: 'done' });
    expect(await copies()).toEqual(['www@1', 'www@2', 'www@3']);
  });

  test('is undone without touching the old instances that run', async () => {
    await cluster.apply(www('missing'));
    expect(await fewestDuring({ undo: 0, prune: true, most: 100 })).toBeGreaterThanOrEqual(2);
    expect(await cluster.rollout()).toMatchObject({ state: 'done' });
    expect(await copies()).toEqual(['web@1', 'web@2', 'web@3']);
  });
});

describe('the instances of a renamed template with a port', () => {
  const www = (program: string, more = ''): Units =>
    template('www', 3, program, `${more}\n${port}`);
  beforeEach(() => cluster.apply({ units: template('web', 3, 'v1', port) }));

  test.each([
    ['', 2],
    ['MaxUnavailable=2', 1],
  ])('go at the pace of %j, and the rollout never looks stuck', async (more, fewest) => {
    await cluster.begin(pruning(www('v2', more)));
    expect(await fewestIn(2_000)).toBe(fewest);
    expect(await cluster.rollout()).toMatchObject({ state: 'done' });
  });

  test('wait for MinReadySec=, also if they were created without --prune', async () => {
    await cluster.apply({ units: www('v2', 'MinReadySec=60') });
    await fewestDuring(pruning(www('v2', 'MinReadySec=60')));
    expect(await copies()).toEqual(['web@2', 'web@3', 'www@1']);
  });

  test('wait for CanarySec= of the first one only', async () => {
    await fewestDuring(pruning(www('v2', 'CanarySec=40')));
    expect(await copies()).toEqual(['web@2', 'web@3', 'www@1']);
    expect(await fewestIn(30_000)).toBe(2);
    expect(await copies()).toEqual(['www@1', 'www@2', 'www@3']);
  });

  test.each([
    ['stopped', () => cluster.byHand({ name: 'www@1.service', desiredState: 'loaded' })],
    ['destroyed', () => cluster.destroy('www@1.service')],
  ])('do not go on when the failed one is %s', async (_, happen) => {
    await cluster.apply(pruning(www('missing')));
    await happen();
    expect(await fewestIn(20_000)).toBe(2);
    expect(await cluster.rollout()).toMatchObject({ state: 'stuck' });
  });

  test('end nothing while their credential is not set', async () => {
    expect(await fewestDuring(pruning(www('v2', '[Service]\nLoadCredential=key\n[X-Fleet]')))).toBe(
      3,
    );
    expect((await cluster.rollout()).why).toContain('key is not set');
    await cluster.setCredential('key', 'one');
    expect(await cluster.rollout()).toMatchObject({ state: 'done' });
  });

  test('replace an old one that is down first', async () => {
    const [machine = 0] = await cluster.where('web@3.service');
    cluster.machine(machine).systemd.crash('web@3.service');
    await cluster.clock.advance(2_000);
    expect(await fewestDuring(pruning(www('v2')))).toBe(2);
    expect(await cluster.rollout()).toMatchObject({ state: 'done' });
  });

  test('are refused with MaxUnavailable=0', async () => {
    await expect(cluster.begin(pruning(www('v2', 'MaxUnavailable=0')))).rejects.toThrow(
      'write MaxUnavailable=1 into www@.service',
    );
  });

  test('make room for a global unit machine by machine', async () => {
    const all = (program: string): ProjectApplyRequest =>
      pruning([service('all', program, `Global=true\n${port}`)]);
    expect(await fewestDuring(all('missing'))).toBe(2);
    expect(await cluster.rollout()).toMatchObject({ why: 'all.service: 203/EXEC' });
    expect(await fewestDuring(all('v2'))).toBe(2);
    expect(await cluster.rollout()).toMatchObject({ state: 'done' });
    expect(await copies()).toEqual(['all', 'all', 'all']);
  });

  test('make room for a template that gets their port', async () => {
    const api = (fleet: string): Units => template('api', 3, 'v1', fleet);
    await cluster.apply({ units: [...template('web', 3, 'v1', port), ...api('Ports=81')] });
    expect(await fewestDuring(pruning(api('Ports=80')))).toBeGreaterThanOrEqual(2);
    expect(await cluster.rollout()).toMatchObject({ state: 'done' });
  });
});

describe('a renamed template that conflicts with the old one', () => {
  const old = 'Conflicts=www@*.service api@*.service\nCheck=exec /bin/true\nCheckStartSec=20s';
  const machineOf = async (unit: string) => cluster.machine((await cluster.where(unit))[0] ?? 0);
  /** The new instances can only run where this old one is. */
  const besides = async (unit: string, name: string, program: string, more = '') => {
    const fleet = `MachineID=${(await machineOf(unit)).id}\n${more}`;
    return pruning(template(name, 3, program, fleet));
  };
  const crash = async (unit: string): Promise<void> => {
    (await machineOf(unit)).systemd.crash(unit);
    await cluster.clock.advance(2_000);
  };
  beforeEach(() => cluster.apply({ units: template('web', 3, 'v1', old) }));

  test('takes the machine of an old instance that has failed', async () => {
    await crash('web@1.service');
    await fewestDuring(pruning(template('www', 3, 'missing')));
    expect(await copies()).toEqual(['web@2', 'web@3']);
  });

  test('ends no healthy instance while another has failed, until that one is stopped', async () => {
    await crash('web@3.service');
    expect(await fewestDuring(await besides('web@1.service', 'www', 'v2'))).toBe(2);
    expect((await cluster.rollout()).why).toContain(
      'write MaxUnavailable=2 into www@.service, or stop web@3.service',
    );
    await cluster.byHand({ name: 'web@3.service', desiredState: 'loaded' });
    expect(await cluster.rollout()).toMatchObject({ state: 'done' });
  });

  test('is not stuck while it waits for an old instance that starts', async () => {
    const { prober } = await machineOf('web@3.service');
    prober.set('web@3.service', 'fails');
    await cluster.byHand({ name: 'web@3.service', restart: true });
    await cluster.begin(await besides('web@1.service', 'www', 'v2'));
    await fewestIn(3_000);
    expect(await copies()).toEqual(['web@1', 'web@2', 'web@3']);
    expect(await cluster.progress()).toMatchObject({ state: 'rolling' });
    prober.set('web@3.service', null);
    expect(await cluster.rollout()).toMatchObject({ state: 'done' });
  });

  test('counts the instance that a superseded revision has destroyed', async () => {
    await fewestDuring(await besides('web@1.service', 'www', 'missing'));
    expect(await fewestDuring(await besides('web@2.service', 'api', 'v2'))).toBe(2);
    expect((await cluster.rollout()).why).toContain('only 2 of 3 instances are up');
    const allowed = await besides('web@2.service', 'api', 'v2', 'MaxUnavailable=2');
    expect(await cluster.apply(allowed)).toMatchObject({ state: 'done' });
  });

  test.each(['drain', 'rolling restart'])(
    'holds up a %s of an old instance, also after another apply',
    async (what) => {
      const request = await besides('web@1.service', 'www', 'missing');
      await cluster.apply({ units: template('web', 3, 'v1', `${old}\nOnPartition=stop`) });
      await fewestDuring(request);
      await fewestDuring({ ...request, units: [...(request.units ?? []), service('other')] });
      const { id, systemd, registry } = await machineOf('web@2.service');
      const before = systemd.peek('web@2.service')?.invocationId;
      const writer = { units: registry.units, clock: cluster.clock };
      if (what === 'drain') await requestForMachine('drain', writer, { unit: '', machine: id });
      else await cluster.byHand({ name: 'web@2.service', restart: true, rolling: true });
      await fewestIn(10_000);
      expect(systemd.peek('web@2.service')).toMatchObject({
        activeState: 'active',
        invocationId: before,
      });
    },
  );

  test('takes the machine with the fewest old instances', async () => {
    await cluster.apply({ units: template('web', 5, 'v1', old) });
    expect(await fewestDuring(pruning(template('www', 5, 'v2')))).toBeGreaterThanOrEqual(4);
    expect(await cluster.rollout()).toMatchObject({ state: 'done' });
  });

  test('is refused if more old instances share each machine than may be down', async () => {
    await cluster.apply({ units: template('web', 6, 'v1', old) });
    await expect(cluster.begin(pruning(template('www', 6, 'v2')))).rejects.toThrow(
      'write MaxUnavailable=2 into www@.service',
    );
  });
});

test('a second bad file of a renamed template with a port for each instance ends no more old ones', async () => {
  const ports = 'Ports=900%i\nMachineID=m1\n[Service]\nExecStop=/bin/sleep 1';
  const www = (program: string, more = ''): ProjectApplyRequest =>
    pruning(template('www', 3, program, `${ports}\n${more}\n[X-Fleet]\nMaxUnavailable=2`));
  await cluster.apply({ units: template('web', 3, 'v1', ports) });
  expect(await fewestDuring(www('missing'))).toBe(1);
  await fewestDuring(www('missing', 'Environment=TRY=2'));
  expect(await copies()).toEqual(['web@3']);
  expect(await fewestDuring(www('v2'))).toBeGreaterThanOrEqual(1);
  expect(await copies()).toEqual(['www@1', 'www@2', 'www@3']);
});

test('an old unit that has failed does not hold up another that ends with it', async () => {
  const on = (ports: string): string => `Ports=${ports}\nMachineID=m1`;
  await cluster.apply({
    units: [service('a', 'v1', on('80 81')), service('b', 'v1', on('82 83'))],
  });
  cluster.machine(1).systemd.crash('b.service');
  await cluster.clock.advance(2_000);
  const units = [service('c', 'v2', on('80 82')), service('d', 'v2', on('81 83'))];
  expect(await cluster.apply(pruning(units))).toMatchObject({ state: 'done' });
});

test('a free machine is tried before anything is ended', async () => {
  await cluster.apply({ units: template('web', 2, 'v1', port) });
  expect(await fewestDuring(pruning(template('www', 2, 'missing', port)))).toBe(2);
  expect(await fewestDuring(pruning(template('www', 2, 'v2', port)))).toBe(2);
  expect(await copies()).toEqual(['www@1', 'www@2']);
});

test('of two renames, one that waits for a migration ends nothing', async () => {
  const later = 'Ports=81\n[Unit]\nAfter=migrate.service';
  await cluster.apply({
    units: [...template('web', 3, 'v1', port), ...template('api', 3, 'v1', 'Ports=81')],
  });
  const migration = service('migrate', 'false', '[Service]\nType=oneshot');
  await fewestDuring(
    pruning([migration, ...template('www', 3, 'v2', port), ...template('rest', 3, 'v2', later)]),
  );
  expect(await copies()).toEqual(['api@1', 'api@2', 'api@3', 'www@1', 'www@2', 'www@3']);
});

test.each([
  ['a global unit', (fleet: string) => [service('www', 'v2', `Global=true\n${fleet}`)]],
  ['a template', (fleet: string) => template('www', 3, 'v2', fleet)],
])('a global unit ends for %s only if all its copies may be down', async (_, unitsWith) => {
  await cluster.apply({ units: [service('web', 'v1', `Global=true\n${port}`)] });
  await expect(cluster.begin(pruning(unitsWith(port)))).rejects.toThrow(
    '3 copies of web.service at once',
  );
  expect(await cluster.apply(pruning(unitsWith(`MaxUnavailable=3\n${port}`)))).toMatchObject({
    state: 'done',
  });
  expect(await copies()).toHaveLength(3);
});

test('the rename of a global unit can be undone', async () => {
  await cluster.apply({ units: [service('web', 'v1', `Global=true\n${port}`)] });
  await cluster.apply(pruning([service('www', 'v2', `Global=true\nMaxUnavailable=3\n${port}`)]));
  expect(await cluster.apply({ undo: 0, prune: true })).toMatchObject({ state: 'done' });
  expect(await copies()).toEqual(['web', 'web', 'web']);
});

test('the stop that a refused undo names makes way for it', async () => {
  const undo = { undo: 0, prune: true };
  await cluster.apply({ units: template('web', 3, 'v1', port) });
  await cluster.apply(pruning([service('all', 'v2', `Global=true\n${port}`)]));
  await expect(cluster.begin(undo)).rejects.toThrow('stop all.service first');
  await cluster.byHand({ name: 'all.service', desiredState: 'loaded' });
  await cluster.clock.advance(5_000);
  expect(await cluster.apply(undo)).toMatchObject({ state: 'done' });
  expect(await copies()).toEqual(['web@1', 'web@2', 'web@3']);
});

test('units without a port are pruned only after CanarySec= of their successor', async () => {
  await cluster.apply({ units: [service('web')] });
  await fewestDuring(pruning([service('www', 'v2', 'CanarySec=40')]));
  expect(await copies()).toEqual(['web', 'www']);
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
});

test('a prune does not wait for CanarySec= of a global unit that matches no machine', async () => {
  const gpu = (version: string) =>
    service('gpu', version, 'Global=true\nMachineMetadata=gpu=yes\nCanarySec=40');
  await cluster.apply({ units: [service('web'), gpu('v1')] });
  expect(await cluster.apply(pruning([gpu('v2'), service('www')]))).toMatchObject({
    state: 'done',
  });
  expect(await copies()).toEqual(['www']);
});

test('instances that replace the old ones with Replaces= come one after the other', async () => {
  await cluster.apply({ units: template('web', 3) });
  await fewestDuring(pruning(template('www', 3, 'missing', 'Replaces=web@*.service')));
  const { units } = await cluster.snapshot();
  expect([...units.keys()].filter((name) => /^www@\d/.test(name))).toEqual(['www@1.service']);
  expect(await copies()).toEqual(['web@1', 'web@2', 'web@3']);
});

test('no unit is ended for a renamed unit with MaxUnavailable=0', async () => {
  const data = 'Sticky=yes\nMaxUnavailable=0\n[Service]\nStateDirectory=db';
  await cluster.apply({ units: [service('db', 'v1', data)] });
  expect(await fewestDuring(pruning([service('pg', 'v1', data)]))).toBe(1);
  expect((await cluster.rollout()).why).toContain('write MaxUnavailable=1 into pg.service');
});
