import { PackageCluster } from './in-memory/package-cluster.ts';
import { Random } from './random.ts';

jest.setTimeout(600_000);

const minuteMs = 60_000;
const service = '[Service]\nExecStart=/bin/app\nRestart=always\n';
let cluster: PackageCluster;

afterEach(async () => {
  await cluster.stop();
  if (cluster.violations.length > 0) throw new Error(cluster.violations.join('\n'));
});

/** Starts a cluster. The last of several machines stands for a worker, and never leads. */
async function begin(machines: number, dropsProbe?: PackageCluster['dropsProbe']): Promise<void> {
  cluster = new PackageCluster(machines);
  if (dropsProbe !== undefined) cluster.dropsProbe = dropsProbe;
  const alterCampaign = () => ({ lead: () => Promise.resolve(null) });
  if (machines > 1) cluster.machine(machines).overrides = { alterCampaign };
  await cluster.start();
}

/** Publishes a version that only the last machine needs. */
async function update(version: string, soakMs = minuteMs): Promise<void> {
  for (const { apt } of cluster.hosts.slice(0, -1)) apt.installed.delete('app');
  cluster.archive.set('app', version);
  await cluster.set({ install: 'all', rollback: true, soakMs, settleMs: 1000 });
}

const canary = async () => (await cluster.rollout())?.canary;
const untilSoaking = () => cluster.until(async () => (await canary())?.soakEndsAt != null);

/** Waits for the verdict on the canary, and returns why it has failed, or null. */
async function verdict(): Promise<string | null> {
  await cluster.untilStage('stopped', 'done');
  return (await canary())?.failure ?? null;
}

describe('status', () => {
  const unanswered = [expect.stringMatching(/^api-unreachable: /)];

  test('reports a machine that no longer answers, across a new leader and a reboot', async () => {
    await begin(3);
    cluster.dropsProbe = (_, to) => to === 'm3';
    await cluster.run(2 * minuteMs);
    expect(await cluster.problems()).toEqual(unanswered);
    await cluster.cutPower(cluster.host('m3'));
    await cluster.run(15_000);
    await cluster.changeLeader();
    await cluster.run(15_000);
    expect(await cluster.problems()).toEqual(unanswered);
    cluster.dropsProbe = () => false;
    await cluster.run(minuteMs);
    expect(await cluster.problems()).toEqual([]);
  });

  test('ignores lost probes and a machine behind NAT, and writes nothing for them', async () => {
    let probes = 0;
    await begin(3, (_, to) => to === 'm3' || (probes += 1) % 3 !== 1);
    const { writes } = cluster.store;
    await cluster.run(5 * minuteMs);
    expect(probes).toBeGreaterThan(9);
    expect([await cluster.problems(), cluster.store.writes]).toEqual([[], writes]);
  });

  test('writes nothing when a machine that is no canary has rebooted', async () => {
    await begin(2);
    const { reachability } = await cluster.snapshot();
    expect(reachability?.machines).toHaveLength(1);
    await cluster.cutPower(cluster.host('m2'));
    await cluster.run(minuteMs);
    expect((await cluster.snapshot()).reachability).toEqual(reachability);
  });

  test('names a leader that is cut off, whose canary neither fails nor passes', async () => {
    await begin(3);
    await update('2');
    await untilSoaking();
    cluster.dropsProbe = () => true;
    await cluster.run(3 * minuteMs);
    expect(await cluster.problems()).toEqual([expect.stringContaining('any other machine')]);
    expect((await cluster.rollout())?.stage).toBe('soaking');
    cluster.dropsProbe = () => false;
    expect(await verdict()).toBeNull();
  });
});

test('a canary that closes shortly before the end of its soak fails', async () => {
  await begin(2);
  await update('2');
  await untilSoaking();
  await cluster.run(40_000);
  cluster.dropsProbe = () => true;
  expect(await verdict()).toBe('During the soak, the leader can no longer connect to its API.');
});

test('a canary whose port opens late after its boot waits, and then passes', async () => {
  await begin(2);
  await update('2');
  await cluster.until(() => cluster.host('m2').apt.isBusy);
  cluster.dropsProbe = () => true;
  await cluster.run(3 * minuteMs);
  expect([cluster.machine(2).bootId, (await canary())?.soakEndsAt]).toEqual(['m2-boot-2', null]);
  cluster.dropsProbe = () => false;
  expect(await verdict()).toBeNull();
});

test('a canary that leads does not pass while it has lost all other machines', async () => {
  await begin(2);
  cluster.host('m2').apt.installed.delete('app');
  cluster.archive.set('app', '2');
  await cluster.set({ install: 'all', rollback: true, soakMs: 2 * minuteMs, settleMs: 1000 });
  await untilSoaking();
  cluster.store.outage(true, 'm2');
  await cluster.run(4 * minuteMs);
  expect((await cluster.rollout())?.stage).toBe('soaking');
  cluster.store.outage(false, 'm2');
  expect(await verdict()).toBeNull();
});

test('a canary that was closed before the installation passes', async () => {
  await begin(3);
  cluster.dropsProbe = (_, to) => to === 'm3';
  await cluster.run(2 * minuteMs);
  await update('2');
  expect(await verdict()).toBeNull();
});

test.each([
  ['recovers', [], null],
  ['stays failed', ['cron.service'], 'During the soak, cron.service of the host has failed.'],
])('a soak waits for the next report on a unit of the host that %s', async (_, later, expected) => {
  await begin(2);
  await update('2', 2 * minuteMs);
  await untilSoaking();
  cluster.failedOnHosts = ['cron.service'];
  await cluster.until(async () => {
    const { system } = (await cluster.snapshot()).machines.get('m2') ?? {};
    return system?.failedUnits?.length === 1;
  });
  cluster.failedOnHosts = later;
  expect(await verdict()).toBe(expected);
});

test('a soak that ends before the failure of a host unit is confirmed does not pass', async () => {
  await begin(2);
  await update('2', 65_000);
  await untilSoaking();
  cluster.failedOnHosts = ['cron.service'];
  expect(await verdict()).toBe('During the soak, cron.service of the host has failed.');
});

async function withDestroyedUnits(seed: number): Promise<void> {
  const random = new Random(seed);
  await begin(random.pick([1, 2, 3]));
  const { id, systemd } = cluster.machine(cluster.machines.length);
  await update('2', 3 * minuteMs);
  await untilSoaking();
  for (let i = 0; i < 8; i += 1) {
    const name = `typo${i}.service`;
    await cluster.write(name, `[Service]\nExecStart=/bin/typo${i}\n[X-Fleet]\nMachineID=${id}\n`);
    await cluster.clock.advance(random.between(500, 3000));
    systemd.exit(name, 1);
    await cluster.clock.advance(random.between(0, 3000));
    await cluster.destroy(name);
    const { machines, packageUpdates } = await cluster.snapshot();
    expect(packageUpdates.get('default')?.canary?.failure?.why).toBeUndefined();
    expect(machines.get(id)?.system?.failedUnits).toEqual([]);
  }
  expect(await verdict()).toBeNull();
}

async function withClosedCanary(seed: number): Promise<void> {
  const random = new Random(seed);
  await begin(random.pick([2, 3, 4]));
  const last = cluster.host(`m${cluster.machines.length}`);
  await cluster.write('app@1.service', service);
  const version = random.pick(['2-closed', '2-closed', '2']);
  cluster.dropsProbe = () => random.chance(0.05);
  await update(version, random.pick([1000, minuteMs]));
  for (let i = 0; i < 2; i += 1) {
    await cluster.run(random.between(1000, minuteMs));
    await (random.chance(0.5) ? cluster.changeLeader() : cluster.restartMusterd(last));
  }
  const isClosed = version === '2-closed';
  expect(await verdict()).toEqual(isClosed ? expect.stringContaining('connect to its API') : null);
  await cluster.until(() => !last.apt.has('-closed'));
}

const firstSeed = Number(process.env['MUSTER_TEST_SEED'] ?? 1) * 100;
const seeds = (from: number, count: number): number[] =>
  Array.from({ length: count }, (_, i) => firstSeed + from + i);

describe.each([
  ['units that are destroyed during a soak do not fail it', withDestroyedUnits],
  ['a canary is rolled back only if it is closed to incoming connections', withClosedCanary],
])('%s', (_, simulate) => {
  test.each(seeds(0, 1))('seed %d', simulate);
  test.each(seeds(1, 17))('[nightly] seed %d', simulate);
});
