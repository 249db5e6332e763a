import { requestUnitMove } from '@muster/control/machines/move-unit';
import { writeCordon } from '@muster/control/machines/write-maintenance';
import { writeUnits } from '@muster/control/units/write-units';
import { requestReboot } from '@muster/control/updates/write-reboot';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { FakeTraffic } from './in-memory/fake-traffic.ts';
import { PackageCluster } from './in-memory/package-cluster.ts';
import { Random } from './random.ts';

jest.setTimeout(300_000);

const service = '[Service]\nExecStart=/bin/app\nRestart=always\n';
const minuteMs = 60_000;
let cluster: PackageCluster;

/** Starts a cluster with two instances of `app@`, and publishes a version of its package. */
async function begin(version: string, machines = 3, file = service): Promise<void> {
  cluster = new PackageCluster(machines);
  await cluster.start();
  for (const name of machines === 1 ? ['app@1'] : ['app@1', 'app@2'])
    await cluster.write(`${name}.service`, file);
  cluster.archive.set('app', version);
}

const turnOn = (more = {}): Promise<void> =>
  cluster.set({ install: 'all', rollback: false, soakMs: minuteMs, settleMs: 1000, ...more });
const untilInstalling = (): Promise<void> =>
  cluster.until(() => cluster.hosts.some(({ apt }) => apt.isBusy));
const closedWindow = (): string =>
  `${new Date(cluster.clock.now() + 12 * 3_600_000).toISOString().slice(11, 16)}/1h`;

const untilSoaking = (): Promise<void> =>
  cluster.until(async () => (await cluster.rollout())?.canary?.soakEndsAt != null);

/** Lets the first machine's service crash after each of these times. */
async function crashAfter(...times: number[]): Promise<void> {
  for (const ms of times) {
    await cluster.run(ms);
    const [unit] = await cluster.machine(1).up();
    if (unit !== undefined) cluster.machine(1).systemd.exit(unit, 1);
  }
  await cluster.run(2000);
}

afterEach(async () => {
  await cluster.stop();
  if (cluster.violations.length > 0) throw new Error(cluster.violations.join('\n'));
});

test('a good update soaks on a machine without data, and a later version reaches none', async () => {
  await begin('2');
  await cluster.write('db.service', `${service}[X-Fleet]\nSticky=yes\nMachineID=m1\n`);
  await turnOn({ window: closedWindow(), slots: 2 });
  await cluster.run(minuteMs);
  expect((await cluster.updates()).machines[0]).toMatchObject({
    state: 'waiting',
    why: expect.stringContaining('window'),
    packages: { changes: [{ name: 'app', from: '1', to: '2' }] },
  });
  await cluster.act('start');
  await cluster.until(async () => (await cluster.rollout())?.canary?.soakEndsAt != null);
  cluster.archive.set('app', '3');
  expect(cluster.installers).toEqual(['m2']);
  expect(await cluster.machine(2).up()).toEqual([expect.stringMatching(/^app@/)]);
  expect((await cluster.rollout())?.canary?.notExercised).toEqual(['db.service']);
  await cluster.run(50_000);
  expect(cluster.installers).toEqual(['m2']);
  await cluster.untilStage('done');
  expect(cluster.having('2')).toEqual(['m1', 'm2', 'm3']);
  expect(cluster.machines.map(({ bootId }) => bootId.at(-1))).toEqual(['2', '2', '2']);
  expect(await cluster.problems()).toEqual([]);
  const { writes } = cluster.store;
  await cluster.run(2 * minuteMs);
  expect(cluster.store.writes).toBe(writes);
});

test.each([
  ['2-failing', 'The installation has failed'],
  ['2-offline', 'unreachable'],
  ['2-crashing', 'app@'],
])('%s reaches one machine, across a pause and a new leader', async (version, why) => {
  await begin(version);
  await turnOn();
  await untilInstalling();
  await cluster.set({ isPaused: true });
  await cluster.changeLeader();
  await cluster.set({ isPaused: false });
  await cluster.untilStage('stopped');
  await cluster.changeLeader();
  await cluster.run(2 * minuteMs);
  expect(cluster.having(version)).toEqual(['m1']);
  expect(await cluster.machine(1).up()).toEqual([]);
  expect((await cluster.problems())[0]).toMatch(
    RegExp(`^packages-stopped: .*${why}[^]* app ${version}`),
  );
});

test.each([
  { cause: 'the packages', stage: 'stopped', updated: 1 },
  { cause: 'a database', stage: 'done', updated: 3 },
] as const)(
  'with errors because of $cause, the rollout is $stage',
  async ({ cause, stage, updated }) => {
    cluster = new PackageCluster(3);
    new FakeTraffic(cluster).errorShare = (_, machine) =>
      cause === 'a database' || cluster.having('2').includes(machine) ? 0.2 : 0;
    await cluster.start();
    const file = `${service}[X-Fleet]\nPorts=auto\nRoute=a.test\nRouteErrorLimit=5%\n`;
    const { id: machineId, registry } = cluster.machine(1);
    await writeUnits(
      { units: registry.units, inspector: { status: async () => '' }, self: { machineId } },
      [1, 2].map((n) => ({ name: `app@${n}.service`, file, desiredState: 'launched' })),
      { by: 'test' },
    );
    await cluster.run(20_000);
    cluster.archive.set('app', '2');
    await turnOn();
    await cluster.untilStage(stage);
    expect(cluster.having('2')).toHaveLength(updated);
    expect((await cluster.problems()).join().includes('20 of 100 responses')).toBe(
      stage === 'stopped',
    );
  },
);

test('a new freeze repairs the canary first, also after abandon, off, uncordon and a start without a fix', async () => {
  await begin('2-crashing');
  await turnOn();
  await cluster.untilStage('stopped');
  await cluster.act('abandon');
  await cluster.set(null);
  await cluster.call((writer) => writeCordon(writer, 'm1', null));
  await turnOn();
  await cluster.act('start');
  await cluster.untilStage('stopped');
  await cluster.call((writer) => requestReboot(writer, 'm1', {}));
  await cluster.run(minuteMs);
  cluster.archive.set('app', '3');
  await cluster.act('start');
  await cluster.until(async () => (await cluster.rollout())?.canary?.soakEndsAt != null);
  expect((await cluster.rollout())?.canary).toMatchObject({
    packages: { app: '3' },
    notExercised: [],
  });
  await cluster.untilStage('done');
  expect(cluster.installers).toEqual(['m1', 'm1', 'm1', 'm2', 'm3']);
  expect(cluster.having('3')).toHaveLength(3);
});

test('a version that the canary was taken back from by hand does not count as soaked', async () => {
  await begin('2-crashing');
  await turnOn();
  await cluster.untilStage('stopped');
  cluster.host('m1').apt.installed.delete('app');
  await cluster.act('start');
  await cluster.untilStage('stopped');
  expect(cluster.having('2-crashing')).toEqual(['m2']);
});

test('a version that the canary has skipped for a hold does not count as soaked', async () => {
  await begin('2-crashing');
  cluster.host('m1').apt.held.add('app');
  await turnOn();
  await cluster.untilStage('stopped');
  expect(cluster.having('2-crashing')).toEqual(['m2']);
});

test('a failed unit of the host stops the soak, although uncordon has ended the check', async () => {
  await begin('2-no-ssh');
  await turnOn();
  await cluster.until(() => cluster.machine(1).bootId === 'm1-boot-2');
  await cluster.run(20_000);
  await cluster.call((writer) => writeCordon(writer, 'm1', null));
  await cluster.untilStage('stopped', 'done');
  expect(await cluster.problems()).toEqual([expect.stringContaining('ssh.service')]);
});

test('the soak waits for a cordoned canary, and begins again if it loses its services', async () => {
  await begin('2');
  await turnOn();
  await untilInstalling();
  await cluster.call((writer) => writeCordon(writer, 'm1', {}));
  await cluster.run(3 * minuteMs);
  expect((await cluster.updates()).machines[0]?.why).toContain('uncordon');
  await cluster.call((writer) => writeCordon(writer, 'm1', null));
  await cluster.until(async () => (await cluster.rollout())?.canary?.soakEndsAt != null);
  const [unit = ''] = await cluster.machine(1).up();
  await cluster.call((writer) =>
    requestUnitMove({ ...writer, explainer: createExplainer() }, unit, 'm3'),
  );
  await cluster.run(1.5 * minuteMs);
  expect([cluster.installers, (await cluster.machine(1).up()).length]).toEqual([['m1'], 1]);
});

test('a soak lasts its time through steps of the clock and changes of leader', async () => {
  await begin('2');
  await turnOn({ soakMs: 8 * minuteMs });
  await untilSoaking();
  const beganAt = cluster.clock.monotonic();
  for (const [i, hours] of [2, -5, 24, -24].entries()) {
    await cluster.run(1.6 * minuteMs);
    cluster.clock.setWallClock(hours * 60 * minuteMs);
    if (i >= 2) await cluster.changeLeader();
  }
  await cluster.until(async () => (await cluster.rollout())?.stage !== 'soaking');
  const minutes = (cluster.clock.monotonic() - beganAt) / minuteMs;
  expect(minutes).toBeGreaterThanOrEqual(8);
  expect(minutes).toBeLessThan(12);
  expect((await cluster.rollout())?.canary?.failure ?? null).toBeNull();
});

test('accept lets the others follow, and gives the canary its units again', async () => {
  await begin('2');
  await turnOn();
  await cluster.until(async () => (await cluster.rollout())?.canary?.soakEndsAt != null);
  await crashAfter(1000, 30_000);
  await cluster.untilStage('stopped');
  await cluster.act('accept');
  await cluster.untilStage('done');
  expect(cluster.installers).toEqual(['m1', 'm2', 'm3']);
  expect((await cluster.snapshot()).maintenance.size).toBe(0);
});

test('[nightly] an abandoned update waits for a newer version of its packages', async () => {
  await begin('2-crashing');
  await turnOn();
  await cluster.untilStage('stopped');
  await cluster.act('abandon');
  expect(await cluster.problems()).toEqual([]);
  await cluster.clock.advance(6.1 * 60 * minuteMs);
  expect([cluster.installers, (await cluster.rollout())?.stage]).toEqual([['m1'], 'abandoned']);
  cluster.archive.set('app', '3');
  await cluster.clock.advance(5.8 * 60 * minuteMs);
  await cluster.untilStage('done');
  expect(cluster.installers).toEqual(['m1', 'm1', 'm2', 'm3']);
});

test('neither uncordon nor reboot interrupts dpkg, and a power cut needs one command', async () => {
  await begin('2');
  await turnOn();
  await untilInstalling();
  await expect(cluster.call((writer) => writeCordon(writer, 'm1', null))).rejects.toThrow(
    'installing',
  );
  await expect(cluster.act('accept')).rejects.toThrow('is being updated');
  await cluster.call((writer) => requestReboot(writer, 'm1', { force: true }));
  await cluster.run(5000);
  expect(cluster.machine(1).bootId).toBe('m1-boot-1');
  await cluster.cutPower(cluster.host('m1'));
  await cluster.untilStage('stopped');
  await expect(cluster.act('accept')).rejects.toThrow('has to install');
  await cluster.act('start');
  await cluster.untilStage('done');
  expect(cluster.installers).toEqual(['m1', 'm1', 'm2', 'm3']);
});

test('a reboot by hand installs nothing, and a package that the canary lacks gets its own soak', async () => {
  await begin('2');
  cluster.host('m1').apt.installed.set('first', '1');
  cluster.host('m2').apt.installed.set('second', '1');
  cluster.archive.set('first', '2').set('second', '2-crashing');
  await turnOn({ window: closedWindow() });
  await cluster.call((writer) => requestReboot(writer, 'm3', {}));
  await cluster.run(minuteMs);
  expect([cluster.machine(3).bootId, cluster.installers]).toEqual(['m3-boot-2', []]);
  await cluster.act('start');
  await cluster.untilStage('stopped');
  expect((await cluster.rollout())?.canary).toMatchObject({
    machine: 'm2',
    packages: { second: '2-crashing' },
  });
  expect(cluster.installers).toEqual(['m1', 'm3', 'm2']);
});

test('a service that failed before the installation does not stop it', async () => {
  await begin('2');
  await cluster.write('broken.service', '[Service]\nExecStart=/bin/false\n[X-Fleet]\nGlobal=yes\n');
  await turnOn();
  await cluster.until(async () => (await cluster.rollout())?.canary?.soakEndsAt != null);
  expect((await cluster.rollout())?.canary?.notExercised).toEqual(['broken.service']);
  await cluster.untilStage('done');
});

test('a single machine updates, and goes on taking units after a failure', async () => {
  await begin('2-crashing', 1);
  await turnOn();
  await cluster.untilStage('stopped');
  expect((await cluster.snapshot()).maintenance.size).toBe(0);
  cluster.archive.set('app', '3');
  await cluster.act('start');
  await cluster.untilStage('done');
  expect([cluster.having('3'), await cluster.machine(1).up()]).toEqual([['m1'], ['app@1.service']]);
});

test('one crash makes the soak begin again, also across a new leader', async () => {
  await begin('2');
  await turnOn();
  await untilSoaking();
  await crashAfter(40_000);
  await cluster.changeLeader();
  await cluster.run(minuteMs);
  expect(await cluster.rollout()).toMatchObject({
    stage: 'soaking',
    canary: { repeatedFor: ['app@.service'] },
  });
  await cluster.untilStage('done');
});

test.each([
  [70_000, 'done'],
  [10_000, 'stopped'],
])(
  'if a service crashed after 70 s before, and now after each %d ms, the rollout is %s',
  async (ms, stage) => {
    // The fake systemd would count all starts towards its limit, and not only those of 10 s.
    await begin('2', 3, `[Unit]\nStartLimitIntervalSec=0\n${service}`);
    await crashAfter(70_000);
    await turnOn({ soakMs: 8 * minuteMs });
    await untilSoaking();
    await crashAfter(...Array<number>(ms > minuteMs ? 6 : 30).fill(ms));
    await cluster.untilStage('done', 'stopped');
    expect((await cluster.rollout())?.stage).toBe(stage);
  },
);

test.each([
  ['1', { stage: 'stopped', canary: { machine: 'm1' } }],
  ['3', { canary: { machine: 'm2', packages: { app: '2' } } }],
])(
  'a soak does not count if the canary gets version %s by hand just before its end',
  async (version, expected) => {
    await begin('2');
    await turnOn({ soakMs: 30_000 });
    await untilSoaking();
    await cluster.run(25_000);
    cluster.host('m1').apt.installed.set('app', version);
    await cluster.run(minuteMs);
    expect(await cluster.rollout()).toMatchObject(expected);
  },
);

test('a version that is skipped during its soak reaches no other machine, but the rest does', async () => {
  await begin('2');
  for (const { apt } of cluster.hosts) apt.installed.set('other', '1');
  cluster.archive.set('other', '2');
  await turnOn();
  await untilSoaking();
  await expect(cluster.skip('ap')).rejects.toThrow('no pending update');
  expect(await cluster.skip('app')).toMatchObject({
    versions: [{ source: 'app', version: '2' }],
    installedOn: ['m1'],
  });
  await cluster.changeLeader();
  await cluster.untilStage('done');
  expect([cluster.having('2'), cluster.having('2', 'other').length]).toEqual([['m1'], 3]);
  await cluster.skip('app', 'unskip');
  await cluster.until(() => cluster.having('2').length === 3);
});

test('after a failure, skip and start go on without the version, and a later one flows', async () => {
  await begin('2-crashing');
  await turnOn();
  await cluster.untilStage('stopped');
  await cluster.skip('app');
  cluster.host('m1').apt.installed.set('app', '1');
  await cluster.act('start');
  await cluster.untilStage('done');
  expect(cluster.having('1')).toHaveLength(3);
  cluster.archive.set('app', '3');
  await cluster.act('start');
  await cluster.until(() => cluster.having('3').length === 3);
});

test('a second skip works during the freeze that the first one has caused', async () => {
  await begin('2', 1);
  const { apt } = cluster.host('m1');
  apt.installed.set('other', '1');
  cluster.archive.set('other', '2');
  await turnOn({ window: closedWindow() });
  await cluster.untilStage('waiting');
  apt.isDownloadSlow = true;
  await cluster.skip('app');
  await cluster.run(5000);
  expect((await cluster.rollout())?.stage).toBe('downloading');
  expect(await cluster.skip('other')).toMatchObject({
    versions: [{ version: '2' }],
    installedOn: [],
  });
  apt.isDownloadSlow = false;
  await cluster.untilStage('done');
  expect(cluster.installers).toEqual([]);
});

test('start freezes again for a pending machine that has lost its downloads', async () => {
  await begin('2');
  await turnOn();
  await untilSoaking();
  cluster.host('m3').apt.loseDownloads();
  await cluster.until(async () => (await cluster.rollout())?.pending.join() === 'm3');
  await cluster.act('start');
  await cluster.untilStage('done');
  expect(cluster.having('2')).toHaveLength(3);
});

async function withFaults(seed: number): Promise<void> {
  const random = new Random(seed);
  const bad = random.pick(['2-failing', '2-crashing']);
  await begin(bad);
  await turnOn({ slots: random.pick([1, 2]) });
  const host = () => random.pick(cluster.hosts);
  const faults = [
    () => cluster.set({ isPaused: random.chance(0.4) }),
    () => cluster.set({ window: random.chance(0.3) ? closedWindow() : null }),
    () => cluster.act('start'),
    () => cluster.changeLeader(),
    () => cluster.restartMusterd(host()),
    () => cluster.cutPower(host()),
    () => cluster.call((writer) => requestReboot(writer, host().machine.id, {})),
    () => cluster.call((writer) => writeCordon(writer, host().machine.id, null)),
    async () => {
      cluster.takeStoreAway(true);
      await cluster.run(random.between(1000, 30_000));
      cluster.takeStoreAway(false);
    },
  ];
  for (let i = 0; i < 24; i += 1) {
    if (i === 12) cluster.archive.set('app', '3');
    await cluster.run(random.between(1000, 30_000));
    // The API refuses what does not apply at the moment.
    await Promise.allSettled([random.pick(faults)()]);
    expect(cluster.having(bad).length).toBeLessThan(2);
  }
  await cluster.run(20_000);
  await cluster.set({ isPaused: false, window: null });
  await cluster.until(async () => {
    const { stage } = (await cluster.rollout()) ?? {};
    if (stage === 'done' && cluster.having('3').length === 3) return true;
    for (const { machine, cordon } of (await cluster.snapshot()).maintenance.values())
      if (cordon)
        await Promise.allSettled([cluster.call((writer) => writeCordon(writer, machine, null))]);
    if (stage === 'stopped' || stage === 'done') await Promise.allSettled([cluster.act('start')]);
    expect(cluster.having(bad).length).toBeLessThan(2);
    return false;
  });
}

const firstSeed = Number(process.env['MUSTER_TEST_SEED'] ?? 1) * 100;
const seeds = (from: number, count: number): number[] =>
  Array.from({ length: count }, (_, i) => firstSeed + from + i);
const promise = 'under faults, a bad version reaches at most one machine and its fix all';

test.each(seeds(0, 1))(`${promise}: seed %d`, withFaults);
test.each(seeds(1, 19))(`[nightly] ${promise}: seed %d`, withFaults);

test('a soak does not take a unit away from its data', async () => {
  await begin('2');
  await cluster.write('notes.service', `${service}StateDirectory=notes\n`);
  await turnOn();
  await cluster.until(async () => (await cluster.rollout())?.canary?.soakEndsAt != null);
  expect((await cluster.rollout())?.canary?.notExercised).toEqual(['notes.service']);
});
