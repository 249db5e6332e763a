import { MemoryCluster } from '@muster/sim/in-memory/cluster';
import type { MemoryMachine } from '@muster/sim/in-memory/cluster';
import { offlineMs } from '@muster/sim/in-memory/musterd';

const service = (lines = 'LoadCredential=db'): string =>
  `[Service]\nExecStart=/bin/sleep infinity\n${lines}\n`;
const notSet = 'db is not set: musterctl secret set db';

let cluster: MemoryCluster;
let machine: MemoryMachine;
/** Each job that has ended, with the value that was installed then. */
let jobs: string[];

beforeEach(async () => {
  cluster = new MemoryCluster(1);
  machine = cluster.machine(1);
  jobs = [];
  machine.systemd.onJobEnd(({ type }) => jobs.push(`${type} ${installed() ?? 'without'}`));
  await cluster.start();
});
afterEach(() => cluster.stop());

const installed = (): string | undefined => machine.credentials.installed.get('db');
const pass = (ms: number): Promise<void> => cluster.clock.advance(ms);
const problem = async (): Promise<unknown> => (await cluster.states('a.service'))[0]?.problem;
const stateOf = async (unit: string): Promise<unknown> => (await cluster.states(unit))[0];

async function launch(text = service()): Promise<void> {
  await cluster.setCredential('db', 'one');
  await cluster.write('a.service', text);
}

test('a machine has only what its units name, from before their start until they have ended', async () => {
  await cluster.setCredential('other', 'x');
  await launch(service('LoadCredential=db\nExecStop=/bin/sleep 5'));
  expect([...machine.credentials.installed.keys()]).toEqual(['db']);
  await cluster.destroy('a.service');
  await pass(6_000);
  expect(jobs).toEqual(['start one', 'stop one']);
  expect(await machine.credentials.list()).toEqual(new Map());
});

test('a value that ends a crash loop goes on to the other units at once', async () => {
  await launch(service('LoadCredential=db\nRestart=always\nRestartSec=1\nStartLimitIntervalSec=0'));
  await cluster.write('b.service', service());
  machine.systemd.script('a.service', { exitCode: 1 });
  machine.systemd.exit('a.service');
  await pass(60_000);
  expect(await stateOf('a.service')).toHaveProperty('flapping');
  machine.systemd.script('a.service', { exitCode: null });
  jobs = [];
  await cluster.setCredential('db', 'two');
  await pass(20_000);
  expect(await stateOf('a.service')).not.toHaveProperty('flapping');
  expect(jobs).toEqual(['restart two', 'restart two']);
});

test('a start waits for a credential that is not set, and follows it at once', async () => {
  await cluster.write('a.service', service());
  await pass(35_000);
  expect([jobs, await problem()]).toEqual([[], notSet]);
  await cluster.setCredential('db', 'one', false);
  expect([jobs, await problem()]).toEqual([['start one'], null]);
});

test('the first value starts a waiting unit only once', async () => {
  await cluster.write('a.service', service());
  await cluster.setCredential('db', 'one');
  await pass(10_000);
  expect(jobs).toEqual(['start one']);
});

test('a timer waits for the credential of its service', async () => {
  await cluster.write('a.service', service(), 'loaded');
  await cluster.write('a.timer', '[Timer]\nOnCalendar=daily\n');
  await pass(35_000);
  expect(await machine.up()).toEqual([]);
  expect(await stateOf('a.service')).toHaveProperty('problemDetails.credential', 'db');
  expect(await stateOf('a.timer')).not.toHaveProperty('problemDetails');
  await cluster.setCredential('db', 'one');
  expect([await machine.up(), installed()]).toEqual([['a.timer'], 'one']);
});

test.each([
  ['LoadCredential=db\nSetCredential=db:default', false, null],
  ['EnvironmentFile=-/run/credstore/db', false, null],
  ['LoadCredential=db', true, null],
  ['EnvironmentFile=/run/credstore/db', true, notSet],
])('%j, in /etc/credstore: %s, has the problem %s', async (lines, isOnHost, expected) => {
  if (isOnHost) machine.credentials.ofHost.add('db');
  await cluster.write('a.service', service(lines));
  expect([await problem(), jobs.length]).toEqual([expected, expected === null ? 1 : 0]);
});

test('a unit runs on with its credential if its new file names one that is not set', async () => {
  await launch();
  await cluster.write('a.service', service('LoadCredential=new'));
  expect(await problem()).toMatch(/^new is not set.* It runs on as it was$/);
  expect(await stateOf('a.service')).toHaveProperty('problemDetails.credential', 'new');
  expect([jobs, installed()]).toEqual([['start one'], 'one']);
  await cluster.write('a.service', service('LoadCredential=new'), 'loaded');
  expect(await machine.up()).toEqual([]);
});

test('a value without restarts is there for the next start', async () => {
  await launch();
  await cluster.setCredential('db', 'two', false);
  await pass(10_000);
  expect([jobs, installed()]).toEqual([['start one'], 'two']);
});

test('a new value restarts the unit once, when it is installed', async () => {
  await launch();
  machine.credentials.full = '/run';
  await cluster.setCredential('db', 'two');
  await pass(5_000);
  expect(await problem()).toMatch(/no space left/);
  await machine.kill(1_000);
  machine.credentials.full = null;
  machine.start();
  await pass(15_000);
  expect([jobs, await problem()]).toEqual([['start one', 'restart two'], null]);
});

test('a full state directory holds up no start, and gets its copy later', async () => {
  machine.credentials.full = '/var';
  await launch();
  expect(jobs).toEqual(['start one']);
  machine.credentials.full = null;
  await pass(10_000);
  expect(machine.credentials.kept.get('db')?.text).toBe('one');
});

test('a machine that boots without etcd starts its units with their credentials', async () => {
  await launch();
  await pass(15_000);
  await machine.kill();
  cluster.store.expireLease(machine.id);
  cluster.store.outage(true);
  machine.reboot();
  machine.start();
  await pass(offlineMs + 5_000);
  expect(jobs).toEqual(['start one', 'start one']);
  cluster.store.outage(false);
  await pass(30_000);
  expect([jobs.length, installed()]).toEqual([2, 'one']);
});

describe('while values cannot be fetched', () => {
  /** @returns a function that ends it */
  function refuseValues(): () => void {
    const { credentials } = machine.registry.units;
    const read = credentials.read.bind(credentials);
    credentials.read = () => Promise.reject(new Error('no server answers'));
    return () => void (credentials.read = read);
  }

  test('the restart for a new value waits, which becomes a problem only after a while', async () => {
    await launch();
    const end = refuseValues();
    await cluster.setCredential('db', 'two');
    await pass(5_000);
    expect(await problem()).toBeNull();
    await pass(30_000);
    expect(await problem()).toMatch(/^cannot get the secret db: no server answers/);
    end();
    await pass(35_000);
    expect([jobs, await problem()]).toEqual([['start one', 'restart two'], null]);
  });

  test('a start that comes while the unit still stops waits for the new value', async () => {
    const text = service('LoadCredential=db\nExecStop=/bin/sleep 20');
    await launch(text);
    await cluster.write('a.service', text, 'loaded');
    const end = refuseValues();
    await cluster.setCredential('db', 'two');
    await pass(3_000);
    await cluster.write('a.service', text);
    await pass(25_000);
    end();
    await pass(35_000);
    expect(jobs.at(-1)).toBe('start two');
  });

  test('a failure of long ago does not make the next one a problem at once', async () => {
    refuseValues();
    await launch();
    await cluster.destroy('a.service');
    await pass(180_000);
    await cluster.write('a.service', service());
    expect(await problem()).toBeFalsy();
    await pass(30_000);
    expect(await problem()).toMatch(/^cannot get/);
  });

  test('a unit starts with the value that the machine has, if that is new enough', async () => {
    await launch();
    refuseValues();
    await cluster.setCredential('db', 'two', false);
    await cluster.write('b.service', service());
    expect(jobs).toEqual(['start one', 'start one']);
  });
});

describe('a file that the start itself may create', () => {
  const made = 'ExecStartPre=/bin/true /run/credstore/db\nEnvironment=KEY=/run/credstore/db';

  test('holds up no start', async () => {
    await cluster.write('a.service', service(made));
    expect([jobs, await problem()]).toEqual([['start without'], null]);
  });

  test('is no reason to end a unit that runs', async () => {
    await cluster.write('a.service', service(''));
    await cluster.write('a.service', service(made));
    expect([jobs.length, await problem()]).toEqual([1, `${notSet}. It runs on as it was`]);
  });
});
