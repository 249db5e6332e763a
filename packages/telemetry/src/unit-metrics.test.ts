import type { UsageSample } from '@muster/core/model/usage';
import { countersOf } from '../../core/src/testing/counters.ts';
import { VirtualClock } from '../../core/src/testing/virtual-clock.ts';
import { createMetrics } from './metrics.ts';
import { createProjectLookup } from './unit-projects.ts';

function open() {
  const clock = new VirtualClock();
  const units = [countersOf('a.service', { memoryMaxBytes: null })];
  const world = {
    reads: 0,
    project: async () => 'shop',
    sample: async (): Promise<UsageSample> => ({ at: 0, units }),
  };
  const read = async (names: readonly string[]) => {
    world.reads += 1;
    const unit = { project: { name: await world.project(), revision: 1 } };
    return new Map(names.map((name) => [name, { unit }]));
  };
  const metrics = createMetrics(clock);
  metrics.setSources({
    use: { meter: world, projectsOf: createProjectLookup({ units: read }, clock) },
  });
  const scrape = async () => (await metrics.page.render()).match(/^muster_unit_.*/gm) ?? [];
  return { clock, world, scrape };
}

test('only what is measured now has a value, and further scrapes read nothing from etcd', async () => {
  const { world, scrape } = open();
  await scrape();
  const labels = '{unit="a.service",project="shop"}';
  expect(await scrape()).toEqual([
    `muster_unit_cpu_seconds_total${labels} 1.5`,
    `muster_unit_memory_bytes${labels} 222298112`,
    `muster_unit_tasks${labels} 11`,
    `muster_unit_io_read_bytes_total${labels} 4096`,
    `muster_unit_io_written_bytes_total${labels} 8192`,
    `muster_unit_oom_kills_total${labels} 0`,
  ]);
  expect(world.reads).toBe(1);
  world.sample = () => Promise.reject(new Error('no cgroups'));
  expect(await scrape()).toEqual([]);
});

test('the label follows an adoption, and stays while etcd fails or hangs', async () => {
  const { clock, world, scrape } = open();
  await scrape();
  const answers = [
    async () => 'blog',
    () => Promise.reject(new Error('down')),
    () => new Promise<string>(() => {}),
  ];
  for (const project of answers) {
    world.project = project;
    await clock.advance(600_000);
    const [lines] = await Promise.all([scrape(), clock.advance(2000)]);
    expect(lines[0]).toContain('project="blog"');
  }
  expect(world.reads).toBe(4);
});

test('the label outlasts a failed measurement while etcd is away', async () => {
  const { world, scrape } = open();
  const { sample } = world;
  const before = await scrape();
  world.project = () => Promise.reject(new Error('down'));
  world.sample = () => Promise.reject(new Error('too many open files'));
  await scrape();
  world.sample = sample;
  expect(await scrape()).toEqual(before);
});
