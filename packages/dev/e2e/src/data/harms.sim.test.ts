import { planDataRestore } from '@muster/control/data/plan-data-restore';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { ProjectCluster, service, template } from '../projects/project-cluster.ts';
import type { Units } from '../projects/project-cluster.ts';

jest.setTimeout(120_000);

let cluster: ProjectCluster;
const lines = (inService: string, fleet = ''): string => `${fleet}\n[Service]\n${inService}`;
const unit = (name: string, inService: string, fleet = '') =>
  service(name, 'v1', lines(inService, fleet));
const db = (directory: string, fleet = '') => unit('db', `StateDirectory=${directory}`, fleet);
const refusalsOf = async (...units: Units) =>
  (await cluster.plan({ units, prune: true, most: 9 })).refusals;

beforeEach(async () => {
  cluster = new ProjectCluster(2);
  await cluster.start();
});
afterEach(() => cluster.stop());

describe('a changed directory', () => {
  const left = /^db.service: .* in \/var\/lib\/db on \S+: .* add LeaveData=\/var\/lib\/db to/;

  test('is refused under apply and start, until the file consents', async () => {
    await cluster.apply({ units: [db('db')] });
    await expect(cluster.begin({ units: [db('new')] })).rejects.toThrow(left);
    await expect(cluster.byHand({ ...db('new'), replace: true })).rejects.toThrow(left);
    expect(await refusalsOf(service('db'))).toEqual([expect.stringMatching(left)]);
    expect(await refusalsOf(db('db new'))).toEqual([]);
    expect(await refusalsOf(db('new', 'Global=yes'))).toEqual([expect.stringMatching(left)]);
    expect(await refusalsOf(db('new', 'Sticky=no'))).toEqual([]);
    await cluster.apply({ units: [db('new', 'LeaveData=/var/lib/db/')] });
    expect((await cluster.snapshot()).pins.has('db.service')).toBe(true);
  });

  test('is refused after the unit was destroyed', async () => {
    await cluster.apply({ units: [db('db')] });
    await cluster.apply({ units: [service('other')], prune: true });
    expect(await refusalsOf(db('new'))).toEqual([expect.stringMatching(left)]);
  });

  test('is refused while the renamed unit waits for its machine', async () => {
    await cluster.apply({ units: [db('db')] });
    const [home = 0] = await cluster.where('db.service');
    cluster.via = 3 - home;
    await cluster.machine(home).kill();
    cluster.store.expireLease(`m${home}`);
    await cluster.clock.advance(30_000);
    await cluster.begin({ units: [unit('store', 'StateDirectory=db')], prune: true });
    await cluster.clock.advance(5_000);
    expect((await cluster.snapshot()).pins.get('store.service')?.inheritedFrom).toBeDefined();
    expect(await refusalsOf(unit('store', 'StateDirectory=new'))).toEqual([
      expect.stringMatching(/^store.service: .* its data in \/var\/lib\/db on/),
    ]);
  });

  test('only warns in a rollback, and passes in a reverted commit', async () => {
    await cluster.apply({ units: [service('db')] });
    await cluster.apply({ units: [db('db')] });
    const { refusals, changes } = await cluster.plan({ undo: 0 });
    expect([refusals, changes[0]?.warnings]).toEqual([
      [],
      [expect.stringContaining('/var/lib/db')],
    ]);
    expect(await refusalsOf(service('db'))).toEqual([]);
    await cluster.apply({ undo: 0 });
    expect((await cluster.snapshot()).pins.has('db.service')).toBe(true);
  });

  test('passes if the unit only stops sharing it, or drops its sandbox', async () => {
    const job = (inService: string) => unit('job', inService, 'MachineOf=db.service');
    await cluster.apply({ units: [db('db'), job('StateDirectory=db\nReadWritePaths=/srv')] });
    expect(await refusalsOf(db('db'), job(''))).toEqual([]);
  });
});

test.each([
  ['%p', '', [expect.stringMatching(/empty \/var\/lib\/store, while the data of db.service/)]],
  ['db', '', []],
  ['%p', 'Sticky=no', []],
  ['%p', 'LeaveData=/var/lib/db', []],
])('a rename with StateDirectory=%s and "%s"', async (directory, fleet, refusals) => {
  await cluster.apply({ units: [db('%p')] });
  expect(await refusalsOf(unit('store', `StateDirectory=${directory}`, fleet))).toEqual(refusals);
});

test('a rename with %p is refused although the new name has had data of its own', async () => {
  const store = (program: string) => service('store', program, lines('StateDirectory=%p'));
  await cluster.apply({ units: [store('v1')] });
  await cluster.apply({ units: [service('other')], prune: true });
  await cluster.apply({ units: [db('%p')], prune: true });
  expect(await refusalsOf(store('v2'))).toEqual([
    expect.stringMatching(/its earlier \/var\/lib\/store, while the data of db.service/),
  ]);
  // This is how a sync rolls back.
  expect(await refusalsOf(store('v1'))).toEqual([]);
});

test('an empty start is refused if it would take a tied unit away from data of its own', async () => {
  const index = (fleet: string) => unit('index', 'StateDirectory=index', fleet);
  await cluster.apply({ units: [db('db'), index('Conflicts=db.service')] });
  await cluster.byHand({ ...index('MachineOf=db.service'), replace: true });
  const snapshot = await cluster.snapshot();
  expect(() => planDataRestore(snapshot, createExplainer(), 'index.service', undefined)).toThrow(
    /db.service is tied to it, and would leave its data on m\d/,
  );
});

describe('a new path of the host', () => {
  const bound = (fleet = '') => unit('app', 'BindPaths=/srv/a:/a', fleet);

  test('needs Sticky= in a project, unless the unit stays on one machine anyway', async () => {
    expect(await refusalsOf(bound())).toEqual([
      expect.stringMatching(/BindPaths=\/srv\/a.*Sticky=yes.*Sticky=no/),
    ]);
    for (const fleet of ['Sticky=yes', 'Sticky=no', 'MachineID=m1', 'Global=yes'])
      expect([fleet, await refusalsOf(bound(fleet))]).toEqual([fleet, []]);
    expect(await refusalsOf(bound('MachineOf=db.service'), db('db'))).toEqual([]);
  });

  test('pins a unit that is started by hand', async () => {
    await cluster.byHand(bound());
    expect((await cluster.snapshot()).pins.has('app.service')).toBe(true);
  });

  test('blocks no later change once it is deployed', async () => {
    await cluster.apply({ units: [bound()], force: true });
    expect(await refusalsOf(unit('app', 'BindPaths=/srv/a:/a\nNice=1'))).toEqual([]);
  });
});

test('instances that would split their data are refused, unless they do so already', async () => {
  const web = (count: number, program = 'v1') =>
    template('web', count, program, lines('StateDirectory=web', 'Ports=auto\nRoute=a.example'));
  await cluster.apply({ units: web(1) });
  expect((await refusalsOf(...web(2)))[0]).toContain('each instance has its own /var/lib/web');
  await expect(cluster.byHand({ name: 'web@2.service', desiredState: 'launched' })).rejects.toThrow(
    'each instance has its own',
  );
  await cluster.apply({ units: web(2), force: true });
  expect(await refusalsOf(...web(2, 'v2'))).toEqual([]);
});

test('backups end only with Backup=no, also in a rename', async () => {
  await cluster.apply({ units: [db('db', 'Backup=daily')] });
  const ends = [expect.stringMatching(/its backups would end.* add Backup=no/)];
  expect(await refusalsOf(db('db'))).toEqual(ends);
  expect(await refusalsOf(unit('store', 'StateDirectory=db'))).toEqual(ends);
  expect(await refusalsOf(db('db', 'Backup=no'))).toEqual([]);
});

test('data that a backup leaves out have to be named, unless they are deployed already', async () => {
  const files = (fleet = '', more = '') =>
    unit('db', `StateDirectory=db\nBindPaths=/srv/files\n${more}`, `Backup=daily\n${fleet}`);
  expect(await refusalsOf(files())).toEqual([expect.stringContaining('BackupExclude=/srv/files')]);
  expect(await refusalsOf(files('BackupExclude=/srv/files'))).toEqual([]);
  await expect(refusalsOf(files('BackupExclude=/var/lib/db/a'))).rejects.toThrow('relative to');
  await cluster.apply({ units: [files()], force: true });
  expect(await refusalsOf(files('', 'Nice=1'))).toEqual([]);
});
