import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { requestDrain } from '@muster/control/machines/write-maintenance';
import { storeFormat } from '@muster/core/model/releases';
import { readUnitDirectories } from '@muster/project-files/directory/read-directory';
import { selectDeployment } from '@muster/project-files/environments/select-environment';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { fileOf, ProjectCluster } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

let cluster: ProjectCluster;
let directory: string;
beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'muster-together-'));
  cluster = new ProjectCluster(3, { leasesExpire: true });
  await cluster.start();
});
afterEach(async () => {
  rmSync(directory, { recursive: true });
  await cluster.stop();
});

const job = '[Service]\nType=oneshot\nExecStart=/bin/true\n';
const timer = '[Timer]\nOnCalendar=daily\n';
const pair = { 'job.service': job, 'job.timer': timer };
const key = { 'muster.yaml': 'together: yes' };

/** Adds files to the directory, and reads it. */
async function read(files: Record<string, string> = {}, options = {}): Promise<{ units: Units }> {
  writeFiles(directory, files);
  const parsed = await readUnitDirectories([directory]);
  const { units } = selectDeployment(parsed, { project: 'shop', ...options }, [directory]);
  return {
    units: units.map(({ name, desiredState, text }) => ({
      name,
      desiredState,
      ...(text && { file: text }),
    })),
  };
}

async function apply(files: Record<string, string>): Promise<void> {
  expect(await cluster.apply(await read(files))).toMatchObject({ state: 'done' });
  expect(await cluster.plan(await read())).toMatchObject({ hasChanges: false });
}

/** Returns the machines of these units, or of all. */
async function machines(...names: string[]): Promise<string[]> {
  const all = [...(await cluster.snapshot()).assignments];
  const chosen = all.filter(([name]) => names.length === 0 || names.includes(name));
  return [...new Set(chosen.flatMap(([, copies]) => [...copies.keys()]))];
}

async function warnings(files: Record<string, string>): Promise<string> {
  const { changes } = await cluster.plan(await read(files));
  return changes.flatMap((change) => change.warnings).join('\n');
}

async function drain(machine = ''): Promise<void> {
  const { units } = cluster.machine(1).registry;
  await requestDrain(
    { units, clock: cluster.clock, origin: { by: 'ci' }, signal: new AbortController().signal },
    machine,
    {},
  );
  await cluster.clock.advance(120_000);
}

test.each([
  ['job.timer', timer],
  ['other.timer', `${timer}Unit=job.service\nUnit=ignored.service`],
  ['other.path', '[Path]\nPathChanged=/srv\nUnit=job.service'],
  ['other.socket', '[Socket]\nListenStream=/run/a\nService=job.service'],
])('%s goes to the machine of its service', async (name, text) => {
  expect(await warnings({ 'job.service': job, [name]: text })).toBe('');
  await apply({});
  expect(await machines()).toHaveLength(1);
});

test('each instance of a timer follows its own service', async () => {
  const settings = 'units: { job@: 2, job@.timer: 2 }';
  await apply({ 'job@.service': job, 'job@.timer': timer, 'muster.yaml': settings });
  expect(await machines('job@1.service', 'job@1.timer')).toHaveLength(1);
  expect(await machines('job@2.service', 'job@2.timer')).toHaveLength(1);
  expect(await machines()).toHaveLength(2);
});

test.each([
  [{ ...pair, 'job.service': `${job}[X-Fleet]\nConflicts=a.service` }, 'add MachineOf=job.service'],
  [{ ...pair, 'job.timer': `${timer}[X-Fleet]\nGlobal=yes` }, 'add Global=yes'],
  [
    { 'a.service': `[Unit]\nOnFailure=job.service\n${job}`, 'job.service': job },
    'add MachineOf=a.service to [X-Fleet] of job.service, or "together: yes"',
  ],
  [{ 'job.timer': timer }, 'add MachineOf=job.service'],
  [{ 'a@.service': job, 'a.socket': '[Socket]\nListenStream=7\nAccept=yes' }, 'needs a@.service'],
])('the plan warns of a pair that is not tied (%#)', async (files, warning) => {
  expect(await warnings(files)).toContain(warning);
});

describe('a pair that was stored without MachineOf=', () => {
  async function adopt(): Promise<number> {
    await cluster.byHand(...(await read(pair)).units);
    await cluster.clock.advance(10_000);
    const { jobs } = cluster;
    await cluster.apply({ ...(await read()), adopt: true });
    return cluster.jobs - jobs;
  }

  test('stays as it is on one machine, until the timer changes', async () => {
    await drain('m2');
    await drain('m3');
    expect(await adopt()).toBe(0);
    expect(await cluster.plan(await read())).toMatchObject({ hasChanges: false });
    const files = async () => [...(await cluster.snapshot()).files.values()].join();
    expect(await files()).not.toContain('MachineOf');
    await apply({ 'job.timer': `${timer}Persistent=yes` });
    expect(await files()).toContain('MachineOf=job.service');
  });

  test('is brought together if it is apart', async () => {
    await adopt();
    await cluster.clock.advance(30_000);
    expect(await machines()).toHaveLength(1);
  });
});

describe('together: yes', () => {
  const files = {
    ...pair,
    'db.service': fileOf('db'),
    'web@.service': `[Unit]\nRequires=db.service\nAfter=db.service\nOnFailure=job.service\n${fileOf('web')}`,
    'muster.yaml': 'together: yes\nunits: { web@: 2 }',
  };

  test('the units stay on one machine through a drain and a failover', async () => {
    expect(await warnings(files)).toBe('');
    await apply({});
    expect(await machines()).toEqual(['m1']);
    await drain('m1');
    expect(await machines()).toEqual(['m2']);
    await cluster.machine(2).kill();
    await cluster.clock.advance(300_000);
    expect(await cluster.machine(3).up()).toEqual(
      expect.arrayContaining(['db.service', 'job.timer', 'web@1.service', 'web@2.service']),
    );
  });

  test('a new unit changes no other, and a global one stays global', async () => {
    await apply(files);
    const more = { 'a.service': fileOf('a'), 'b.service': fileOf('b', 'Global=yes') };
    const { changes } = await cluster.plan(await read(more));
    expect(changes.map(({ placement }) => placement?.machines.length)).toEqual([1, 3]);
  });

  test('an environment follows its own target, which can choose the machine', async () => {
    const target = { 'shop-together.target': '[X-Fleet]\nMachineID=m3' };
    const request = await read({ ...files, ...target }, { env: 'qa' });
    expect(await cluster.apply(request, 'qa-shop')).toMatchObject({ state: 'done' });
    expect(await machines()).toEqual(['m3']);
  });

  test('it gathers a running project', async () => {
    await apply({ 'a.service': fileOf('a'), 'b.service': fileOf('b') });
    await apply(key);
    expect(await machines()).toHaveLength(1);
  });

  test('it takes no unit away from its data', async () => {
    await apply({ 'a.service': fileOf('a'), 'db.service': fileOf('db', 'Sticky=yes') });
    await expect(cluster.begin(await read(key))).rejects.toThrow('take db.service away');
    const home = await machines('db.service');
    rmSync(join(directory, 'a.service'));
    await apply({ 'b.service': fileOf('b') });
    expect(await machines('b.service', 'db.service')).toEqual(home);
    expect((await cluster.snapshot()).pins.has('shop-together.target')).toBe(true);
  });
});

describe('a folder for one machine', () => {
  const conflicting = (other: string, rest: string) => `[Unit]\nConflicts=${other}\n${rest}`;
  const coldBackup = {
    ...key,
    ...pair,
    'app.service': fileOf('app'),
    'job.service': conflicting('app.service', `After=app.service\n${job}`),
  };
  const limited = (fleet = '') =>
    `[Service]\nExecStart=/bin/a\nCPUQuota=75%\nMemoryMax=700M\n[X-Fleet]\n${fleet}`;
  const overbooked = {
    'a.service': limited(),
    'web@.service': limited(),
    'muster.yaml': 'together: yes\nunits: { web@: 2 }',
  };

  async function unplaced(): Promise<string[]> {
    const { units, assignments } = await cluster.snapshot();
    return [...units.keys()].filter((name) => !name.includes('@.') && !assignments.has(name));
  }

  function setFormat(format: number): void {
    const stored = JSON.parse(cluster.store.value('/muster/cluster') ?? '') as object;
    cluster.store.put('/muster/cluster', JSON.stringify({ ...stored, format }));
  }

  test.each([
    ['a job that conflicts with a service', coldBackup],
    ['the reverse', { ...key, ...pair, 'a.service': conflicting('job.service', fileOf('a')) }],
    ['limits that exceed the machine', overbooked],
  ])('%s: all units get one machine, also after a drain', async (_, files) => {
    await apply(files);
    const [first] = await machines();
    await drain(first);
    expect(await unplaced()).toEqual([]);
    expect(await machines()).toEqual([expect.not.stringMatching(first ?? '')]);
  });

  test.each([
    ['MachineOf=db.service', 1],
    ['MachineID=m2', 1],
    ['', 2],
  ])('units that conflict and have "%s" need %d machines', async (line, count) => {
    await apply({
      ...pair,
      'db.service': fileOf('db'),
      'app.service': fileOf('app', line),
      'job.service': conflicting('app.service', `${job}[X-Fleet]\n${line}`),
      'job.timer': `${timer}[X-Fleet]\nMachineOf=job.service`,
    });
    expect(await machines('app.service', 'job.service')).toHaveLength(count);
  });

  test('a service keeps running when the job that it conflicts with is dropped', async () => {
    await apply({ ...key, ...pair });
    await apply({ 'app.service': conflicting('job.service', fileOf('app')) });
    const { jobs } = cluster;
    for (const name of Object.keys(pair)) rmSync(join(directory, name));
    await apply({});
    expect([await unplaced(), cluster.jobs]).toEqual([[], jobs]);
  });

  test('a reservation in the file still counts, and so do the limits of other projects', async () => {
    const reserved = limited('CPUReservation=0.75');
    await cluster.apply(await read({ ...key, 'a.service': reserved, 'b.service': reserved }));
    expect(await unplaced()).toHaveLength(1);
    await apply({ 'a.service': limited(), 'b.service': limited(), 'muster.yaml': 'project: shop' });
    expect(await machines('a.service', 'b.service')).toHaveLength(2);
  });

  test('the upgrade places nothing, and the next change does so without a restart', async () => {
    setFormat(1);
    await cluster.apply(await read({ ...coldBackup, ...overbooked }));
    const before = await unplaced();
    expect(before).toEqual(expect.arrayContaining(['job.service', 'web@2.service']));
    const { jobs } = cluster;
    setFormat(storeFormat);
    await cluster.clock.advance(60_000);
    expect(await cluster.plan(await read())).toMatchObject({ hasChanges: false });
    expect([await unplaced(), cluster.jobs]).toEqual([before, jobs]);

    const { changes } = await cluster.plan(await read({ 'new.service': fileOf('new') }));
    const existing = changes.filter(({ unit }) => unit !== 'new.service');
    expect(existing.flatMap(({ options }) => options)).not.toContainEqual(
      expect.objectContaining({ needsRestart: true }),
    );
    await apply({});
    expect(await unplaced()).toEqual([]);
  });
});
