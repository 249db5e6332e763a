import { FakeSystemd } from '@muster/systemd/fake/fake';
import { ProjectCluster } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

let cluster: ProjectCluster;
/** The name of the unit for each run of a job's program. */
let runs: string[];

beforeEach(async () => {
  cluster = new ProjectCluster(3);
  runs = [];
  const ran = (unit: string, text: string): void => {
    if (text.includes('Type=oneshot')) runs.push(unit.replace('.service', ''));
  };
  for (const machine of cluster.machines) {
    const ignore = (): void => undefined;
    machine.systemd = new FakeSystemd(cluster.clock, { ran, state: ignore, asked: ignore });
  }
  await cluster.start();
  // A new leader trusts an absence only after a lease could have ended.
  await cluster.clock.advance(15_000);
});
afterEach(() => cluster.stop());

function job(name: string, program = 'sleep 3', more = ''): Units[number] {
  const file = `[Service]\nType=oneshot\nExecStart=/bin/${program}\n[X-Fleet]\nOnce=yes\n${more}\n`;
  return { name: `${name}.service`, file, desiredState: 'launched' };
}

function appAfter(name: string, program = 'app'): Units[number] {
  const file = `[Unit]\nAfter=${name}.service\n[Service]\nExecStart=/bin/${program}\n`;
  return { name: 'app.service', file, desiredState: 'launched' };
}

async function deploy(...units: Units): Promise<string> {
  return (await cluster.apply({ units, prune: true })).state;
}

async function begin(...units: Units): Promise<void> {
  await cluster.begin({ units, prune: true });
  await cluster.clock.advance(5_000);
}

async function restart(name: string): Promise<void> {
  await cluster.byHand({ name: `${name}.service`, restart: true });
  await cluster.clock.advance(10_000);
}

async function plannedSkips(...units: Units): Promise<string[]> {
  const { changes } = await cluster.plan({ units, prune: true });
  return changes.filter(({ skipsRun }) => skipsRun).map(({ unit }) => unit);
}

test.each([true, false])('only a restart repeats a renamed job (prune: %j)', async (prune) => {
  await deploy(job('old'), appAfter('old'));
  const units = [job('new'), appAfter('new', 'v2')];
  expect((await cluster.plan({ units, prune })).changes).toContainEqual(
    expect.objectContaining({ unit: 'new.service', skipsRun: true, warnings: [] }),
  );
  expect(await cluster.apply({ units, prune })).toMatchObject({ state: 'done' });
  expect(await cluster.programs()).toMatchObject({ app: 'v2' });
  expect(runs).toEqual(['old']);
  await restart('new');
  expect(runs).toEqual(['old', 'new']);
});

test('a renamed job keeps the runs of its earlier versions', async () => {
  await deploy(job('old', 'sleep 1'));
  await deploy(job('old', 'sleep 2'));
  await deploy(job('new', 'sleep 2'));
  expect(await deploy(job('new', 'sleep 1'))).toBe('done');
  expect(runs).toEqual(['old', 'old']);
});

test.each([
  ['other content', job('old'), job('new', 'sleep 4')],
  ['%N', job('old', 'seed %N'), job('new', 'seed %N')],
  ['%p', job('old@1', 'seed %p'), job('new@1', 'seed %p')],
  ['another instance name', job('seed@a'), job('seed@b')],
])('with %s it is another job', async (_, before, after) => {
  await deploy(before);
  expect(await plannedSkips(after)).toEqual([]);
  expect(await deploy(after)).toBe('done');
  expect(runs).toHaveLength(2);
});

test.each([
  ['seed %i', ''],
  ['date +%%N', ''],
  ['seed', '[Unit]\nDescription=%n\n[Service]\nSyslogIdentifier=%N'],
])('the instances of a renamed template keep their runs: %j %j', async (program, more) => {
  const instances = (name: string, ...all: string[]) =>
    all.map((instance) => job(`${name}@${instance}`, program, more));
  await deploy(...instances('old', 'b'));
  expect(await deploy(...instances('new', 'a', 'b'))).toBe('done');
  expect(runs).toEqual(['old@b', 'new@a']);
});

test('each run goes to one job, and a job that stays gives none away', async () => {
  await deploy(job('a'));
  await deploy(job('a'), job('b'));
  expect(await plannedSkips(job('a'), job('c'), job('d'))).toEqual(['c.service']);
  expect(await deploy(job('a'), job('c'), job('d'))).toBe('done');
  expect(runs).toEqual(['a', 'b', 'd']);
});

test('a renamed job and its followers wait for a run that is under way, also under a new leader', async () => {
  const leader = cluster.machine(Number((await cluster.snapshot()).leader?.machine.slice(1)));
  cluster.via = leader.id === 'm1' ? 2 : 1;
  const slow = (name: string) => job(name, 'sleep 60', `MachineID=m${cluster.via}`);
  await begin(slow('old'));
  expect(await plannedSkips(slow('new'))).toEqual(['new.service']);
  await begin(slow('new'), appAfter('new'));
  expect(await cluster.progress()).toMatchObject({
    state: 'rolling',
    why: 'new.service: it still runs as old.service',
  });
  await leader.kill(4_000);
  cluster.store.expireLease(leader.id);
  await cluster.clock.advance(20_000);
  expect(await cluster.where('app.service')).toEqual([]);
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
  expect(runs).toEqual(['old']);
});

test('a job that is renamed while it waits for a secret runs once when that is set', async () => {
  const secret = '[Service]\nLoadCredential=key';
  await begin(job('old', 'sleep 3', secret));
  expect(await deploy(job('new', 'sleep 3', secret))).toBe('stuck');
  await cluster.setCredential('key', 'value');
  await cluster.clock.advance(20_000);
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
  expect(runs).toHaveLength(1);
});

test('a failed run stays failed under the new name', async () => {
  await deploy(job('old', 'false'));
  const units = [job('new', 'false'), appAfter('new')];
  expect((await cluster.plan({ units })).changes.flatMap(({ warnings }) => warnings)).toEqual([
    expect.stringMatching(/has failed before.*restart new.service/),
  ]);
  expect(await cluster.apply({ units, prune: true })).toMatchObject({
    state: 'stuck',
    why: expect.stringContaining('`musterctl restart new.service`'),
  });
  expect(await cluster.where('app.service')).toEqual([]);
  expect(runs).toEqual(['old']);
});

test('a success that a cut-off machine reports late counts for the new name', async () => {
  await begin(job('old', 'sleep 60'));
  const id = (await cluster.snapshot()).runs.get('old.service')?.runs[0]?.machine ?? '';
  cluster.via = (Number(id.slice(1)) % 3) + 1;
  cluster.store.outage(true, id);
  cluster.store.expireLease(id);
  await cluster.clock.advance(70_000);
  await begin(job('new', 'sleep 60'));
  expect(await cluster.rollout()).toMatchObject({ state: 'stuck' });
  cluster.store.outage(false, id);
  await cluster.clock.advance(20_000);
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
  expect(runs).toEqual(['old']);
});

test('a job that is renamed before it has a machine runs under one name', async () => {
  const place = 'MachineOf=db.service';
  await begin(job('old', 'sleep 3', place));
  await begin(job('new', 'sleep 3', place));
  await cluster.write('db.service', '[Service]\nExecStart=/bin/db\n');
  await cluster.clock.advance(10_000);
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
  expect(runs).toEqual(['new']);
});

test('neither the rollback of a rename nor a second rename repeats the job', async () => {
  await deploy(job('a'));
  await deploy(job('b'));
  expect(await cluster.apply({ undo: 0, prune: true })).toMatchObject({ state: 'done' });
  await cluster.begin({ units: [job('c')], prune: true });
  expect(await deploy(job('d'))).toBe('done');
  expect(runs).toEqual(['a']);
});

test('a renamed job runs again until the upgrade is finished', async () => {
  const stored = JSON.parse(cluster.store.value('/muster/cluster') ?? '') as object;
  cluster.store.put('/muster/cluster', JSON.stringify({ ...stored, format: 1 }));
  await deploy(job('old'));
  expect(await plannedSkips(job('new'))).toEqual([]);
  await deploy(job('new'));
  expect(runs).toEqual(['old', 'new']);
});
