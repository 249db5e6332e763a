import { PackageCluster } from './in-memory/package-cluster.ts';

jest.setTimeout(300_000);

const minuteMs = 60_000;
let cluster: PackageCluster;

/** Starts three machines with Debian 12. The next release has this version of `app`. */
async function begin(version: string): Promise<void> {
  cluster = new PackageCluster(3);
  await cluster.start();
  for (const name of ['app@1', 'app@2'])
    await cluster.write(`${name}.service`, '[Service]\nExecStart=/bin/app\nRestart=always\n');
  for (const { apt } of cluster.hosts) apt.installed.set('base-files', '12');
  cluster.nextRelease.set('app', version);
  await cluster.set({ install: 'all', rollback: true, soakMs: minuteMs, settleMs: 1000 });
  await cluster.untilStage('done');
}

const upgrade = (): Promise<void> => cluster.set({ release: 'trixie', upgrade: {} });
const upgraded = (): string[] => cluster.having('13', 'base-files');
const untilSoaking = (): Promise<void> =>
  cluster.until(async () => (await cluster.rollout())?.canary?.soakEndsAt != null);
const untilEnded = (): Promise<void> =>
  cluster.until(async () => (await cluster.rollout())?.failedUpgrade !== undefined);
const untilUndoFails = (): Promise<void> =>
  cluster.until(async () => (await cluster.rollout())?.canary?.undos?.[0]?.stage === 'failed');

afterEach(async () => {
  await cluster.stop();
  if (cluster.violations.length > 0) throw new Error(cluster.violations.join('\n'));
});

test('after an undo the old release gets its updates, and only a new command tries again', async () => {
  await begin('2-crashing');
  await cluster.write(
    'db.service',
    '[Service]\nExecStart=/bin/db\n[X-Fleet]\nSticky=yes\nMachineID=m1\n',
  );
  cluster.archive.set('app', '1.1');
  await upgrade();
  await untilEnded();
  expect([cluster.installers[0], upgraded()]).toEqual([expect.not.stringMatching('m1'), []]);
  cluster.nextRelease.set('app', '3');
  await cluster.until(() => cluster.having('1.1').length === 3);
  await cluster.untilStage('done');
  await cluster.act('start');
  await cluster.untilStage('done');
  expect(upgraded()).toEqual([]);
  expect(await cluster.problems()).toEqual([
    expect.stringMatching(/^release-upgrade-failed: During the soak[^]*serves again/),
  ]);
  await upgrade();
  await cluster.until(() => upgraded().length === 3);
  await cluster.untilStage('done');
  expect(await cluster.problems()).toEqual([]);
});

test('no machine begins if one refuses, and the old release gets its updates', async () => {
  await begin('2');
  cluster.host('m3').apt.upgradeRefusal = 'It has no room.';
  cluster.archive.set('app', '1.1');
  await upgrade();
  await cluster.until(() => cluster.having('1.1').length === 3);
  await cluster.untilStage('done');
  expect(upgraded()).toEqual([]);
  expect(await cluster.problems()).toEqual([
    expect.stringMatching(/^release-upgrade-failed: m3: It has no room/),
  ]);
  await cluster.set({ release: null });
  expect(await cluster.problems()).toEqual([]);
});

test('a later machine that loses its network ends the upgrade, and the canary keeps it [nightly]', async () => {
  await begin('2');
  const { apt } = cluster.host('m2');
  await upgrade();
  await untilSoaking();
  await expect(cluster.skip('app')).rejects.toThrow('cannot leave packages out');
  await cluster.act('accept');
  await cluster.until(() => upgraded().includes('m2'));
  apt.installed.set('app', '2-offline');
  await untilEnded();
  await cluster.run(5 * minuteMs);
  expect([cluster.installers, upgraded()]).toEqual([['m1', 'm2'], ['m1']]);
  expect(await cluster.rollout()).toMatchObject({
    stage: 'done',
    failedUpgrade: { machines: ['m2'] },
  });
});

test('an abandoned upgrade is not taken up again for a later version [nightly]', async () => {
  await begin('2-crashing');
  await upgrade();
  await untilSoaking();
  cluster.host('m1').apt.undo.refusal = { code: 'sticky-program-ran', detail: 'db.service' };
  await untilUndoFails();
  expect((await cluster.problems()).join()).toContain('(db.service)');
  cluster.nextRelease.set('app', '3');
  cluster.archive.set('app', '1.1');
  await cluster.act('abandon');
  await cluster.until(() => cluster.having('1.1').length === 2);
  expect(upgraded()).toEqual(['m1']);
});

test('start repairs a canary that could not undo, and the others follow [nightly]', async () => {
  await begin('2-crashing');
  await upgrade();
  await untilSoaking();
  cluster.host('m1').apt.undo.refusal = { code: 'sticky-program-ran', detail: 'db.service' };
  await untilUndoFails();
  expect((await cluster.problems()).join()).toContain('(db.service)');
  cluster.nextRelease.set('app', '3');
  await cluster.act('start');
  await cluster.until(() => cluster.having('3').length === 3);
  expect(cluster.installers.slice(0, 2)).toEqual(['m1', 'm1']);
});

test.each([{ release: null }, { install: 'security' }] as const)(
  '%j during the soak keeps the others on their release [nightly]',
  async (patch) => {
    await begin('2');
    await upgrade();
    await untilSoaking();
    await cluster.set(patch);
    await cluster.set({ install: 'all' });
    await cluster.run(5 * minuteMs);
    expect([upgraded(), (await cluster.rollout())?.stage]).toEqual([['m1'], 'done']);
  },
);

test('a machine that has missed the upgrade follows with the next freeze, but without --force [nightly]', async () => {
  await begin('2');
  await cluster.set({ release: 'trixie', upgrade: { isForced: true } });
  await cluster.until(() => upgraded().length === 3);
  await cluster.untilStage('done');
  await cluster.act('start');
  await cluster.untilStage('done');
  expect((await cluster.rollout())?.upgrade).toEqual({});
  cluster.host('m3').apt.installed.set('base-files', '12').set('app', '1');
  await cluster.act('start');
  await cluster.until(() => upgraded().length === 3);
});
