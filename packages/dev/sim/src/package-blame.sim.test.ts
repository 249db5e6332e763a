import { requestDrain, writeCordon } from '@muster/control/machines/write-maintenance';
import { requestReboot } from '@muster/control/updates/write-reboot';
import type { PackageUpdates } from '@muster/core/model/package-updates';
import { withUpdateDefect } from './faults/planted.ts';
import type { UpdateDefect } from './faults/planted.ts';
import { PackageCluster } from './in-memory/package-cluster.ts';
import { Random } from './random.ts';

jest.setTimeout(600_000);

const minuteMs = 60_000;
// The fake systemd would count all starts towards its limit, and not only those of 10 s.
const service = '[Unit]\nStartLimitIntervalSec=0\n[Service]\nExecStart=/bin/app\nRestart=always\n';
let cluster: PackageCluster;
let defect: UpdateDefect;

beforeEach(() => {
  defect = {};
});
afterEach(async () => {
  await cluster.stop();
  if (cluster.violations.length > 0) throw new Error(cluster.violations.join('\n'));
});

/** Starts a cluster with up to two instances of `app@`, and publishes a version of its package. */
async function begin(version: string, machines: number): Promise<void> {
  cluster = new PackageCluster(machines);
  for (const machine of cluster.machines)
    machine.overrides = { alterCampaign: (campaign) => withUpdateDefect(campaign, defect) };
  await cluster.start();
  await deploy(service);
  cluster.archive.set('app', version);
}

async function deploy(file: string): Promise<void> {
  for (const name of ['app@1', 'app@2'].slice(0, cluster.machines.length))
    await cluster.write(`${name}.service`, file);
}

const turnOn = (more = {}): Promise<void> =>
  cluster.set({ install: 'all', rollback: true, soakMs: 2 * minuteMs, settleMs: 1000, ...more });
const canary = async () => (await cluster.rollout())?.canary;
const untilSoaking = (): Promise<void> =>
  cluster.until(async () => (await canary())?.soakEndsAt != null);
const untilUndo = (stage: string): Promise<void> =>
  cluster.until(async () => (await canary())?.undos?.[0]?.stage === stage);

/** Waits for the end of the soak, and returns why it has failed, or null. */
async function soakResult(): Promise<string | null> {
  await cluster.untilStage('stopped', 'installing', 'done');
  return (await canary())?.failure ?? null;
}

/** Lets all instances crash for this long, on the old packages too. */
async function outage(ms: number): Promise<void> {
  cluster.alsoCrashes = () => true;
  await cluster.run(ms);
  cluster.alsoCrashes = () => false;
}

/** Brings the second attempt forward, because simulating hours takes minutes. */
async function skipToRetry(): Promise<void> {
  const stored = (await cluster.snapshot()).packageUpdates.get('default');
  if (stored?.canary?.failure?.retryAt === undefined) throw new Error('no attempt is planned');
  const failure = { ...stored.canary.failure, retryAt: cluster.clock.now() + 5000 };
  const next = { ...stored, canary: { ...stored.canary, failure } };
  await cluster.call(({ units }) => units.writePackageUpdates('default', next, stored.modRevision));
  await untilSoaking();
}

/** A scenario returns the rule of the README that muster has broken, or null. */
type Scenario = () => Promise<string | null>;

async function sharedOutage(): ReturnType<Scenario> {
  await begin('2', 2);
  await turnOn();
  await untilSoaking();
  await outage(minuteMs);
  await cluster.changeLeader();
  await outage(2 * minuteMs);
  const { waitsFor, failure = null } = (await canary()) ?? {};
  if (failure !== null) return 'B1';
  expect(waitsFor).toEqual([expect.stringContaining('has also failed on the old packages')]);
  await cluster.run(5 * minuteMs);
  expect(cluster.installers).toEqual(['m1']);
  return (await soakResult()) && 'B1';
}

async function badDeploy(): ReturnType<Scenario> {
  await begin('2', 1);
  await turnOn();
  await untilSoaking();
  await deploy(`${service}Environment=BAD=1\n`);
  await outage(3 * minuteMs);
  if ((await cluster.rollout())?.stage !== 'soaking') return 'B1';
  await deploy(service);
  return (await soakResult()) && 'B1';
}

async function badUpdate(): ReturnType<Scenario> {
  await begin('2-crashing', 1);
  await turnOn();
  await untilUndo('done');
  expect(await cluster.problems()).toEqual([expect.stringContaining('During the soak')]);
  await skipToRetry();
  await untilUndo('done');
  expect([cluster.installers, cluster.having('1')]).toEqual([['m1', 'm1'], ['m1']]);
  return (await canary())?.retryAt === undefined ? null : 'B3';
}

async function spreadingCrashes(): ReturnType<Scenario> {
  await begin('2-crashing', 2);
  await turnOn();
  await untilSoaking();
  cluster.alsoCrashes = () => cluster.having('2-crashing').length > 0;
  await cluster.run(17 * minuteMs);
  if (cluster.having('2-crashing').length > 0) return 'B2';
  await untilUndo('done');
  expect((await canary())?.failure).toContain('has failed on other machines too');
  return null;
}

async function drainAndReboot(): ReturnType<Scenario> {
  await begin('2', 2);
  await cluster.set({ settleMs: 1000 });
  await cluster.call((writer) => requestDrain(writer, 'm2', {}));
  await cluster.run(20_000);
  await cluster.call((writer) => requestReboot(writer, 'm2', {}));
  await cluster.until(async () => !(await cluster.snapshot()).maintenance.get('m2')?.task);
  await cluster.call((writer) => writeCordon(writer, 'm2', { reason: 'a new disk' }));
  await cluster.call((writer) => requestReboot(writer, 'm1', {}));
  await cluster.run(minuteMs);
  if (cluster.machine(1).bootId !== 'm1-boot-1') return 'B4';
  await cluster.call((writer) => writeCordon(writer, 'm2', null));
  await cluster.until(() => cluster.machine(1).bootId === 'm1-boot-2');
  expect(await cluster.machine(2).up()).toHaveLength(2);
  return null;
}

test.each<[string, Scenario]>([
  ['an outage of all instances is not blamed, and the soak begins again', sharedOutage],
  ['a bad deploy on a single server is not blamed', badDeploy],
  ['a bad update is tried twice, and no more', badUpdate],
  ['an update that makes the other machines crash too is taken back', spreadingCrashes],
  ['a drained machine that has rebooted keeps the other one from rebooting', drainAndReboot],
])('%s', async (_, scenario) => {
  expect(await scenario()).toBeNull();
});

type Soak = NonNullable<NonNullable<PackageUpdates['canary']>['soak']>;

function inSoak(change: (soak: Soak) => Partial<Soak>): UpdateDefect {
  return {
    packages: (updates) => {
      const { canary: stored } = updates;
      if (stored?.soak === undefined) return updates;
      return {
        ...updates,
        canary: { ...stored, soak: { ...stored.soak, ...change(stored.soak) } },
      };
    },
  };
}

const backdated = (ms: number): UpdateDefect =>
  inSoak(({ faults }) => ({
    ...(faults && { faults: faults.map((each) => ({ ...each, since: each.since - ms })) }),
  }));

test.each<[string, string, Scenario, UpdateDefect]>([
  ['has no patience with an outage', 'B1', sharedOutage, backdated(15 * minuteMs)],
  [
    'does not note the unit files',
    'B1',
    badDeploy,
    {
      packages: ({ canary: stored, ...updates }) => {
        if (stored === undefined) return updates;
        const { unitFiles: _unitFiles, ...rest } = stored;
        return { ...updates, canary: rest };
      },
    },
  ],
  [
    'waits for an outage without a limit',
    'B2',
    spreadingCrashes,
    inSoak(({ faults }) => ({
      ...(faults && { faults: faults.map((each) => ({ ...each, cause: 'deploy' })) }),
    })),
  ],
  [
    'forgets a failed soak',
    'B3',
    badUpdate,
    { packages: ({ failedSoak: _failed, ...rest }) => rest },
  ],
  [
    'forgets that a machine was drained',
    'B4',
    drainAndReboot,
    {
      maintenance: ({ cordon, ...record }) => ({
        ...record,
        ...(cordon && { cordon: { origin: cordon.origin } }),
      }),
    },
  ],
])('[nightly] a leader that %s breaks %s', async (_, rule, scenario, planted) => {
  defect = planted;
  expect(await scenario()).toBe(rule);
});

test('after a false alarm on a single server, the second attempt comes in the next window', async () => {
  await begin('2', 1);
  const opensAt = cluster.clock.now() - (cluster.clock.now() % minuteMs);
  await turnOn({ window: `${new Date(opensAt).toISOString().slice(11, 16)}/4h` });
  await untilSoaking();
  await outage(2 * minuteMs);
  await untilUndo('done');
  expect((await canary())?.retryAt).toBe(opensAt + 24 * 60 * minuteMs);
  await skipToRetry();
  expect(await soakResult()).toBeNull();
  expect([cluster.having('2'), await cluster.problems()]).toEqual([['m1'], []]);
});

test.each(['undo', 'abandon'] as const)('%s cancels the second attempt', async (action) => {
  await begin('2-crashing', 1);
  await turnOn({ settleMs: 10_000 });
  await cluster.untilStage('stopped');
  expect((await canary())?.retryAt).toBeGreaterThanOrEqual(cluster.clock.now() + 59 * minuteMs);
  await cluster.act(action);
  await untilUndo('done');
  expect((await canary())?.retryAt).toBeUndefined();
  const [{ why } = { why: '' }] = (await cluster.updates()).machines;
  expect(why === 'it has rolled its update back').toBe(action === 'undo');
});

test('a deploy does not hide a bad update if the new version works on the old packages', async () => {
  await begin('2-crashing', 2);
  await turnOn();
  await untilSoaking();
  await deploy(`${service}Environment=GOOD=1\n`);
  expect(await soakResult()).toContain('During the soak, app@');
});

test('[nightly] an outage during the check after the reboot is left to the soak', async () => {
  await begin('2', 2);
  await cluster.write('all.service', `${service}[X-Fleet]\nGlobal=yes\n`);
  await turnOn({ settleMs: 4 * minuteMs });
  await cluster.until(() => cluster.machine(1).bootId === 'm1-boot-2');
  await outage(6 * minuteMs);
  await untilSoaking();
  expect(await soakResult()).toBeNull();
});

test('[nightly] a single server whose service also fails after the rollback tries again', async () => {
  await begin('2', 1);
  await turnOn({ settleMs: 3 * minuteMs });
  await untilSoaking();
  cluster.alsoCrashes = () => true;
  await untilUndo('failed');
  await outage(0);
  await cluster.run(11 * minuteMs);
  await skipToRetry();
  expect(await soakResult()).toBeNull();
});

test('[nightly] crashes that an update has caused elsewhere do not excuse its second attempt', async () => {
  await spreadingCrashes();
  await skipToRetry();
  await untilUndo('done');
  expect([cluster.having('1').length, (await canary())?.retryAt]).toEqual([2, undefined]);
});

test.each([
  ['keep restarting', ['app@1', 'app@2'], service],
  ['stay down', ['app@1', 'app@2'], '[Service]\nExecStart=/bin/app\n'],
  ['are global', ['all'], `${service}[X-Fleet]\nGlobal=yes\n`],
])(
  '[nightly] instances that crash at once everywhere and %s do not hold the rollback up',
  async (_, names, file) => {
    await begin('2', 3);
    for (const name of names) await cluster.write(`${name}.service`, file);
    await turnOn();
    await untilSoaking();
    cluster.crashAfterMs = 0;
    cluster.alsoCrashes = (unit) =>
      cluster.having('2').length > 0 && names.includes(unit.replace('.service', ''));
    await cluster.untilStage('stopped');
    await untilUndo('done');
    expect(cluster.having('1')).toHaveLength(3);
  },
);

test('[nightly] the third outage of a service within one soak is blamed', async () => {
  await begin('2', 2);
  await turnOn({ soakMs: 60 * minuteMs });
  await untilSoaking();
  for (let i = 0; i < 3; i += 1) {
    await cluster.until(async () => (await canary())?.waitsFor === undefined);
    await cluster.run(minuteMs);
    expect((await canary())?.failure).toBeNull();
    await outage(2 * minuteMs);
  }
  await cluster.run(minuteMs);
  expect((await canary())?.failure).toContain('keeps failing on other machines too');
});

const firstSeed = Number(process.env['MUSTER_TEST_SEED'] ?? 1) * 100;
const seeds = Array.from({ length: 10 }, (_, i) => firstSeed + i);

test.each(seeds)(
  '[nightly] with outages, deploys and new leaders, only a bad update is blamed: seed %d',
  async (seed) => {
    const random = new Random(seed);
    const version = random.pick(['2', '2-crashing']);
    await begin(version, random.pick([2, 3]));
    await turnOn({ soakMs: 5 * minuteMs });
    await untilSoaking();
    const faults = [
      () => outage(random.between(10_000, 3 * minuteMs)),
      () => deploy(`${service}Environment=SEED=${seed}\n`),
      () => cluster.changeLeader(),
      () => cluster.restartMusterd(random.pick(cluster.hosts)),
    ];
    for (let i = 0; i < 3; i += 1) {
      await random.pick(faults)();
      await cluster.run(random.between(0, 20_000));
    }
    expect((await soakResult()) !== null).toBe(version === '2-crashing');
  },
);
