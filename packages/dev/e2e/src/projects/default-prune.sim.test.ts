import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import { ProjectCluster, service, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

const defaults = { overlays: [] };
const stay = ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => service(name));

let cluster: ProjectCluster;

beforeEach(async () => {
  cluster = new ProjectCluster(2);
  await cluster.start();
  await cluster.clock.advance(15_000);
});

afterEach(() => cluster.stop());

/** Returns the names of the units that a request would destroy, and of those that it leaves. */
async function fates(request: ProjectApplyRequest) {
  const { changes, refusals } = await cluster.plan(request);
  const named = (wanted: string): string[] =>
    changes
      .filter(({ action }) => action === wanted)
      .map(({ unit }) => unit.split('.service')[0] ?? '');
  return { destroyed: named('destroy'), left: named('leave'), refusals };
}

function withLines(name: string, lines: string): Units[number] {
  const unit = service(name);
  return { ...unit, file: `${unit.file}${lines}\n` };
}

test('a lower count ends instances, unless prune is false or the request lacks the defaults', async () => {
  await cluster.apply({ units: template('web', 5), defaults });
  const units = template('web', 2);
  for (const request of [{ units, prune: false, defaults }, { units }])
    expect(await fates(request)).toMatchObject({ destroyed: [] });
  expect(await cluster.apply({ units, defaults })).toMatchObject({ state: 'done' });
  expect(await cluster.programs()).toEqual({ 'web@1': 'v1', 'web@2': 'v1' });
});

test('the limit of half the project holds', async () => {
  await cluster.apply({ units: stay, defaults });
  const units = stay.slice(0, 1);
  expect((await fates({ units, defaults })).refusals).toEqual([expect.stringMatching(/--most 5/)]);
  expect((await fates({ units, most: 5, defaults })).refusals).toEqual([]);
});

test('a unit with data stays with its backups and with all that it needs', async () => {
  const db = withLines(
    'db',
    'Backup=daily\n[Unit]\nAfter=vpn.service\n[Service]\nStateDirectory=db\nEnvironment=URL=redis://cache.muster:1',
  );
  const others = [
    service('vpn'),
    service('cache'),
    service('dump', 'v1', 'MachineOf=db.service'),
    withLines('client', '[Unit]\nAfter=db.service'),
    withLines('scratch', 'Sticky=no\n[Service]\nStateDirectory=scratch'),
  ];
  await cluster.apply({ units: [...stay, db, ...others], defaults });
  expect(await fates({ units: stay, defaults })).toEqual({
    destroyed: ['client', 'scratch'],
    left: ['cache', 'db-backup', 'db-backup.timer', 'db', 'dump', 'vpn'],
    refusals: [],
  });
  expect(await fates({ units: stay, prune: true, defaults })).toMatchObject({ left: [] });
});

test('leftovers and instances that were added by hand stay', async () => {
  await cluster.apply({ units: [...stay, service('old'), ...template('web', 2)], defaults });
  await cluster.apply({ units: [...stay, ...template('web', 2)], prune: false, defaults });
  await cluster.byHand({ name: 'web@9.service', desiredState: 'launched' });
  expect(await fates({ units: [...stay, ...template('web', 1)], defaults })).toMatchObject({
    destroyed: ['web@2'],
    left: ['old', 'web@9'],
  });
});

test('a template goes with the instances that were started from it', async () => {
  await cluster.apply({ units: [...stay, ...template('web', null)], defaults });
  await cluster.byHand({ name: 'web@9.service', desiredState: 'launched' });
  expect((await fates({ units: stay, defaults })).destroyed).toEqual(['web@', 'web@9']);
});

test('the correction of a stuck revision destroys what that was going to', async () => {
  await cluster.apply({ units: [...stay, service('old')], defaults });
  await cluster.apply({ units: [...stay, service('new', 'missing')], atomic: false, defaults });
  await cluster.apply({ units: [...stay, service('new')], defaults });
  expect((await cluster.snapshot()).units.has('old.service')).toBe(false);
});

test('a revision without a record of its overlays prunes nothing', async () => {
  await cluster.apply({ units: [...stay, service('old')] });
  expect(await fates({ units: stay, defaults })).toMatchObject({ destroyed: [], left: ['old'] });
});

test('only prune consents to dropping an overlay, also after a rollback to it', async () => {
  const production = { overlays: ['production'] };
  await cluster.apply({ units: [...stay, service('mail')], defaults: production });
  await cluster.apply({ units: [...stay, service('mail', 'v2')], defaults: production });
  await cluster.apply({ undo: 0, defaults });
  await expect(cluster.begin({ units: stay, force: true, defaults })).rejects.toThrow(
    'revision 3 was deployed with "production": name that too, or say --prune to go without it',
  );
  await cluster.apply({ units: stay, prune: true, defaults });
  expect((await fates({ units: stay.slice(1), defaults })).refusals).toEqual([]);
});

test('an undo removes what was added since, however much that is, but no data', async () => {
  await cluster.apply({ units: [service('web')], defaults });
  const db = service('db', 'v1', 'Sticky=yes');
  await cluster.apply({ units: [service('web'), db, ...stay], defaults });
  await cluster.apply({ undo: 0, defaults });
  expect(await cluster.programs()).toEqual({ web: 'v1', db: 'v1' });
});

test('the job of a deleted timer finishes its run, and gets no other', async () => {
  const job = '[Service]\nType=oneshot\nExecStart=/bin/sleep 100\n';
  const units: Units = [
    { name: 'bill.service', file: job, desiredState: 'loaded' },
    { name: 'bill.timer', file: '[Timer]\nOnCalendar=*:*:0/20\n', desiredState: 'launched' },
  ];
  for (const { systemd } of cluster.machines) systemd.timers.enable();
  await cluster.apply({ units: [...stay, ...units], defaults });
  await cluster.clock.advance(21_000);
  await cluster.begin({ units: stay, defaults });
  await cluster.clock.advance(60_000);
  expect(await cluster.progress()).toMatchObject({ why: 'bill.service: its run has not ended' });
  const names = [...(await cluster.snapshot()).units.keys()];
  expect(names.filter((name) => name.startsWith('bill'))).toEqual(['bill.service']);
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
});
