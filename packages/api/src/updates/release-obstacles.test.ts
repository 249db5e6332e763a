import { recordVersion } from '@muster/core/model/releases';
import type { MachineOsStatus } from '@muster/core/model/update';
import { TestBundle } from '../testing/bundle-replicas.ts';
import { first, second, third, useKeepingCluster } from '../testing/keeping-cluster.ts';

const cluster = useKeepingCluster();
const settings = { install: 'all', rollback: true, release: 'trixie' } as const;
const django = new TestBundle({ 'manage.py': '', 'pyvenv.cfg': 'home = /usr/bin' });

async function upgrade(isForced = false): Promise<string> {
  await cluster().api.bundleReplicas.seen();
  const body = { ...settings, upgrade: { isForced } };
  const { status, text } = await cluster().api.request('PATCH', '/v1/updates/default', { body });
  return status === 200 ? 'accepted' : text;
}

function report(machine: string, more: Partial<MachineOsStatus> = {}): void {
  const system = { rebootNeed: 'no', hasApt: true, version: '12', ...more } as const;
  cluster().api.cluster.addMachine(machine, null, { recordVersion, system });
}

async function deploy(bundle: TestBundle): Promise<void> {
  const client = cluster().at(first);
  await cluster().api.bundleReplicas.pick(first);
  await bundle.upload(client);
  await cluster().api.bundleReplicas.seen();
  const file = bundle.unitFile();
  await client.writeUnits([{ name: 'web.service', file, desiredState: 'launched' }]);
  await cluster().api.cluster.assign('web.service', first);
  for (const machine of [first, second, third]) report(machine);
}

test('a Python environment refuses the upgrade, unless that is forced', async () => {
  await deploy(django);
  expect(await upgrade()).toContain('would break the virtual environment of web.service');
  expect(await upgrade(true)).toBe('accepted');
});

test('other files do not', async () => {
  await deploy(new TestBundle({ 'server.js': '' }));
  expect(await upgrade()).toBe('accepted');
});

test('an environment on a machine that has been upgraded does not', async () => {
  await deploy(django);
  report(first, { version: '13' });
  expect(await upgrade()).toBe('accepted');
});

test('files that cannot be read are not taken for harmless', async () => {
  await deploy(django);
  await cluster().api.bundleReplicas.lose(django.digest);
  expect(await upgrade()).toContain('cannot tell whether');
});

test('a database that has missed the last upgrade refuses the next one', async () => {
  await deploy(new TestBundle({ 'postgres.sh': '' }));
  report(first, { oldDatabases: [{ unit: 'web.service', version: '13', current: '15' }] });
  expect(await upgrade()).toContain('may remove the old PostgreSQL of web.service');
});

test('the command can be repeated after the upgrade, which has left a database behind', async () => {
  await deploy(new TestBundle({ 'postgres.sh': '' }));
  expect(await upgrade()).toBe('accepted');
  const oldDatabases = [{ unit: 'web.service', version: '15', current: '17' }];
  for (const machine of [first, second, third]) report(machine, { version: '13', oldDatabases });
  expect(await upgrade()).toBe('accepted');
});
