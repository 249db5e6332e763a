import { requestDrain } from '@muster/control/machines/write-maintenance';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';
import { FakeContainers } from '@muster/systemd/fake/fake-containers';

const web = (tag: string): string => `[Container]\nImage=web:${tag}\n`;
const sleeper = '[Service]\nExecStart=/bin/sleep infinity\n';

let cluster: MemoryCluster;
let podman: FakeContainers;
async function begin(machines = 1): Promise<void> {
  cluster = new MemoryCluster(machines);
  podman = new FakeContainers(cluster.clock);
  podman.registry.set('web:1', 10).set('web:slow', 60_000);
  podman.unknownKeys.add('Imagee');
  cluster.machine(machines).containers = podman;
  await cluster.start();
}
afterEach(() => cluster.stop());

const jobs = (): string[] =>
  cluster.machine(1).systemd.asked.map(({ type, unit }) => `${type} ${unit}`);
const state = async (unit = 'web.service') => (await cluster.states(unit))[0];

test('containers go only to machines with Quadlet', async () => {
  await begin(3);
  await cluster.write('a.service', web('1'));
  await cluster.write('b.service', `${web('1')}[X-Fleet]\nGlobal=true\n`);
  expect([await cluster.where('a.service'), await cluster.where('b.service')]).toEqual([[3], [3]]);
});

test('a container destroyed while musterd is down stops, even if its replacement has no image', async () => {
  await begin(2);
  await cluster.write('web.service', web('1'));
  await cluster.machine(2).kill(1_000);
  await cluster.destroy('web.service');
  await cluster.write('web.service', web('9'));
  cluster.machine(2).start();
  await cluster.clock.advance(30_000);
  expect(cluster.machine(2).systemd.asked.map(({ type }) => type)).toEqual(['start', 'stop']);
});

describe('a new container', () => {
  beforeEach(() => begin());

  test('is answered as loaded only with its image, and holds up no other unit', async () => {
    await cluster.write('web.service', web('slow'), 'loaded');
    await cluster.write('other.service', sleeper);
    expect(await state()).toMatchObject({ pulling: 'web:slow', answers: 0, problem: null });
    expect(jobs()).toEqual(['start other.service']);
    await cluster.clock.advance(60_000);
    expect(await state()).not.toHaveProperty('pulling');
    expect((await state())?.answers).toBeGreaterThan(0);
  });

  test('gets its image again at the start, but is generated only once', async () => {
    await cluster.write('web.service', web('1'), 'loaded');
    podman.images.clear();
    await cluster.write('web.service', web('1'));
    expect([jobs(), podman.pulls, podman.generated]).toEqual([['start web.service'], 2, 1]);
  });

  test('holds up the units that need it', async () => {
    await cluster.write('web.service', web('slow'), 'loaded');
    await cluster.write('web.timer', '[Timer]\nOnCalendar=daily\n');
    await cluster.write('a.service', `[Unit]\nRequires=web.timer\n${sleeper}`);
    expect(jobs()).toEqual([]);
    await cluster.clock.advance(60_000);
    expect(jobs()).toEqual(['start web.timer', 'start a.service']);
  });

  test('passes its failure on to a unit that needs it, but not to one that comes after it', async () => {
    await cluster.write('web.service', web('9'));
    await cluster.write('a.service', `[Unit]\nBindsTo=web.service\n${sleeper}`);
    await cluster.write('b.service', `[Unit]\nAfter=web.service\n${sleeper}`);
    expect((await state('a.service'))?.problem).toBe(
      'it needs web.service: cannot pull web:9: manifest unknown',
    );
    expect(jobs()).toEqual(['start b.service']);
  });

  test('leaves nothing if it is destroyed during the pull', async () => {
    await cluster.write('web.service', web('slow'));
    await cluster.destroy('web.service');
    await cluster.clock.advance(90_000);
    expect([await state(), jobs(), podman.images.size]).toEqual([undefined, [], 0]);
  });
});

describe('new content for a running container', () => {
  beforeEach(async () => {
    await begin();
    await cluster.write('web.service', web('1'));
  });

  test.each([
    [web('9'), 'cannot pull web:9: manifest unknown'],
    [`${web('1')}Imagee=x\n`, "unsupported key 'Imagee' in group 'Container'"],
  ])('stops nothing if it cannot be had, nor when it is taken back: %j', async (text, why) => {
    const before = await state();
    await cluster.write('web.service', text);
    await cluster.clock.advance(5_000);
    const failed = await state();
    expect(failed).toMatchObject({
      activeState: 'active',
      hash: before?.hash,
      problem: `${why}. It runs on as it was`,
    });
    await cluster.clock.advance(300_000);
    expect(await state()).toEqual(failed);
    expect(podman.pulls + podman.generated).toBeLessThan(25);
    await cluster.write('web.service', web('1'));
    expect([(await state())?.problem, jobs()]).toEqual([null, ['start web.service']]);
  });

  test('is pulled every ten minutes in the end, until the registry has it', async () => {
    await cluster.write('web.service', web('9'));
    await cluster.clock.advance(20 * 60_000);
    const before = podman.pulls;
    await cluster.clock.advance(30 * 60_000);
    expect(podman.pulls - before).toBe(3);

    podman.registry.set('web:9', 100);
    await cluster.clock.advance(11 * 60_000);
    expect(jobs()).toEqual(['start web.service', 'restart web.service']);
  });

  test('does not keep the old container down after an outage of etcd', async () => {
    const fenced = (tag: string): string => `${web(tag)}[X-Fleet]\nOnPartition=stop\n`;
    await cluster.write('web.service', fenced('1'));
    await cluster.write('web.service', fenced('9'));
    await cluster.clock.advance(20 * 60_000);
    const before = podman.pulls;
    while (podman.pulls === before) await cluster.clock.advance(1000);

    cluster.store.outage(true);
    await cluster.clock.advance(20_000);
    expect(await cluster.where('web.service')).toEqual([]);
    cluster.store.outage(false);
    await cluster.clock.advance(60_000);
    expect(await cluster.where('web.service')).toHaveLength(1);
  });

  test('does not stop it when podman is missing for a time', async () => {
    await cluster.machine(1).kill(1_000);
    cluster.machine(1).containers = undefined;
    cluster.machine(1).start();
    await cluster.clock.advance(30_000);
    expect(jobs()).toEqual(['start web.service']);
  });

  test('does not count as a failure for Reschedule=', async () => {
    await cluster.write('web.service', `${web('9')}[X-Fleet]\nReschedule=on-failure\n`);
    await cluster.clock.advance(300_000);
    expect(jobs()).toEqual(['start web.service']);
  });

  test('restarts it once after the pull, even if musterd dies meanwhile', async () => {
    await cluster.write('web.service', web('9'));
    await cluster.write('web.service', web('slow'));
    await cluster.clock.advance(3_000);
    expect(await state()).toMatchObject({ pulling: 'web:slow', problem: null });
    await cluster.machine(1).kill();
    cluster.machine(1).start();
    await cluster.clock.advance(20_000);
    expect(jobs()).toEqual(['start web.service']);
    await cluster.clock.advance(90_000);
    expect(jobs()).toEqual(['start web.service', 'restart web.service']);
  });

  test.each(['slow', '9'])('does not keep it from being stopped: tag %s', async (tag) => {
    await cluster.write('web.service', web(tag));
    await cluster.write('web.service', web(tag), 'loaded');
    expect(await cluster.where('web.service')).toEqual([]);
    await cluster.clock.advance(90_000);
    expect(jobs()).toEqual(['start web.service', 'stop web.service']);
    expect((await state())?.problem ?? '').not.toContain('runs on');
  });
});

describe('with OnPartition=stop', () => {
  const bound = (tag: string): string =>
    `${web(tag)}[Service]\nExecStop=/bin/sleep 1\n[X-Fleet]\nOnPartition=stop\n`;

  test('the old content comes back with the lease while the new one cannot be pulled', async () => {
    await begin();
    await cluster.write('web.service', bound('1'));
    await cluster.write('web.service', bound('9'));
    cluster.store.outage(true);
    await cluster.clock.advance(20_000);
    expect(await cluster.where('web.service')).toEqual([]);
    cluster.store.outage(false);
    await cluster.clock.advance(90_000);
    expect(await state()).toMatchObject({
      activeState: 'active',
      problem: expect.stringContaining('It runs on'),
    });
  });

  test('the next machine pulls first, and has no unit file while the old copy runs', async () => {
    cluster = new MemoryCluster(2);
    for (const machine of cluster.machines) {
      podman = new FakeContainers(cluster.clock);
      podman.registry.set('web:1', 1_000);
      machine.containers = podman;
    }
    await cluster.start();
    await cluster.write('web.service', bound('1'));
    const { clock } = cluster;
    await requestDrain(
      {
        units: cluster.machine(1).registry.units,
        clock,
        origin: { by: 'test' },
        signal: new AbortController().signal,
      },
      'm1',
      {},
    );
    const seen = new Set<string>();
    for (let ms = 0; ms < 8_000; ms += 100) {
      await clock.advance(100);
      const files = await cluster.machine(2).systemd.files();
      seen.add(
        `on ${(await cluster.where('web.service')).join() || 'none'}, ${podman.images.size} images, ${files.size} files`,
      );
    }
    expect([...seen].filter((line) => line !== 'on 1, 1 images, 0 files')).toEqual([
      'on 1, 0 images, 0 files',
      'on none, 1 images, 0 files',
      'on 2, 1 images, 1 files',
    ]);
  });
});
