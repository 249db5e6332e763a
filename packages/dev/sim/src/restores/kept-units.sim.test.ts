import { previewRestoreAcceptance } from '@muster/core/acceptance/preview';
import { bumpRestartCounter } from '@muster/core/model/restart-counters';
import { hashUnitFile, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { RestoredCluster } from './restored-cluster.ts';
import type { Backup } from './restored-cluster.ts';

jest.setTimeout(60_000);

const text = (version: number, fleet = '', service = ''): string =>
  serializeUnitFile(
    parseUnitFile(`[Service]\nExecStart=/bin/app ${version}\n${service}\n[X-Fleet]\n${fleet}\n`),
  );
const on = (machine: number, version = 1): string => text(version, `MachineID=m${machine}`);

let cluster: RestoredCluster;
beforeEach(async () => {
  cluster = new RestoredCluster(3);
  await cluster.start();
});
afterEach(() => cluster.stop());

const pass = (ms = 20_000): Promise<void> => cluster.clock.advance(ms);
const textOn = (machine: number, unit: string): string | undefined =>
  cluster.machine(machine).systemd.texts.get(unit);

/** Restores, and returns the jobs since then. */
async function restore(backup: Backup, back = [1, 2, 3]): Promise<() => string[]> {
  await pass(12_000);
  await cluster.restore(backup);
  const jobs = cluster.watchJobs();
  await cluster.bringBack(back.map((number) => cluster.machine(number)));
  return jobs;
}

/** Lets the leader place units on only one machine. */
async function allowOnly(number: number | null): Promise<void> {
  const { maintenance } = await cluster.snapshot();
  for (const { id } of cluster.machines) {
    const cordon = { origin: { by: 'test' } };
    const record = number === null || id === `m${number}` ? null : { cordon };
    const expect = maintenance.get(id)?.modRevision ?? 0;
    await cluster.machine(1).registry.units.writeMaintenance(id, record, expect);
  }
  await pass(500);
}

async function launchOn(number: number, unit: string, content: string): Promise<void> {
  await allowOnly(number);
  await cluster.write(unit, content);
  await allowOnly(null);
}

async function writeRolling(names: readonly string[], content: string): Promise<void> {
  const { units } = cluster.machine(1).registry;
  const stored = await units.units(names);
  const set = { hash: hashUnitFile(parseUnitFile(content)), file: content, restarts: 0 };
  const rest = { desiredState: 'launched', rolling: { id: 'r' }, origin: { by: 'test' } } as const;
  const expectOf = (name: string): number => stored.get(name)?.unit.modRevision ?? 0;
  await units.write(
    names.map((name) => ({ name, expect: expectOf(name), set: { ...set, ...rest } })),
  );
}

describe('units that have changed since the backup', () => {
  let backup: Backup;
  let jobs: () => string[];
  const kept = ['changed.service m2', 'launched.service m2', 'new.service m2'];
  beforeEach(async () => {
    for (const unit of ['same', 'changed', 'old']) await cluster.write(`${unit}.service`, on(2));
    await cluster.write('launched.service', on(2), 'loaded');
    backup = cluster.store.backup();
    await cluster.write('changed.service', on(2, 2));
    await cluster.write('launched.service', on(2));
    await cluster.write('new.service', on(2, 3));
    await cluster.destroy('old.service');
    await cluster.changeCounters('same.service', bumpRestartCounter);
    jobs = await restore(backup);
  });

  test('nothing happens in the hold, and its end does what the preview has said', async () => {
    const { revision } = cluster.store;
    await pass(60_000);
    expect(jobs()).toEqual([]);
    expect(cluster.store.revision).toBe(revision);
    expect(await cluster.preview()).toEqual([
      'changed.service m2 kept-other-text',
      'launched.service m2 kept-stopped',
      'new.service m2 kept-unknown',
      'old.service m2 starts',
    ]);
    await cluster.accept();
    expect(jobs()).toEqual(['start old.service m2']);
    expect(await cluster.kept()).toEqual(kept);
    expect(textOn(2, 'changed.service')).toBe(on(2, 2));
    expect(cluster.machine(2).keptFiles.files.get('new.service')?.text).toBe(on(2, 3));
    const { writes } = cluster.store;
    await pass(40_000);
    expect(cluster.store.writes).toBe(writes);
  });

  test('they stay kept after a restart of musterd and after a second restore', async () => {
    await cluster.accept();
    await cluster.machine(2).kill(2_000);
    cluster.machine(2).start();
    await pass();
    expect(await cluster.kept()).toEqual(kept);
    await restore(backup);
    await cluster.accept();
    expect(await cluster.kept()).toEqual(kept);
    expect(jobs()).toEqual(['start old.service m2']);
    expect(cluster.machine(2).keptFiles.files.get('changed.service')?.text).toBe(on(2, 2));
  });

  test('with --replace the backup wins, but not before the hold is over', async () => {
    await cluster.replace('changed.service', 'launched.service', 'new.service');
    await pass();
    expect(jobs()).toEqual([]);
    await cluster.accept();
    expect(jobs().sort()).toEqual([
      'restart changed.service m2',
      'start old.service m2',
      'stop launched.service m2',
      'stop new.service m2',
    ]);
    const snapshot = await cluster.snapshot();
    expect([await cluster.kept(), snapshot.releases.size]).toEqual([[], 0]);
  });

  test('--replace also works after the hold', async () => {
    await cluster.accept();
    await cluster.replace('changed.service');
    await pass();
    expect(jobs()).toEqual(['start old.service m2', 'restart changed.service m2']);
  });

  test('with the same text they keep their processes', async () => {
    await cluster.accept();
    await cluster.write('changed.service', on(2, 2));
    await cluster.write('launched.service', on(2));
    await cluster.write('new.service', on(2, 3));
    await pass();
    expect([jobs(), await cluster.kept()]).toEqual([['start old.service m2'], []]);
  });

  test('a change releases them, and causes one job', async () => {
    await cluster.accept();
    jobs = cluster.watchJobs();
    await cluster.destroy('changed.service');
    await cluster.write('new.service', on(2, 4));
    await pass();
    expect(jobs()).toEqual(['stop changed.service m2', 'restart new.service m2']);
    expect(textOn(2, 'new.service')).toBe(on(2, 4));
  });

  test('a restart is carried out although the counter has gone back', async () => {
    await cluster.accept();
    await cluster.changeCounters('same.service', bumpRestartCounter);
    expect(jobs()).toEqual(['start old.service m2', 'restart same.service m2']);
  });

  test('a boot without etcd in the hold starts what ran before the restore', async () => {
    await pass();
    await cluster.machine(2).kill();
    cluster.machine(2).reboot();
    cluster.store.outage(true, 'm2');
    cluster.machine(2).start();
    await pass(200_000);
    const before = ['changed.service', 'launched.service', 'new.service', 'same.service'];
    expect(await cluster.machine(2).up()).toEqual(before);
    cluster.store.outage(false, 'm2');
    await pass();
    await cluster.accept();
    expect(await cluster.kept()).toEqual(kept);
  });
});

test('a unit that was started without etcd after the restore is not kept', async () => {
  const backup = cluster.store.backup();
  await restore(backup);
  await cluster.accept();
  await cluster.write('a.service', on(2));
  await pass();
  await cluster.machine(2).kill();
  cluster.machine(2).reboot();
  cluster.store.outage(true, 'm2');
  cluster.machine(2).start();
  await pass(200_000);
  await cluster.destroy('a.service');
  expect(await cluster.where('a.service')).toEqual([2]);
  cluster.store.outage(false, 'm2');
  await pass();
  expect(await cluster.where('a.service')).toEqual([]);
});

test.each([
  ['the same text', 1, 'follows', []],
  ['another text', 2, 'kept-other-text', ['db.service m3']],
])('a sticky unit that has moved with %s stays there', async (_, version, outcome, kept) => {
  await launchOn(2, 'db.service', text(1, 'Sticky=yes\nPorts=5432'));
  const backup = cluster.store.backup();
  await cluster.destroy('db.service');
  const expected = (await cluster.snapshot()).pins.get('db.service')?.modRevision ?? 0;
  await cluster
    .machine(1)
    .registry.units.writePins([{ unit: 'db.service', pin: null, expect: expected }]);
  await launchOn(3, 'db.service', text(version, 'Sticky=yes\nPorts=5432'));
  const jobs = await restore(backup);
  expect(await cluster.preview()).toEqual([`db.service m3 ${outcome}`]);
  await cluster.accept();
  const { pins, addresses } = await cluster.snapshot();
  expect([jobs(), await cluster.kept()]).toEqual([[], kept]);
  expect(pins.get('db.service')?.machine).toBe('m3');
  expect([...(addresses.get('db.service')?.values() ?? [])]).toMatchObject([
    { machine: 'm3', isUp: true },
  ]);
  await cluster.destroy('db.service');
  await pass();
  expect(jobs()).toEqual(['stop db.service m3']);
});

test('a machine gets no unit by its word that the constraints do not allow there', async () => {
  await cluster.write('a.service', on(2));
  const backup = cluster.store.backup();
  await cluster.write('a.service', on(3));
  const jobs = await restore(backup);
  await cluster.accept();
  expect((await cluster.snapshot()).assignments.has('a.service')).toBe(false);
  await cluster.replace('a.service');
  await pass();
  expect(jobs()).toEqual(['start a.service m2', 'stop a.service m3']);
});

test('a unit that the backup does not know keeps its name, its port and its credential', async () => {
  await cluster.setCredential('key', 'old');
  const backup = cluster.store.backup();
  await cluster.setCredential('key', 'new');
  await cluster.setCredential('token', 'secret');
  const credentials = 'LoadCredential=key\nLoadCredential=token';
  await cluster.write('api.service', text(1, 'MachineID=m2\nPorts=80', credentials));
  await restore(backup);
  await cluster.accept();
  await cluster.write('other.service', text(1, 'MachineID=m2\nPorts=80'));
  await pass();
  expect(await cluster.machine(2).up()).toEqual(['api.service']);
  expect(Object.fromEntries(cluster.machine(2).credentials.installed)).toEqual({
    key: 'new',
    token: 'secret',
  });
  expect((await cluster.snapshot()).addresses.get('api.service')?.get('m2')).toMatchObject({
    isUp: true,
    ports: [{ port: 80 }],
  });
});

test('the only copy of a credential outlasts its unit, unlike one that is removed', async () => {
  await cluster.setCredential('key', 'old');
  const backup = cluster.store.backup();
  await cluster.setCredential('token', 'secret');
  await cluster.write(
    'db.service',
    text(1, 'MachineID=m2', 'LoadCredential=key\nLoadCredential=token'),
  );
  await restore(backup);
  await cluster.accept();
  await pass();
  await cluster.store
    .connect('the test')
    .txn({ success: [{ type: 'delete', key: '/muster/credential/key' }] });
  await cluster.replace('db.service');
  await pass();
  const { installed } = cluster.machine(2).credentials;
  expect(Object.fromEntries(installed)).toEqual({ token: 'secret' });
  await cluster.setCredential('token', 'secret');
  await pass();
  expect(installed.size).toBe(0);
});

test('machines keep the newer value of a credential, until it is set again', async () => {
  await cluster.setCredential('key', 'old');
  await cluster.write('a.service', text(1, 'MachineID=m2', 'LoadCredential=key'));
  await cluster.write('b.service', text(1, 'MachineID=m3', 'LoadCredential=key'));
  const backup = cluster.store.backup();
  await cluster.setCredential('key', 'new');
  await cluster.write('a.service', text(2, 'MachineID=m2', 'LoadCredential=key'));
  const jobs = await restore(backup);
  const values = (): unknown[] =>
    [2, 3].map((number) => cluster.machine(number).credentials.installed.get('key'));
  await pass();
  expect(values()).toEqual(['new', 'new']);
  await cluster.accept();
  expect([values(), jobs()]).toEqual([['new', 'new'], []]);
  await cluster.setCredential('key', 'newest', false);
  expect(values()[1]).toBe('newest');
});

test('a machine that returns late keeps what the backup lacks, and ends what has failed over', async () => {
  await launchOn(3, 'web.service', text(1));
  const backup = cluster.store.backup();
  await cluster.write('new.service', on(3));
  const jobs = await restore(backup, [1, 2]);
  expect(await cluster.preview()).toEqual(['web.service m3 starts-elsewhere']);
  await cluster.accept(60_000);
  await cluster.bringBack([cluster.machine(3)]);
  await pass();
  expect(jobs()).toEqual(['start web.service m1', 'stop web.service m3']);
  expect(await cluster.kept()).toEqual(['new.service m3']);
});

test('the brake does not hold back the units of machines that are not back', async () => {
  await cluster.stop();
  cluster = new RestoredCluster(5);
  await cluster.start();
  for (const unit of 'abcde') await cluster.write(`${unit}.service`, text(1));
  await restore(cluster.store.backup(), [1]);
  expect(previewRestoreAcceptance(await cluster.snapshot()).missing).toEqual([
    'm2',
    'm3',
    'm4',
    'm5',
  ]);
  await cluster.accept();
  expect(await cluster.machine(1).up()).toHaveLength(5);
});

test('MUSTER_EPOCH rises with each restore of one backup', async () => {
  await cluster.write('db.service', text(1, 'MachineID=m2\nOnPartition=stop'));
  await cluster.write('job.service', text(1, 'MachineID=m2\nOnPartition=stop'), 'loaded');
  const backup = cluster.store.backup();
  await cluster.changeCounters('db.service', bumpRestartCounter);
  const { systemd } = cluster.machine(2);
  for (let round = 0; round < 2; round += 1) {
    const before = systemd.epochOf('db.service') ?? Infinity;
    await restore(backup);
    expect(await cluster.preview()).toEqual(['db.service m2 starts']);
    await cluster.accept();
    expect(await cluster.where('db.service')).toEqual([2]);
    expect(systemd.epochOf('db.service')).toBeGreaterThan(before);
    expect(systemd.epochOf('job.service')).toBe(cluster.firstRevision);
  }
});

describe('a job with Once=yes that has run since the backup', () => {
  const job = text(1, 'Once=yes', 'Type=oneshot');

  test('does not run again when it is launched again', async () => {
    const backup = cluster.store.backup();
    await cluster.write('job.service', job);
    const jobs = await restore(backup);
    await cluster.accept();
    await cluster.write('job.service', job);
    await pass();
    expect([jobs(), await cluster.kept()]).toEqual([[], []]);
    const runs = (await cluster.snapshot()).runs.get('job.service')?.runs;
    expect(runs).toMatchObject([{ outcome: 'succeeded' }]);
  });

  test('is shown if nobody can tell', async () => {
    await allowOnly(0);
    await cluster.write('job.service', job);
    await restore(cluster.store.backup());
    expect(previewRestoreAcceptance(await cluster.snapshot()).copies).toEqual([
      { unit: 'job.service', machine: null, outcome: 'starts', mayRunAgain: true },
    ]);
  });
});

describe('rolling updates', () => {
  const names = ['web@1.service', 'web@2.service', 'web@3.service'];
  const web = (version: number): string => text(version, 'MinReadySec=5');
  beforeEach(async () => {
    for (const name of names) await cluster.write(name, web(1));
    await pass();
  });

  test('one that has ended since the backup restarts nothing', async () => {
    await writeRolling(names, web(2));
    await pass(1_000);
    const backup = cluster.store.backup();
    await pass(60_000);
    const jobs = await restore(backup);
    await cluster.accept(90_000);
    expect([jobs(), await cluster.kept()]).toEqual([[], []]);
  });

  test('kept units get their turns one after the other', async () => {
    const backup = cluster.store.backup();
    for (const name of names) await cluster.write(name, web(2));
    const jobs = await restore(backup);
    await cluster.accept();
    await writeRolling(names, web(3));
    await pass(3_000);
    expect(jobs()).toHaveLength(1);
    await pass(60_000);
    expect([jobs().length, await cluster.kept()]).toEqual([3, []]);
  });
});

test('a global unit is kept on each machine by itself', async () => {
  await cluster.write('log.service', text(1, 'Global=true'));
  const backup = cluster.store.backup();
  await cluster.write('log.service', text(2, 'Global=true'));
  const jobs = await restore(backup);
  await cluster.accept();
  await cluster.machine(3).kill(1_000);
  cluster.machine(3).reboot();
  cluster.machine(3).start();
  await pass(40_000);
  expect(await cluster.kept()).toEqual(['log.service m1', 'log.service m2']);
  expect(jobs().filter((each) => !each.endsWith('m3'))).toEqual([]);
  expect(textOn(3, 'log.service')).toBe(text(1, 'Global=true'));
});

test('units are kept on a store that an operator has restored, whose revision has gone back', async () => {
  await cluster.write('same.service', on(2));
  const backup = cluster.store.backup();
  await cluster.changeCounters('same.service', bumpRestartCounter);
  for (const unit of ['a', 'b']) await cluster.write(`${unit}.service`, on(2));
  await cluster.restore(backup, false);
  const jobs = cluster.watchJobs();
  await cluster.bringBack();
  await pass();
  expect([jobs(), await cluster.kept()]).toEqual([[], ['a.service m2', 'b.service m2']]);
  await cluster.replace('a.service');
  await pass();
  expect(jobs()).toEqual(['stop a.service m2']);
});
