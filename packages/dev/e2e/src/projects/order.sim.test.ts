import { ProjectCluster, service, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

let cluster: ProjectCluster;
beforeEach(async () => {
  cluster = new ProjectCluster(2);
  await cluster.start();
});
afterEach(() => cluster.stop());

function plus(lines: string, ...units: Units): Units {
  return units.map((unit) =>
    unit.file === undefined ? unit : { ...unit, file: `${unit.file}${lines}\n` },
  );
}

const after = (name: string, ...units: Units): Units =>
  plus(`[Unit]\nAfter=network.target ${name}.service`, ...units);
const migration = (program: string, fleet = ''): Units =>
  plus('[Service]\nType=oneshot', service('migrate', program, fleet));

/** A migration, servers that come after it, and a sidekick that comes after each server. */
const shop = (migrate: string, version: string): Units => [
  ...migration(migrate),
  ...after('migrate', ...template('web', 2, version)),
  ...after('web@%i', ...template('side', 2, version, 'MachineOf=web@%i.service')),
];

async function versions(): Promise<string[]> {
  return [...new Set(Object.values(await cluster.programs()))];
}

test('a failed migration keeps all that comes after it untouched, also when it is stopped', async () => {
  await cluster.apply({ units: shop('true', 'v1') });
  const { jobs } = cluster;
  const units = [...shop('false', 'v2'), ...after('migrate', service('new', 'v2'))];
  expect(await cluster.apply({ units })).toMatchObject({
    state: 'stuck',
    why: 'migrate.service: 1/FAILURE',
  });
  await cluster.clock.advance(60_000);
  expect(cluster.jobs - jobs).toBe(1);
  await cluster.byHand(
    { name: 'migrate.service', desiredState: 'loaded' },
    { name: 'web@3.service', desiredState: 'launched' },
  );
  await cluster.clock.advance(60_000);
  expect(await cluster.rollout()).toMatchObject({
    state: 'stuck',
    why: 'migrate.service: 1/FAILURE',
  });
  expect(await versions()).toEqual(['v1']);
  expect(await cluster.apply({ undo: 0 })).toMatchObject({ state: 'done' });
  expect(await versions()).toEqual(['v1']);
});

test('units are replaced when the corrected migration has ended, each once', async () => {
  await cluster.apply({ units: shop('true', 'v1') });
  await cluster.apply({ units: shop('false', 'v2') });
  const { jobs } = cluster;
  await cluster.begin({ units: shop('sleep 30', 'v2') });
  await cluster.clock.advance(29_000);
  expect(await versions()).toEqual(['v1']);
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
  expect([await versions(), cluster.jobs - jobs]).toEqual([['v2'], 5]);
});

test('a migration on the machine of its service runs first, once that has a machine', async () => {
  const units = (migrate: string, version: string): Units => [
    ...migration(migrate, 'MachineOf=web.service'),
    ...after('migrate', service('web', version)),
  ];
  expect(await cluster.apply({ units: units('true', 'v1') })).toMatchObject({ state: 'done' });
  expect(await cluster.apply({ units: units('false', 'v2') })).toMatchObject({ state: 'stuck' });
  expect(await versions()).toEqual(['v1']);
});

test('Before= counts too, and a service has to stay up for MinReadySec=', async () => {
  await cluster.begin({
    units: [
      ...plus('[Unit]\nBefore=api.service', service('db', 'v1', 'MinReadySec=20')),
      service('api'),
    ],
  });
  await cluster.clock.advance(19_000);
  expect(await cluster.programs()).toEqual({ db: 'v1' });
  await cluster.clock.advance(3_000);
  expect(await cluster.programs()).toEqual({ api: 'v1', db: 'v1' });
});

test('a cycle holds nothing up', async () => {
  const units = [
    ...after('a', service('b')),
    ...after('b', service('a')),
    ...after('c', service('c')),
  ];
  expect(await cluster.apply({ units })).toMatchObject({ state: 'done' });
});

test('a unit that is adopted, or that makes room, waits for the migration as well', async () => {
  const port = 'MachineID=m1\nPorts=80';
  await cluster.apply({ units: [service('old', 'v1', port)] });
  await cluster.byHand(service('web'));
  const later = after('migrate', service('web', 'v2'), service('new', 'v2', port));
  await cluster.apply({ units: [...migration('false'), ...later], adopt: true, prune: true });
  expect(await cluster.programs()).toEqual({ old: 'v1', web: 'v1' });
  expect(
    await cluster.apply({ units: [...migration('true'), ...later], prune: true }),
  ).toMatchObject({ state: 'done' });
  expect(await cluster.programs()).toEqual({ new: 'v2', web: 'v2' });
});

test('a migration that was stopped is not passed over by the next commit', async () => {
  await cluster.apply({ units: shop('true', 'v1') });
  await cluster.apply({ units: shop('false', 'v1') });
  await cluster.byHand({ name: 'migrate.service', desiredState: 'loaded' });
  await cluster.clock.advance(10_000);
  expect(await cluster.apply({ units: shop('false', 'v2') })).toMatchObject({ state: 'stuck' });
  expect(await versions()).toEqual(['v1']);
});

test.each([
  ['an undo', { undo: 0 }, 'v1'],
  ['a revision that waits for its migration', { units: shop('sleep 61', 'v3') }, 'v2'],
])('%s ends the rollout before it at once', async (_, request, first) => {
  await cluster.apply({ units: shop('sleep 60', 'v1') });
  await cluster.begin({ units: shop('true', 'v2') });
  await cluster.clock.advance(3_000);
  expect(await cluster.programs()).toMatchObject({ 'web@1': 'v2', 'web@2': 'v1' });
  await cluster.begin(request);
  await cluster.clock.advance(30_000);
  expect(await cluster.programs()).toMatchObject({ 'web@1': first, 'web@2': 'v1' });
});
