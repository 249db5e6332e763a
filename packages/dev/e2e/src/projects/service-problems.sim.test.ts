import { findClusterProblems } from '@muster/control/problems/find-problems';
import { requestReboot } from '@muster/control/updates/write-reboot';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import type { MemoryMachine } from '@muster/sim/in-memory/cluster';
import { ProjectCluster, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

jest.setTimeout(120_000);

let cluster: ProjectCluster;
beforeEach(async () => {
  cluster = new ProjectCluster(3);
  await cluster.start();
});
afterEach(() => cluster.stop());

/** Each start takes 200 s, for which `CheckStartSec=` leaves plenty of time. */
const slowFile = (version = 1): string =>
  `[Service]\nExecStart=/bin/v${version}\nEnvironment=HEALTH=after-200\nStateDirectory=db-%i\n` +
  '[X-Fleet]\nPorts=80\nCheck=/up\nCheckStartSec=1h\nDrainSec=0\nSticky=yes\n';

const databases = (count: number, version = 1): Units =>
  template('db', count).map((unit) => (unit.file ? { ...unit, file: slowFile(version) } : unit));

async function problems(): Promise<ReturnType<typeof findClusterProblems>> {
  const known = { snapshot: await cluster.snapshot(), now: cluster.clock.now(), silentSince: null };
  return findClusterProblems(known, createExplainer());
}

/** Lets time pass, and returns the codes of all problems that were shown meanwhile. */
async function codesDuring(seconds: number): Promise<string[]> {
  const codes = new Set<string>();
  for (let passed = 0; passed < seconds; passed += 10) {
    await cluster.clock.advance(10_000);
    for (const { code } of await problems()) codes.add(code);
  }
  return [...codes];
}

describe('a slow start', () => {
  const name = 'db.service';

  beforeEach(async () => {
    await cluster.byHand({ name, file: slowFile(), desiredState: 'launched' });
  });

  test('is a problem only if the unit was up before, and nothing is restarted', async () => {
    expect(await codesDuring(220)).toEqual([]);
    await cluster.byHand({ name, desiredState: 'loaded' });
    expect(await codesDuring(130)).toEqual([]);
    await cluster.byHand({ name, desiredState: 'launched' });
    expect(await codesDuring(110)).toEqual([]);
    const { jobs } = cluster;
    expect(await codesDuring(20)).toEqual(['unit-stalled']);
    expect(await problems()).toMatchObject([
      { units: [name], why: expect.stringContaining('waits for its check: GET ') },
    ]);
    await codesDuring(80);
    expect([await problems(), cluster.jobs]).toEqual([[], jobs]);
  });

  test('is a problem after a power cut of all machines', async () => {
    await codesDuring(220);
    for (const machine of cluster.machines) {
      await machine.kill(100);
      cluster.store.expireLease(machine.id);
      machine.reboot();
    }
    await cluster.start();
    await codesDuring(150);
    expect(await problems()).toMatchObject([{ code: 'unit-stalled', units: [name] }]);
  });

  test('is no problem for a new unit with the name of a destroyed one', async () => {
    await codesDuring(220);
    await cluster.destroy(name);
    await codesDuring(10);
    await cluster.byHand({ name, file: slowFile(), desiredState: 'launched' });
    expect(await codesDuring(220)).toEqual([]);
  });

  test("has its data directories watched by its machine's agent", async () => {
    const [number = 0] = await cluster.where(name);
    expect(cluster.machine(number).agent?.unitData()).toEqual(new Map([[name, ['/var/lib/db-']]]));
  });
});

test('slow starts are no problem in a rollout or in a rolling reboot', async () => {
  await cluster.begin({ units: databases(3) });
  expect(await codesDuring(240)).toEqual([]);
  await cluster.begin({ units: databases(3, 2) });
  expect(await codesDuring(700)).toEqual([]);
  expect(await cluster.progress()).toMatchObject({ state: 'done' });

  for (const machine of cluster.machines) {
    cluster.via = machine === cluster.machine(1) ? 2 : 1;
    expect(await codesDuringReboot(machine)).toEqual([]);
  }
});

/** Plays the part of musterd that reports on the system and reboots it. Returns the problems. */
async function codesDuringReboot(machine: MemoryMachine): Promise<string[]> {
  const { id } = machine;
  const task = async () => (await cluster.snapshot()).maintenance.get(id)?.task;
  const reportSystem = async (): Promise<void> => {
    const system = { rebootNeed: 'no', version: '1', etcdMembers: [], failedUnits: [] } as const;
    const record = (await cluster.snapshot()).machines.get(id);
    if (record === undefined) throw new Error(`${id} is absent`);
    await machine.registry.presence.update({ ...record, system });
    await cluster.clock.advance(1000);
  };
  await reportSystem();
  const { units } = cluster.machine(cluster.via).registry;
  const { signal } = new AbortController();
  const writer = { units, clock: cluster.clock, origin: { by: 'test' }, signal };
  await requestReboot(writer, id, { force: true });
  const codes = await codesDuring(30);
  expect(await task()).toMatchObject({ state: 'rebooting' });
  await machine.kill(100);
  cluster.store.expireLease(id);
  machine.reboot();
  codes.push(...(await codesDuring(30)));
  machine.start();
  codes.push(...(await codesDuring(10)));
  await reportSystem();
  codes.push(...(await codesDuring(150)));
  const states = [...(await cluster.snapshot()).states.values()].flatMap((on) => on.get(id) ?? []);
  expect(states).toMatchObject([{ wasUp: true, check: { status: 'pending' } }]);
  codes.push(...(await codesDuring(150)));
  expect(await task()).toBeUndefined();
  return codes;
}

test('a project that lacks an instance has a problem, but not one that has stopped it', async () => {
  const units = template('web', 3);
  await cluster.begin({ units });
  expect(await codesDuring(20)).toEqual([]);
  await cluster.byHand({ name: 'web@2.service', desiredState: 'loaded' });
  expect(await codesDuring(10)).toEqual([]);
  await cluster.destroy('web@1.service');
  await codesDuring(10);
  const title = 'The project shop has 2 of 3 instances of web@.service';
  expect(await problems()).toMatchObject([{ title, units: ['web@1.service'], project: 'shop' }]);
  await cluster.byHand({ name: 'web@4.service', desiredState: 'launched' });
  expect(await codesDuring(10)).toEqual([]);
  await cluster.destroy('web@4.service');
  expect(await codesDuring(10)).toEqual(['instances-missing']);
  await cluster.begin({ units, reset: true });
  expect(await problems()).toEqual([]);
  expect(await codesDuring(20)).toEqual([]);
  await cluster.begin({ destroy: true });
  expect(await codesDuring(20)).toEqual([]);
});

describe('a rollout without progress', () => {
  const job = 'migrate.service';
  const minuteMs = 60_000;
  const shop = (program: string, version: number, fleet = ''): Units => [
    {
      name: job,
      file: `[Service]\nType=oneshot\nExecStart=/bin/${program}\n[X-Fleet]\nOnce=yes\n`,
      desiredState: 'launched',
    },
    ...template('web', 2).map((unit) => ({
      ...unit,
      ...(unit.file && {
        file: `[Unit]\nAfter=${job}\n[Service]\nExecStart=/bin/v${version}\n[X-Fleet]\n${fleet}\n`,
      }),
    })),
  ];
  const problemsIn = async (minutes: number) => {
    const now = cluster.clock.now() + minutes * minuteMs;
    const known = { snapshot: await cluster.snapshot(), now, silentSince: null };
    return findClusterProblems(known, createExplainer());
  };

  beforeEach(async () => {
    await cluster.begin({ units: shop('sleep 1', 1) });
    await codesDuring(60);
  });

  test('names the job that hangs, and the command that ends the wait', async () => {
    await cluster.begin({ units: shop('sleep 9999', 2) });
    await codesDuring(20);
    expect(await problemsIn(14)).toEqual([]);
    expect(await problemsIn(15)).toMatchObject([
      {
        code: 'rollout-stalled',
        why: expect.stringMatching(
          /^All services of shop are still up.\nIt waits for the job migrate/,
        ),
        remedy: expect.stringMatching(
          /^If the job is still working, wait[^]*stop migrate.service$/,
        ),
        units: [job],
        project: 'shop',
      },
    ]);
    await cluster.byHand({ name: job, desiredState: 'loaded', stop: true });
    await codesDuring(20);
    await cluster.begin({ units: shop('sleep 2', 2) });
    await codesDuring(90);
    expect(await problemsIn(60)).toEqual([]);
  });

  test('is no problem while a canary runs', async () => {
    await cluster.begin({ units: shop('sleep 1', 2, 'CanarySec=1h') });
    await codesDuring(60);
    expect(await problemsIn(60)).toEqual([]);
    expect(await problemsIn(80)).toMatchObject([{ code: 'rollout-stalled' }]);
  });
});
