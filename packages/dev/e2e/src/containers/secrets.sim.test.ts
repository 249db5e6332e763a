import { MemoryCluster } from '@muster/sim/in-memory/cluster';
import type { MemoryMachine } from '@muster/sim/in-memory/cluster';
import { offlineMs } from '@muster/sim/in-memory/musterd';
import { FakeContainers } from '@muster/systemd/fake/fake-containers';

const container = (more = ''): string => `[Container]\nImage=web:1\nSecret=db,type=env\n${more}\n`;

let cluster: MemoryCluster;
let machine: MemoryMachine;
/** Each job that has ended, with the value that podman had then. */
let jobs: string[];

beforeEach(async () => {
  cluster = new MemoryCluster(1);
  machine = cluster.machine(1);
  const podman = new FakeContainers(cluster.clock);
  podman.images.add('web:1');
  machine.containers = podman;
  jobs = [];
  machine.systemd.onJobEnd(({ type }) => jobs.push(`${type} ${secret() ?? 'without'}`));
  await cluster.start();
});
afterEach(() => cluster.stop());

function secret(): string | undefined {
  const { secrets, installed } = machine.credentials;
  return secrets.get('db') === 'link' ? installed.get('db') : secrets.get('db');
}
const pass = (ms: number): Promise<void> => cluster.clock.advance(ms);

test('a container waits for its secret, is restarted for a new value, and leaves nothing', async () => {
  await cluster.write('a.service', container());
  const [state] = await cluster.states('a.service');
  expect([jobs, state?.problem]).toEqual([[], 'db is not set: musterctl secret set db']);
  for (const value of ['one', 'two']) {
    await cluster.setCredential('db', value);
    await pass(20_000);
  }
  await cluster.destroy('a.service');
  expect(jobs).toEqual(['start one', 'restart two', 'stop two']);
  expect([machine.credentials.secrets.size, (await machine.credentials.list()).size]).toEqual([
    0, 0,
  ]);
});

test("podman's own secret wins, needs no read of a credential, and stays", async () => {
  machine.credentials.secrets.set('db', 'other');
  await cluster.setCredential('db', 'one');
  machine.registry.units.credentials.record = () => Promise.reject(new Error('no answer'));
  await cluster.write('a.service', container());
  await cluster.destroy('a.service');
  expect([jobs, secret()]).toEqual([['start other', 'stop other'], 'other']);
});

test.each(['one', 'other'])(
  'a boot without etcd starts a container with the secret %s',
  async (value) => {
    if (value === 'other') machine.credentials.secrets.set('db', 'other');
    else await cluster.setCredential('db', value);
    await cluster.write('a.service', container());
    await pass(15_000);
    await machine.kill();
    cluster.store.expireLease(machine.id);
    cluster.store.outage(true);
    machine.reboot();
    machine.start();
    await pass(offlineMs + 5_000);
    expect(jobs).toEqual([`start ${value}`, `start ${value}`]);
    cluster.store.outage(false);
  },
);

test('a container that only wants the network waits for its secret', async () => {
  await cluster.write('a.service', container('[Unit]\nWants=network-online.target'));
  expect(jobs).toEqual([]);
});

test.each([
  '[Service]\nExecStartPre=/opt/make-secrets',
  '[Unit]\nWants=make-secrets.service',
  '[Unit]\nWants=make-secrets.container',
  '[Unit]\nWants=network-online.target secrets.target',
])('a container with %j does not wait, because its start may create the secret', async (lines) => {
  await cluster.write('a.service', container(lines));
  expect(jobs).toEqual(['start without']);
});

test('a loaded container has a secret that is set later, for the starts of its timer', async () => {
  await cluster.write('a.service', container('[Service]\nExecStartPre=/bin/true'), 'loaded');
  await cluster.setCredential('db', 'one', false);
  expect(secret()).toBe('one');
});

describe.each([container(), '[Service]\nExecStart=/bin/sleep infinity\nImportCredential=db\n'])(
  'a value that an older version has stored for %j',
  (text) => {
    test('restarts nothing, but the next one does', async () => {
      machine.credentials.secrets.set('db', 'other');
      await cluster.write('a.service', text);
      await setAsOlderVersion();
      await pass(30_000);
      await cluster.setCredential('db', 'two', false);
      await pass(30_000);
      expect(jobs).toEqual(['start other']);
      await cluster.setCredential('db', 'three');
      await pass(30_000);
      expect(jobs).toEqual(['start other', 'restart other']);
      expect(machine.credentials.installed.get('db')).toBe('three');
    });
  },
);

async function setAsOlderVersion(): Promise<void> {
  cluster.store.put('/muster.credentials/db', btoa('one'));
  cluster.store.put('/muster/credential/db', JSON.stringify({ size: 3, origin: { by: 'test' } }));
  await pass(1_500);
}
