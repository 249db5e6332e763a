import { previewRestoreAcceptance } from '@muster/core/acceptance/preview';
import type { DesiredState } from '@muster/core/model/unit';
import { hashUnitFile, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { RestoredCluster } from './restored-cluster.ts';
import type { Backup } from './restored-cluster.ts';

jest.setTimeout(60_000);

const text = (version: number, fleet = '', service = ''): string =>
  serializeUnitFile(
    parseUnitFile(`[Service]\nExecStart=/bin/app ${version}\n${service}\n[X-Fleet]\n${fleet}\n`),
  );
const hashOf = (file: string): string => hashUnitFile(parseUnitFile(file));
const origin = { by: 'test' };

let cluster: RestoredCluster;
beforeEach(async () => {
  cluster = new RestoredCluster(3);
  await cluster.start();
});
afterEach(() => cluster.stop());

const pass = (ms = 20_000): Promise<void> => cluster.clock.advance(ms);

/** Restores and accepts, and returns the jobs since the restore. */
async function restore(backup: Backup): Promise<() => string[]> {
  await pass(12_000);
  await cluster.restore(backup);
  const jobs = cluster.watchJobs();
  await cluster.bringBack();
  await cluster.accept();
  return jobs;
}

/** Stores the next revision of a project, as `apply --prune` and `sync --prune` do. */
async function apply(
  files: Readonly<Record<string, string>>,
  desiredState: DesiredState = 'launched',
): Promise<void> {
  const { projects } = cluster.machine(1).registry.units;
  const snapshot = await cluster.snapshot();
  const empty = { name: 'shop', revision: 0, written: 0, unwritten: [], done: [], modRevision: 0 };
  const before = snapshot.projects.get('shop') ?? empty;
  const number = before.revision + 1;
  const wanted = { desiredState, since: number };
  const units = new Map(
    Object.entries(files).map(([name, file]) => [name, { ...wanted, hash: hashOf(file) }]),
  );
  const gone = [...snapshot.units.keys()].filter((name) => !units.has(name));
  const dropped = new Map(gone.map((name) => [name, 'last'] as const));
  await projects.storeFiles(new Map(Object.values(files).map((file) => [hashOf(file), file])));
  await projects.switchTo({
    project: { ...before, revision: number },
    revision: { project: 'shop', number, origin, units, dropped, adopted: new Map(), needRoom: [] },
    expired: [],
  });
}

const done = async (): Promise<unknown> => (await cluster.snapshot()).projects.get('shop')?.done;

describe('a migration that has run since the backup does not run again', () => {
  const job = (version: number): string => text(version, 'Once=yes\nMachineID=m2', 'Type=oneshot');

  test.each([
    ['the same file', ''],
    ['another description', '[Unit]\nDescription=new\n\n'],
  ])('when it is applied with %s', async (_, head) => {
    const app = (version: number): string => `[Unit]\nAfter=job.service\n\n${text(version)}`;
    await apply({ 'job.service': job(1), 'app.service': app(1) });
    await pass();
    const backup = cluster.store.backup();
    await apply({ 'job.service': job(2), 'app.service': app(2) });
    await pass();
    const jobs = await restore(backup);
    await apply({ 'job.service': head + job(2), 'app.service': app(2) });
    await pass(90_000);
    expect([jobs(), await cluster.kept(), await done()]).toEqual([[], [], [1, 2]]);
  });

  test('when its assignment arrives in the middle of a pass', async () => {
    const backup = cluster.store.backup();
    await cluster.write('job.service', job(1));
    const jobs = await restore(backup);
    // oxlint-disable-next-line jest/no-restricted-jest-methods -- this test needs another result of one method
    jest.spyOn(cluster.machine(2).systemd, 'fenced').mockImplementationOnce(async () => {
      await cluster.clock.sleep(3_000, new AbortController().signal);
      return new Map();
    });
    await cluster.write('other.service', text(1, 'MachineID=m2'), 'loaded');
    await cluster.write('job.service', job(1));
    await pass();
    expect([jobs(), await cluster.kept()]).toEqual([[], []]);
  });
});

test('a sticky unit that the backup lacks comes back to its data after a reboot', async () => {
  const backup = cluster.store.backup();
  await cluster.write('db.service', text(1, 'Sticky=yes\nMachineID=m3'));
  await cluster.write('db.service', text(1, 'Sticky=yes'));
  await restore(backup);
  await cluster.machine(3).kill(1_000);
  cluster.machine(3).reboot();
  cluster.machine(3).start();
  await pass(40_000);
  await cluster.write('db.service', text(1, 'Sticky=yes'));
  await pass();
  expect(await cluster.where('db.service')).toEqual([3]);
});

test('the preview marks a sticky unit that starts on a machine which no longer has it', async () => {
  await cluster.write('db.service', text(1, 'Sticky=yes\nMachineID=m2'));
  await cluster.write('lock.service', text(1, 'Sticky=yes\nMachineID=m2\nOnPartition=stop'));
  const backup = cluster.store.backup();
  await cluster.destroy('db.service');
  await cluster.restore(backup);
  await cluster.bringBack();
  expect(previewRestoreAcceptance(await cluster.snapshot()).copies).toEqual([
    { unit: 'db.service', machine: 'm2', outcome: 'starts', mayHaveOldData: true },
    { unit: 'lock.service', machine: 'm2', outcome: 'starts' },
  ]);
});

describe('the credential of a kept unit', () => {
  const user = text(1, 'MachineID=m2', 'LoadCredential=key');
  const value = (): unknown => cluster.machine(2).credentials.installed.get('key');
  beforeEach(async () => {
    await cluster.setCredential('key', 'old');
    const backup = cluster.store.backup();
    await cluster.setCredential('key', 'new');
    await cluster.write('a.service', user);
    await restore(backup);
  });

  test('stays when another unit starts with it', async () => {
    await cluster.write('b.service', user);
    expect([await cluster.where('b.service'), value()]).toEqual([[2], 'new']);
  });

  test('follows a value that is set after the restore, if another unit names it', async () => {
    await cluster.write('b.service', user);
    await cluster.setCredential('key', 'newest', false);
    expect(value()).toBe('newest');
  });
});

test('a drain of the backup moves nothing, and leaves its machine cordoned', async () => {
  await cluster.write('a.service', text(1, 'MachineID=m2'));
  await cluster.write('a.service', text(1));
  const backup = cluster.store.backup();
  await cluster.restore(backup);
  const task = { type: 'drain', origin, state: 'draining', since: 0, units: 1 };
  cluster.store.put('/muster/maintenance/m2', JSON.stringify({ task }));
  const jobs = cluster.watchJobs();
  await cluster.bringBack();
  await cluster.accept();
  expect(jobs()).toEqual([]);
  expect((await cluster.snapshot()).maintenance.get('m2')?.cordon).toMatchObject({ origin });
});

test('a rollout of the backup destroys a kept unit only when that is released', async () => {
  await apply({ 'a.service': text(1, 'MachineID=m2') });
  await pass();
  await apply({ 'b.service': text(1, 'MachineID=m3\nMinReadySec=10') });
  await pass(1_000);
  const backup = cluster.store.backup();
  await apply({ 'a.service': text(2, 'MachineID=m2') });
  await pass(90_000);
  await restore(backup);
  await pass(90_000);
  expect([await cluster.kept(), await done()]).toEqual([['a.service m2'], [1]]);
  await cluster.replace('a.service');
  await pass();
  expect([await cluster.where('a.service'), await done()]).toEqual([[], [1, 2]]);
});

describe('a rollout to kept instances that have no assignment', () => {
  const names = ['web@1.service', 'web@2.service', 'web@3.service'];
  const web = (version: number): Record<string, string> =>
    Object.fromEntries(names.map((name) => [name, text(version, 'MinReadySec=5')]));

  test.each([
    ['restarts one after the other', 2, [1, 3]],
    ['restarts none with the same file', 1, [0, 0]],
  ])('%s', async (_, version, expected) => {
    const backup = cluster.store.backup();
    await apply(web(1));
    const jobs = await restore(backup);
    await apply(web(version));
    await pass(3_000);
    const first = jobs().length;
    await pass(90_000);
    expect([[first, jobs().length], await cluster.kept(), await done()]).toEqual([
      expected,
      [],
      [1],
    ]);
  });
});

test.each([
  ['lacks', null],
  ['has unloaded', 'inactive'],
  ['has stopped', 'loaded'],
  ['has with another file', 'launched'],
] as const)(
  'a kept global unit that the backup %s restarts machine by machine',
  async (_, state) => {
    const log = (version: number): string => text(version, 'Global=true\nMinReadySec=5');
    if (state !== null) await apply({ 'log.service': log(0) }, state);
    await pass();
    const backup = cluster.store.backup();
    await apply({ 'log.service': log(1) });
    const jobs = await restore(backup);
    await apply({ 'log.service': log(2) });
    await pass(3_000);
    expect(jobs()).toHaveLength(1);
    await pass(12_000);
    expect(jobs()).toHaveLength(3);
    await pass(90_000);
    expect([jobs().length, await cluster.kept()]).toEqual([3, []]);
    expect(await done()).toEqual(state === null ? [1] : [1, 2]);
  },
);

test('a bad file reaches one copy of a kept global unit, and the next file all', async () => {
  const log = (version: number): string => text(version, 'Global=true\nMinReadySec=5');
  const backup = cluster.store.backup();
  await apply({ 'log.service': log(1) });
  await restore(backup);
  await apply({ 'log.service': log(2) });
  await pass(3_000);
  cluster.machine(1).systemd.crash('log.service');
  await pass();
  expect(await cluster.kept()).toEqual(['log.service m2', 'log.service m3']);
  await apply({ 'log.service': log(3) });
  await pass(120_000);
  expect([await cluster.kept(), await done()]).toEqual([[], [2]]);
});

test('a failed change of a kept unit does not go back to the file of the backup', async () => {
  const app = (version: number): string =>
    text(version, 'MachineID=m2\nRollback=yes\nMinReadySec=9');
  const { systemd } = cluster.machine(2);
  await apply({ 'a.service': app(1) });
  await pass();
  const backup = cluster.store.backup();
  await apply({ 'a.service': app(2) });
  await restore(backup);
  await apply({ 'a.service': app(3) });
  await pass(3_000);
  systemd.crash('a.service');
  await pass();
  expect((await cluster.snapshot()).changes.get('a.service')?.failures).toHaveLength(1);
  expect((await systemd.files()).get('a.service')).toBe(hashOf(app(3)));
});

test('a rollout of the backup that was undone since restarts nothing, and can be undone again', async () => {
  const web = (version: number): Record<string, string> =>
    Object.fromEntries([1, 2, 3].map((i) => [`web@${i}.service`, text(version, 'MinReadySec=5')]));
  await apply(web(1));
  await pass();
  await apply(web(2));
  await pass(2_000);
  const backup = cluster.store.backup();
  await apply(web(1));
  const jobs = await restore(backup);
  await pass(90_000);
  expect(jobs()).toEqual([]);
  await apply(web(1));
  await pass(90_000);
  expect([jobs(), await cluster.kept(), await done()]).toEqual([[], [], [1, 3]]);
});

test('a rollout of the backup announces its new units, and starts none that was stopped in the hold', async () => {
  const file = (version: number): string => text(version, 'MachineID=m2');
  await apply({ 'a.service': file(1) });
  await pass();
  const backups: Backup[] = [];
  cluster.onCommit = () => void backups.push(cluster.store.backup());
  await apply({ 'a.service': file(2), 'b.service': file(2) });
  await pass();
  await apply({ 'a.service': file(3) });
  await pass();
  const backup = backups.find(({ keys }) => keys.some(({ value }) => value.includes('b.service')));
  await cluster.restore(backup ?? cluster.store.backup());
  const jobs = cluster.watchJobs();
  await cluster.bringBack();
  const key = '/muster/unit/a.service';
  const stop = { desiredState: 'loaded', restarts: 1, origin: { by: 'operator' } };
  cluster.store.put(
    key,
    JSON.stringify({ ...JSON.parse(cluster.store.value(key) ?? ''), ...stop }),
  );
  await pass(1_000);
  const preview = await cluster.preview();
  await cluster.accept();
  expect([preview, jobs().sort(), await done()]).toEqual([
    ['a.service m2 stops', 'b.service null starts'],
    ['start b.service m2', 'stop a.service m2'],
    // As always, the rollout is complete only when the new file of the stopped unit has run.
    [1],
  ]);
});

test('the saved files of kept units outlast a read error', async () => {
  const { keptFiles } = cluster.machine(2);
  keptFiles.files = new Map([['older.service', { hash: hashOf(text(0)), text: text(0) }]]);
  const backup = cluster.store.backup();
  await cluster.write('a.service', text(1, 'MachineID=m2'));
  // oxlint-disable-next-line jest/no-restricted-jest-methods -- this test needs another result of one method
  jest.spyOn(keptFiles, 'load').mockRejectedValueOnce(new Error('EIO'));
  await restore(backup);
  expect([...keptFiles.files.keys()]).toEqual(['older.service', 'a.service']);
});

test('a host that the backup lacks has its path and its copy before the hold ends', async () => {
  const backup = cluster.store.backup();
  await apply({ 'web.service': text(1, 'Ports=8080\nRoute=shop.test/api\nCheck=none') });
  const jobs = await restore(backup);
  const { routes, addresses, restore: record } = await cluster.snapshot();
  const host = routes.get('shop.test');
  const [address] = addresses.get('web.service')?.values() ?? [];
  expect(host?.paths).toEqual([{ path: '/api', isPlain: false }]);
  expect(address).toMatchObject({ isUp: true, routes: [{ host: 'shop.test', port: 8080 }] });
  expect(record?.hold).toBe('over');
  for (const each of [host, address])
    expect(each?.modRevision).toBeLessThan(record?.modRevision ?? 0);
  expect(jobs()).toEqual([]);
});

test('a kept unit with Ports=auto that the backup lacks keeps its route and its port', async () => {
  const backup = cluster.store.backup();
  const files = { 'web.service': text(1, 'Ports=auto\nRoute=shop.test\nCheck=none') };
  const reach = async (): Promise<unknown> => {
    const { addresses, routes: hosts } = await cluster.snapshot();
    const copies = [...(addresses.get('web.service')?.values() ?? [])];
    const paths = hosts.get('shop.test')?.paths;
    return copies.map(({ ip, isUp, ports, routes }) => ({ ip, isUp, ports, routes, paths }));
  };
  await apply(files);
  await pass();
  const before = await reach();
  expect(before).toMatchObject([{ isUp: true, routes: [{ host: 'shop.test' }] }]);
  const jobs = await restore(backup);
  expect([await reach(), (await cluster.kept()).length]).toEqual([before, 1]);
  await apply(files);
  await pass();
  expect([await reach(), await cluster.kept(), jobs()]).toEqual([before, [], []]);
});

test.each([
  ['new machines drops', 1, []],
  ['a surviving machine keeps', 2, ['m3']],
])('a restore on %s the address of a lost machine', async (_, count, expected) => {
  await cluster.write('client.service', text(1, 'MachineID=m2'));
  await apply({ 'db.service': text(1, 'MachineID=m3\nPorts=5432\nRoute=db.test\nCheck=none') });
  await pass();
  await cluster.restore(cluster.store.backup());
  await cluster.bringBack(cluster.machines.slice(0, count));
  await cluster.accept();
  const { addresses, routes, restore: record } = await cluster.snapshot();
  expect(record?.hold).toBe('over');
  expect([...(addresses.get('db.service')?.keys() ?? [])]).toEqual(expected);
  expect(routes.has('db.test')).toBe(true);

  await cluster.bringBack(cluster.machines.slice(count));
  await pass();
  expect((await cluster.snapshot()).addresses.get('db.service')?.get('m3')?.isUp).toBe(true);
});
