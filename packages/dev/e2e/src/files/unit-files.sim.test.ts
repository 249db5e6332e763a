import { requestDrain } from '@muster/control/machines/write-maintenance';
import { FilesNoSpaceError } from '@muster/core/files/errors';
import { makeManifest } from '@muster/core/files/manifest';
import type { Manifest } from '@muster/core/files/manifest';
import type { BundleMountHost } from '@muster/core/interfaces/bundle-store';
import { describeDownload } from '@muster/core/model/unit-state';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';
import { offlineMs } from '@muster/sim/in-memory/musterd';
import { FakeContainers } from '@muster/systemd/fake/fake-containers';
import { FakeSupply } from './fake-supply.ts';

const bundle = (size: number): Manifest =>
  makeManifest([
    { type: 'folder', path: '' },
    { type: 'file', path: 'web', size, sha256: 'a'.repeat(64), isExecutable: true },
  ]);
const [v1, v2, large] = [bundle(1), bundle(2), bundle(31 * 2 ** 20)];
const sleeper = '[Service]\nExecStart=/bin/sleep infinity\nRestart=always\n';
const web = ({ digest }: Manifest, fleet = '', body = sleeper): string =>
  `${body}[X-Fleet]\nFiles=dist:/opt/shop\n${fleet}\n[X-Files]\nTree=sha256:${digest}:/opt/shop\n`;
const bind = ({ digest }: Manifest): string => `BindReadOnlyPaths=/store/${digest}:/opt/shop\n`;

let cluster: MemoryCluster;
let supply: FakeSupply;
let atDestination: Awaited<ReturnType<BundleMountHost['look']>>;
let isStatFailing: boolean;
let mountPoint: string;

/** `supply` is that of the last machine. */
async function begin(machines = 1): Promise<void> {
  cluster = new MemoryCluster(machines);
  atDestination = 'creatable';
  isStatFailing = false;
  mountPoint = 'inode';
  for (const machine of cluster.machines) {
    const own = new FakeSupply(cluster.clock);
    supply = own;
    supply.offer(v1);
    supply.offer(large);
    machine.containers = new FakeContainers(cluster.clock);
    machine.containers.registry.set('web:1', 10_000);
    const written = new Map<string, string>();
    const write = machine.systemd.writeFile.bind(machine.systemd);
    machine.systemd.writeFile = (unit, file) => (written.set(unit, file.text), write(unit, file));
    const unitHost: BundleMountHost = {
      isUserManager: false,
      specifiers: {},
      ownDirectories: [],
      hostsFile: '/run/muster/hosts',
      provideHostsFile: () => undefined,
      look: async () => atDestination,
      identityOf: async (path) => {
        if (isStatFailing) return null;
        return path === '/opt/shop' ? mountPoint : own.identityOf(path);
      },
      isNoexec: () => false,
      writtenText: (unit) => written.get(unit) ?? null,
      markAdapted: (text) => text,
    };
    machine.files = { bundles: supply, unitHost };
  }
  await cluster.start();
}
afterEach(() => cluster.stop());

const jobs = (machine = 1): string[] =>
  cluster.machine(machine).systemd.asked.map(({ type }) => type);
const state = async () => (await cluster.states('web.service'))[0];
const runsWith = () => cluster.machine(1).systemd.peek('web.service')?.startedWith;

describe('a unit that runs with files', () => {
  beforeEach(async () => {
    await begin();
    await cluster.write('web.service', web(v1));
  });

  test('runs on during a fetch, whose progress is written every few seconds', async () => {
    expect(runsWith()).toContain(bind(v1));
    await cluster.write('web.service', web(large));
    let writes = 0;
    cluster.onCommit = (keys) => (writes += keys.filter((key) => key.includes('state/')).length);
    await cluster.clock.advance(12_000);
    expect(describeDownload(await state())).toBe('fetching /opt/shop (12M of 31M)');
    expect([writes, jobs()]).toEqual([4, ['start']]);
    await cluster.clock.advance(20_000);
    expect([jobs(), describeDownload(await state())]).toEqual([['start', 'restart'], null]);
    expect(runsWith()).toContain(bind(large));
  });

  test.each([
    ['files-unavailable', 'no machine with it answers', null],
    ['files-no-space', 'the disk is full', new FilesNoSpaceError('the disk is full')],
  ])('runs on after %s, and changes as soon as it can', async (code, why, error) => {
    if (error !== null) supply.offer(v2, error);
    await cluster.write('web.service', web(v2));
    await cluster.clock.advance(100_000);
    expect(await state()).toMatchObject({
      activeState: 'active',
      problem: `cannot fetch /opt/shop: ${why}. It runs on as it was`,
      problemDetails: { code },
    });
    expect(jobs()).toEqual(['start']);
    supply.offer(v2);
    await cluster.clock.advance(500);
    expect([jobs(), (await state())?.problem]).toEqual([['start', 'restart'], null]);
  });

  test.each<[typeof atDestination, string]>([
    ['file', '/opt/shop is a file on this machine, but Files= brings a folder'],
    [{ obstacle: '/opt is read-only' }, 'cannot create /opt/shop for Files=, because /opt is'],
  ])('is not stopped for a destination that is %j', async (found, why) => {
    atDestination = found;
    supply.offer(v2);
    await cluster.write('web.service', web(v2));
    expect([jobs(), (await state())?.problem]).toEqual([['start'], expect.stringContaining(why)]);
  });

  test('is not restarted for [X-Fleet], nor by the next musterd', async () => {
    await cluster.write('web.service', web(v1, 'Reschedule=never').replace('=dist', '=build'));
    await cluster.machine(1).kill(1_000);
    cluster.machine(1).start();
    await cluster.clock.advance(40_000);
    expect([jobs(), (await state())?.problem]).toEqual([['start'], null]);
  });

  test('is neither restarted nor healed without its bundle', async () => {
    supply.present.clear();
    supply.offer(v1, new Error('nobody has it'));
    await cluster.changeCounters('web.service', ({ restarts }) => ({ restarts: restarts + 1 }));
    expect(jobs()).toEqual(['start']);
    supply.offer(v1);
    await cluster.clock.advance(5_000);
    expect(jobs()).toEqual(['start', 'restart']);
    supply.present.clear();
    supply.offer(v1, new Error('nobody has it'));
    await cluster.machine(1).systemd.stop('web.service');
    await cluster.clock.advance(60_000);
    expect(await cluster.where('web.service')).toEqual([]);
    expect((await state())?.problem).toBe('cannot fetch /opt/shop: nobody has it');
    supply.offer(v1);
    await cluster.clock.advance(2_000);
    expect(await cluster.where('web.service')).toEqual([1]);
  });

  test('says that its files are gone, and is restarted once when they are back', async () => {
    supply.present.clear();
    await cluster.clock.advance(40_000);
    expect((await state())?.problem).toMatch(/^its files were removed from this machine/);
    expect([jobs(), (await state())?.problemDetails?.code]).toEqual([
      ['start'],
      'files-unavailable',
    ]);
    supply.put(v1);
    await cluster.clock.advance(2_000);
    expect([jobs(), (await state())?.problem]).toEqual([['start', 'restart'], null]);
    await cluster.clock.advance(100_000);
    expect(jobs()).toHaveLength(2);
  });

  test('is restarted by the next musterd for files that were replaced', async () => {
    await cluster.machine(1).kill(1_000);
    supply.put(v1);
    // The restart needs a leader, and the lease of the dead one does not end by itself.
    cluster.store.expireLease('m1');
    cluster.machine(1).start();
    await cluster.clock.advance(100_000);
    expect([jobs(), (await state())?.problem]).toEqual([['start', 'restart'], null]);
  });

  test('causes no writes while the restart for replaced files fails', async () => {
    atDestination = 'file';
    supply.put(v1);
    await cluster.clock.advance(5_000);
    let writes = 0;
    cluster.onCommit = (keys) => (writes += keys.filter((key) => key.includes('web')).length);
    await cluster.clock.advance(60_000);
    expect([writes, jobs()]).toEqual([0, ['start']]);
    atDestination = 'folder';
    await cluster.clock.advance(60_000);
    expect([jobs(), (await state())?.problem]).toEqual([['start', 'restart'], null]);
  });

  test('starts after a boot without etcd, but another one whose bundle is gone does not', async () => {
    supply.offer(v2);
    await cluster.write('other.service', web(v2));
    await cluster.clock.advance(15_000);
    await cluster.machine(1).kill();
    supply.present.delete(v2.digest);
    for (const each of [v1, v2]) supply.offer(each, new Error('etcd is away'));
    cluster.store.outage(true);
    cluster.machine(1).reboot();
    cluster.machine(1).start();
    await cluster.clock.advance(offlineMs + 30_000);
    expect(await cluster.machine(1).up()).toEqual(['web.service']);
  });
});

test('a store that could not be read at the start of a service causes no restart', async () => {
  await begin();
  isStatFailing = true;
  await cluster.write('web.service', web(v1));
  await cluster.clock.advance(5_000);
  isStatFailing = false;
  await cluster.clock.advance(100_000);
  expect([jobs(), (await state())?.problem]).toEqual([['start'], null]);
});

test('a service whose mount point is removed is restarted', async () => {
  await begin();
  await cluster.write('web.service', web(v1));
  mountPoint = '';
  await cluster.clock.advance(60_000);
  expect(jobs()).toEqual(['start', 'restart']);
});

test('files get a new time when they replace others, here or on another machine', async () => {
  await begin(2);
  const pin = `MachineID=${cluster.machine(2).id}`;
  await cluster.write('web.service', web(v1, pin));
  expect(supply.touched).toEqual([]);
  await cluster.write('web.service', web(large, pin));
  await cluster.clock.advance(40_000);
  expect(supply.touched).toContainEqual([large.digest, v1.digest]);
  await cluster.write('other.service', web(v1));
  await requestDrain(
    {
      units: cluster.machine(1).registry.units,
      clock: cluster.clock,
      origin: { by: 'test' },
      signal: new AbortController().signal,
    },
    cluster.machine(1).id,
    {},
  );
  await cluster.clock.advance(20_000);
  expect(supply.touched).toContainEqual([v1.digest, null]);
});

test('replaced files restart one instance at a time, and no job', async () => {
  await begin();
  const { prober, systemd } = cluster.machine(1);
  let isWell = true;
  prober.probe = async () => (isWell ? { type: 'passed' } : { type: 'void', reason: 'not yet' });
  const fleet = 'MaxUnavailable=1\nCheck=exec /opt/shop/web check';
  for (const name of ['web@1', 'web@2']) await cluster.write(`${name}.service`, web(v1, fleet));
  const job = '[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n';
  await cluster.write('job.service', web(v1, '', job));
  await cluster.clock.advance(20_000);
  const restarted = () =>
    systemd.asked.flatMap(({ type, unit }) => (type === 'restart' ? unit : []));
  isWell = false;
  supply.put(v1);
  await cluster.clock.advance(20_000);
  expect(restarted()).toEqual(['web@1.service']);
  expect((await cluster.states('web@2.service'))[0]?.problemDetails?.code).toBe('files-replaced');
  isWell = true;
  await cluster.clock.advance(100_000);
  expect(restarted()).toEqual(['web@1.service', 'web@2.service']);
  expect((await cluster.states('job.service'))[0]?.problem).toBeNull();
});

test('the command of a check gets the files of the version that runs', async () => {
  await begin();
  const { prober } = cluster.machine(1);
  const texts: string[] = [];
  prober.probe = async ({ text }) => (texts.push(text), { type: 'passed' });
  await cluster.write('web.service', web(v1, 'Check=exec /opt/shop/web check'));
  await cluster.write('web.service', web(large, 'Check=exec /opt/shop/web check'));
  await cluster.clock.advance(20_000);
  expect([...new Set(texts)]).toEqual([expect.stringContaining(bind(v1))]);
  await cluster.clock.advance(20_000);
  expect(texts.at(-1)).toContain(bind(large));
});

test('a job with Once=yes runs again for other files, and only for them', async () => {
  await begin();
  supply.offer(v2);
  const job = '[Service]\nType=oneshot\nExecStart=/bin/true\n';
  for (const text of [web(v1, 'Once=yes', job), web(v1, 'Once=yes\nSticky=no', job)])
    await cluster.write('job.service', text);
  expect(jobs()).toHaveLength(1);
  await cluster.write('job.service', web(v2, 'Once=yes', job));
  await cluster.clock.advance(5_000);
  expect(jobs()).toHaveLength(2);
});

test('a container gets a volume, and keeps its generated service through a pull', async () => {
  await begin();
  await cluster.write('web.service', web(v1, '', '[Container]\nImage=web:1\n'));
  expect(describeDownload(await state())).toBe('pulling web:1');
  await cluster.clock.advance(10_000);
  expect(runsWith()).toMatch(/Volume=\/store\/\w+:\/opt\/shop:ro,z\n.*ExecStart=/s);
});

test('in a drain, the old copy runs until the next machine has the files', async () => {
  await begin(2);
  const first = cluster.machine(1);
  await cluster.write('web.service', web(large, 'OnPartition=stop'));
  await cluster.clock.advance(35_000);
  const [from = 0] = await cluster.where('web.service');
  const { signal } = new AbortController();
  const context = {
    units: first.registry.units,
    clock: cluster.clock,
    origin: { by: 'test' },
    signal,
  };
  await requestDrain(context, cluster.machine(from).id, {});
  await cluster.clock.advance(25_000);
  expect(await cluster.where('web.service')).toEqual([from]);
  await cluster.clock.advance(20_000);
  expect(await cluster.where('web.service')).toEqual([3 - from]);
});

test('a musterd without a store starts no unit with files, and others as they are', async () => {
  cluster = new MemoryCluster(1);
  await cluster.start();
  await cluster.write('web.service', web(v1));
  const old =
    '[Service]\nExecStart=/bin/sleep 1000\nEnvironmentFile=a.env\n\n[X-Fleet]\nFiles=a:/a\n';
  await cluster.write('old.service', old);
  expect((await state())?.problem).toBe('this musterd cannot keep uploaded files');
  expect(await cluster.machine(1).up()).toEqual(['old.service']);
  expect(cluster.machine(1).systemd.peek('old.service')?.startedWith).toBe(old);
});

test('a unit with files gets the port of Ports=auto', async () => {
  await begin();
  await cluster.write('web.service', web(v1, 'Ports=auto'));
  expect(runsWith()).toContain(bind(v1));
  expect((await state())?.port).toBeGreaterThanOrEqual(20_000);
});
