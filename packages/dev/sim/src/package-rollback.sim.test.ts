import { writeCordon } from '@muster/control/machines/write-maintenance';
import { requestReboot } from '@muster/control/updates/write-reboot';
import { isRecoveringFromUpdate } from '@muster/core/updates/package-undo';
import { PackageCluster } from './in-memory/package-cluster.ts';
import { Random } from './random.ts';

jest.setTimeout(300_000);

const minuteMs = 60_000;
let cluster: PackageCluster;

/** Starts a cluster, and publishes this version of `app` together with a good package. */
async function publish(version: string, machines = 3): Promise<void> {
  cluster = new PackageCluster(machines);
  await cluster.start();
  for (const name of ['app@1', 'app@2'].slice(0, machines))
    await cluster.write(`${name}.service`, '[Service]\nExecStart=/bin/app\nRestart=always\n');
  for (const { apt } of cluster.hosts) apt.installed.set('other', '1');
  cluster.archive.set('app', version).set('other', '2');
}

async function begin(version: string, machines = 3, settings = {}): Promise<void> {
  await publish(version, machines);
  await cluster.set({
    install: 'all',
    rollback: true,
    soakMs: minuteMs,
    settleMs: 1000,
    ...settings,
  });
}

async function undoStages(): Promise<string | undefined> {
  return (await cluster.rollout())?.canary?.undos?.map(({ stage }) => stage).join();
}

const untilUndo = (stages: string): Promise<void> =>
  cluster.until(async () => (await undoStages()) === stages);
const untilSoaking = (): Promise<void> =>
  cluster.until(async () => (await cluster.rollout())?.canary?.soakEndsAt != null);

async function expectAllServing(): Promise<void> {
  const { machines, maintenance } = await cluster.snapshot();
  expect([machines.size, maintenance.size]).toEqual([cluster.hosts.length, 0]);
}

afterEach(async () => {
  await cluster.stop();
  if (cluster.violations.length > 0) throw new Error(cluster.violations.join('\n'));
});

test.each([
  ['2-failing', 3, 'The installation has failed'],
  ['2-offline', 3, 'unreachable. Nothing answered'],
  ['2-crashing', 3, 'During the soak'],
  ['2-no-dpkg', 1, 'with the new packages'],
  ['2-no-ssh', 1, 'ssh.service'],
  ['2-crashing', 1, 'During the soak'],
])(
  '%s is taken back on one of %d, and skip and start install the rest',
  async (version, count, why) => {
    await begin(version, count);
    await untilUndo('done');
    await cluster.run(minuteMs);
    await expectAllServing();
    expect([cluster.installers, cluster.having('1').length, cluster.having('2', 'other')]).toEqual([
      ['m1'],
      count,
      [],
    ]);
    expect(await cluster.problems()).toEqual([
      expect.stringMatching(`^packages-stopped: .*${why}[^]* app ${version}[^]*serves again`),
    ]);
    await expect(cluster.act('accept')).rejects.toThrow('has to install');
    expect(await cluster.skip('app')).toMatchObject({ installedOn: [] });
    await cluster.act('start');
    await cluster.untilStage('done');
    expect([cluster.having('1').length, cluster.having('2', 'other').length]).toEqual([
      count,
      count,
    ]);
    expect(await cluster.problems()).toEqual([]);
    for (const { apt } of cluster.hosts) expect(await apt.undo.status()).toBeNull();
  },
);

test('undo ends a long soak, also while updates are paused', async () => {
  await begin('2', 3, { soakMs: 60 * minuteMs });
  await untilSoaking();
  await cluster.run(3 * minuteMs);
  expect(cluster.having('2')).toEqual(['m1']);
  await cluster.set({ isPaused: true });
  await cluster.act('undo');
  await expect(cluster.act('accept')).rejects.toThrow('is rolling the update back');
  await untilUndo('done');
  await expectAllServing();
  expect(cluster.having('2')).toEqual([]);
  await expect(cluster.act('undo')).rejects.toThrow('already');
});

test('a refused undo is contained, and a failed repair does not return to the bad version', async () => {
  await begin('2-crashing');
  await untilSoaking();
  const { undo } = cluster.host('m1').apt;
  undo.refusal = { code: 'sticky-program-ran', detail: 'db.service' };
  await untilUndo('failed');
  await cluster.run(minuteMs);
  expect([cluster.having('2-crashing'), await cluster.machine(1).up()]).toEqual([['m1'], []]);
  expect(await cluster.problems()).toEqual([expect.stringContaining('(db.service)')]);
  await expect(cluster.act('undo')).rejects.toThrow('db.service');
  undo.refusal = undefined;
  cluster.archive.set('app', '3-failing');
  await cluster.act('start');
  await untilUndo('failed');
  expect(await cluster.problems()).toEqual([expect.stringContaining('has failed too')]);
});

describe('a machine without room for its old files', () => {
  const noRoom = expect.stringMatching(/^updates-no-room: [^]*m1 installs no updates/);

  test.each([
    ['it has room', async () => void (cluster.host('m1').apt.undo.refusal = undefined)],
    ['the rollback is off', () => cluster.set({ rollback: false })],
  ])('is reported and waits until %s, while the others update', async (_, remedy) => {
    await publish('2');
    cluster.host('m1').apt.undo.refusal = { code: 'no-space' };
    await cluster.set({ install: 'all', soakMs: minuteMs, settleMs: 1000 });
    await cluster.untilStage('done');
    expect([cluster.having('1'), cluster.machine(1).bootId]).toEqual([['m1'], 'm1-boot-1']);
    expect(await cluster.problems()).toEqual([noRoom]);

    await remedy();
    await cluster.act('start');
    await cluster.untilStage('done');
    expect([cluster.having('2').length, await cluster.problems()]).toEqual([3, []]);
  });

  test('installs nothing and serves again if it finds that out after its drain', async () => {
    await begin('2', 3, { isPaused: true });
    await cluster.untilStage('waiting');
    cluster.host('m1').apt.undo.refusal = { code: 'no-space' };
    await cluster.set({ isPaused: false });
    await untilUndo('done');
    await expectAllServing();
    expect([cluster.installers, cluster.machine(1).bootId]).toEqual([[], 'm1-boot-1']);
    expect(await cluster.problems()).toContainEqual(noRoom);
    expect(JSON.stringify(await cluster.problems())).not.toMatch(/rolled|updates skip/);

    await cluster.act('start');
    await cluster.untilStage('done');
    expect(cluster.having('1')).toEqual(['m1']);
  });
});

test('a machine that is unhealthy on its old packages too stays drained, and reboots no more', async () => {
  await begin('2-failing', 2);
  await untilUndo('undoing');
  cluster.host('m1').apt.installed.set('unrelated', '1-no-ssh');
  await untilUndo('failed');
  await cluster.run(minuteMs);
  expect((await cluster.snapshot()).maintenance.get('m1')?.task?.type).toBe('drain');
  expect(cluster.machine(1).bootId).toBe('m1-boot-2');
});

test('an update that does not boot cannot be accepted, even if its undo is refused', async () => {
  await begin('2', 1);
  await cluster.until(() => cluster.machine(1).bootId === 'm1-boot-2');
  const { undo } = cluster.host('m1').apt;
  [undo.hasBootFailed, undo.refusal] = [true, { code: 'files-damaged' }];
  await untilUndo('failed');
  await expect(cluster.act('accept')).rejects.toThrow('boot with them');
});

test('two followers that fail together take the update back, which then needs a new soak', async () => {
  await begin('2', 4, { slots: 2 });
  const busy = () => cluster.hosts.filter(({ apt }) => apt.isBusy);
  await cluster.until(() => busy().length === 2);
  for (const { apt } of busy()) apt.installed.set('app', '2-offline');
  await untilUndo('done,done');
  await expectAllServing();
  expect(cluster.having('2')).toEqual(['m1']);
  expect((await cluster.rollout())?.canary?.packages).toEqual({ app: '2', other: '2' });
  await cluster.act('start');
  await untilSoaking();
});

describe('alerts about a canary with a crashing service', () => {
  const isExcused = async (): Promise<boolean> =>
    isRecoveringFromUpdate(await cluster.snapshot(), 'm1', cluster.clock.now());
  const fault = async () =>
    (await cluster.snapshot()).packageUpdates.get('default')?.canary?.soak?.faults?.[0];
  const untilFault = (): Promise<void> => cluster.until(async () => (await fault()) !== undefined);

  test('wait from the comparison with other instances until the rollback has ended', async () => {
    await begin('2-crashing');
    await untilSoaking();
    expect(await isExcused()).toBe(false);
    await untilFault();
    await cluster.until(async () => !(await isExcused()));
    expect(await undoStages()).toBe('done');
  });

  test('do not wait once the service has also crashed on the old packages', async () => {
    await begin('2');
    await untilSoaking();
    cluster.alsoCrashes = () => true;
    await cluster.until(async () => (await fault())?.cause === 'outage');
    expect(await isExcused()).toBe(false);
  });

  test('do not wait forever if the comparison never ends', async () => {
    await begin('2-crashing');
    await untilFault();
    const later = cluster.clock.now() + 21 * minuteMs;
    expect(isRecoveringFromUpdate(await cluster.snapshot(), 'm1', later)).toBe(false);
  });

  test('do not wait without rollbacks', async () => {
    await begin('2-crashing', 3, { rollback: false });
    await untilFault();
    expect(await isExcused()).toBe(false);
  });
});

test('a machine that never returns is excused only for a while, and can be given up', async () => {
  await begin('2-offline');
  await cluster.until(() => cluster.installers.length === 1);
  cluster.host('m1').apt.undo.refusal = { code: 'files-damaged' };
  await untilUndo('wanted');
  const snapshot = await cluster.snapshot();
  const isExcusedIn = (minutes: number): boolean =>
    isRecoveringFromUpdate(snapshot, 'm1', cluster.clock.now() + minutes * minuteMs);
  expect([isExcusedIn(15), isExcusedIn(21)]).toEqual([true, false]);
  await cluster.skip('app');
  await cluster.act('abandon');
  await cluster.act('start');
  await cluster.untilStage('installing', 'waiting');
  expect((await cluster.rollout())?.pending).toEqual(['m2', 'm3']);
});

/** Backdates the last freeze, because simulating six hours takes minutes. */
async function skipToNextFreeze(): Promise<void> {
  const stored = (await cluster.snapshot()).packageUpdates.get('default');
  if (stored === undefined) throw new Error('the group installs no packages');
  const older = { ...stored, frozenAt: stored.frozenAt - 6 * 60 * minuteMs };
  await cluster.call(({ units }) =>
    units.writePackageUpdates('default', older, stored.modRevision),
  );
  await cluster.run(minuteMs);
  expect((await cluster.rollout())?.frozenAt).toBeGreaterThan(stored.frozenAt);
}

test('a version that was taken back is not tried again, but a later one is', async () => {
  await begin('2-failing', 2);
  await untilUndo('done');
  await skipToNextFreeze();
  expect([cluster.installers, (await cluster.problems()).length]).toEqual([['m1'], 1]);
  cluster.archive.set('app', '3');
  await skipToNextFreeze();
  await cluster.untilStage('done');
  expect([cluster.having('3').length, await cluster.problems()]).toEqual([2, []]);
});

test('an abandoned update continues with a later version, although its canary is gone', async () => {
  await begin('2-offline');
  await cluster.until(() => cluster.installers.length === 1);
  cluster.host('m1').apt.undo.refusal = { code: 'files-damaged' };
  await untilUndo('wanted');
  await cluster.act('abandon');
  await skipToNextFreeze();
  expect((await cluster.rollout())?.stage).toBe('abandoned');
  cluster.archive.set('app', '3');
  await skipToNextFreeze();
  expect((await cluster.rollout())?.pending).toEqual(['m2', 'm3']);
});

test('a single server that has lost its network gets a second attempt, and no third', async () => {
  await begin('2-offline', 1);
  await untilUndo('done');
  expect((await cluster.rollout())?.canary).toHaveProperty('retryAt');
  await cluster.act('start');
  await cluster.until(() => cluster.installers.length === 2);
  await untilUndo('done');
  expect((await cluster.rollout())?.canary).not.toHaveProperty('retryAt');
});

async function withFaults(seed: number): Promise<void> {
  const random = new Random(seed);
  const bad = random.pick(['2-failing', '2-crashing']);
  await begin(bad);
  await cluster.until(() => cluster.installers.length === 1);
  if (random.chance(0.7)) await cluster.untilStage('stopped');
  const canary = cluster.host(cluster.installers[0]);
  const faults = [
    () => cluster.set({ isPaused: random.chance(0.5) }),
    () => cluster.act('undo'),
    // After a cancelled rollback, start would begin a repair, which has no way back.
    async () => ((await undoStages()) === 'failed' ? undefined : cluster.act('start')),
    () => cluster.changeLeader(),
    () => cluster.restartMusterd(canary),
    () => cluster.cutPower(canary),
    () => cluster.call((writer) => requestReboot(writer, canary.machine.id, {})),
    () => cluster.call((writer) => writeCordon(writer, canary.machine.id, null)),
    async () => {
      cluster.takeStoreAway(true);
      await cluster.run(random.between(1000, 20_000));
      cluster.takeStoreAway(false);
    },
  ];
  for (let i = 0; i < 6; i += 1) {
    // The API refuses what does not apply at the moment.
    await Promise.allSettled([random.pick(faults)()]);
    await cluster.run(random.between(0, 4000));
    expect(cluster.having(bad).length).toBeLessThan(2);
  }
  await cluster.run(20_000);
  await cluster.set({ isPaused: false });
  await cluster.until(async () => {
    const [undo] = (await cluster.rollout())?.canary?.undos ?? [];
    // An uncordon cancels the rollback, and a power cut fails its check.
    if (/uncordoned|booted again/.test(undo?.why ?? '')) await cluster.act('undo');
    return undo?.stage === 'done';
  });
  await expectAllServing();
  expect(cluster.having('1')).toHaveLength(3);
}

const firstSeed = Number(process.env['MUSTER_TEST_SEED'] ?? 1) * 100;
const seeds = Array.from({ length: 20 }, (_, i) => firstSeed + i);
const promise = 'under faults, all machines end in service with the old version';

test.each(seeds.slice(0, 1))(`${promise}: seed %d`, withFaults);
test.each(seeds.slice(1))(`[nightly] ${promise}: seed %d`, withFaults);
