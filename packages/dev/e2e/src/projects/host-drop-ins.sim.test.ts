import { parseUnitFile } from '@muster/core/unit-file/parser';
import { ProjectCluster, service } from './project-cluster.ts';

const path = '/etc/systemd/system/app.service.d/override.conf';
let cluster: ProjectCluster;
let dropIn: string;

const app = (level: number, program = 'v1') => ({
  units: [service('app', program, `[Service]\nEnvironment=LEVEL=${level}`)],
});
const runsWith = () => cluster.machine(1).systemd.peek('app.service')?.startedWith;

beforeEach(async () => {
  cluster = new ProjectCluster(1);
  dropIn = '[Service]\nEnvironment=LEVEL=9\n';
  cluster.machine(1).overrides = { hostDropIns: () => [{ path, file: parseUnitFile(dropIn) }] };
  await cluster.start();
  await cluster.apply(app(1));
});
afterEach(() => cluster.stop());

test('an update of an overridden setting fails with the path, until the drop-in is gone', async () => {
  await cluster.apply(app(2));
  expect(JSON.stringify(await cluster.progress())).toContain(path);
  expect(runsWith()).toContain('LEVEL=1');
  dropIn = '';
  expect(await cluster.apply(app(3))).toMatchObject({ state: 'done' });
  expect(runsWith()).toContain('LEVEL=3');
});

test('an update of another setting passes', async () => {
  expect(await cluster.apply(app(1, 'v2'))).toMatchObject({ state: 'done' });
  expect(runsWith()).toContain('v2');
});

test('a rollback and a boot go ahead', async () => {
  await cluster.apply(app(9));
  expect(await cluster.apply({ undo: 1 })).toMatchObject({ state: 'done' });
  expect(runsWith()).toContain('LEVEL=1');
  dropIn = '';
  await cluster.apply(app(2));
  dropIn = '[Service]\nEnvironment=LEVEL=9\n';
  await cluster.machine(1).kill();
  cluster.machine(1).reboot();
  cluster.machine(1).start();
  await cluster.clock.advance(60_000);
  expect(runsWith()).toContain('LEVEL=2');
});
