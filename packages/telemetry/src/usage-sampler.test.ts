import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { surgeNameOf } from '@muster/core/unit-file/surge-name';
import { UsageSampler } from './usage-sampler.ts';
import { UsageStore } from './usage-store.ts';

const minute = 60_000;
const day = 1440 * minute;
const start = 20_000 * day;

describe('the sampler', () => {
  const projects = new Map([
    ['web.service', 'shop'],
    ['db.service', 'shop'],
    ['wiki.service', 'wiki'],
  ]);
  const surge = surgeNameOf('web.service');
  let root: string;
  let now: number;
  let sampler: UsageSampler;

  function put(path: string, text: string): void {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${text}\n`);
  }

  function use(unit: string, seconds: number, bytes?: number): void {
    put(`sys/fs/cgroup/system.slice/${unit}/cpu.stat`, `usage_usec ${seconds * 1e6}`);
    if (bytes) put(`sys/fs/cgroup/system.slice/${unit}/memory.current`, String(bytes));
  }

  async function nextMinute(project?: string) {
    now += minute;
    await sampler.sample();
    const { cpus, memoryBytes, disks } = sampler.history.read(now, project);
    return [cpus.at(-1), memoryBytes.at(-1), disks.map(({ path }) => path)];
  }

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'muster-samples-'));
    now = start;
    put('sys/fs/cgroup/cgroup.controllers', 'cpu memory');
    put('proc/stat', 'cpu  100 0 0 500 0 0 0 0 0 0');
    put('proc/meminfo', 'MemTotal: 10 kB\nMemFree: 1 kB\nMemAvailable: 6 kB');
    put('proc/1/mounts', '/dev/vda / ext4 rw 0 0');
    sampler = new UsageSampler({
      manager: 'system',
      root,
      clock: { now: () => now, monotonic: () => now, sleep: async () => {} },
      log: { debug: jest.fn(), info: jest.fn(), warn: jest.fn(), error: jest.fn() },
      units: () => [...projects.keys(), surge],
      projectsOf: async () => projects,
    });
  });
  afterEach(() => rmSync(root, { recursive: true }));

  test('a project has the sum of its running, restarted and new units', async () => {
    use('web.service', 5000, 100);
    use('db.service', 5000, 20);
    expect(await nextMinute('shop')).toEqual([null, null, []]);
    use('web.service', 5030);
    use('db.service', 6);
    use(surge, 3, 3);
    use('wiki.service', 60, 1000);
    expect(await nextMinute('shop')).toEqual([0.65, 123, []]);
  });

  test('memory that is not accounted is a gap, and an idle CPU is not', async () => {
    use('web.service', 1);
    await nextMinute();
    expect(await nextMinute('shop')).toEqual([0, null, []]);
  });

  test('a machine has its busy time, its memory without caches, and each local disk once', async () => {
    await nextMinute();
    put('proc/stat', 'cpu  6100 0 3000 9000 700 0 0 0 0 0');
    for (const path of ['bind', 'my data', 'nfs', 'image']) mkdirSync(join(root, path));
    const mounts = [
      '/dev/vda /bind ext4 rw',
      '/dev/vda / ext4 rw',
      '/dev/vdb /my\\040data xfs rw',
      '/dev/vdc /gone xfs rw',
      'host:/ /nfs nfs4 rw',
      '/dev/loop0 /image ext4 rw',
    ];
    put('proc/1/mounts', mounts.join('\n'));
    expect(await nextMinute()).toEqual([1.5, 4096, ['/', '/my data']]);
  });
});

function sampleOf(cpus: number, names: readonly string[] = []) {
  const load = { cpus, memoryBytes: 1 };
  return { machine: load, projects: new Map(names.map((name) => [name, load])), disks: [] };
}

test('an interval has the mean of its samples, or is a gap', () => {
  const store = new UsageStore();
  store.add(start, sampleOf(1, ['shop']));
  store.add(start + minute, sampleOf(3));
  const now = start + 10 * minute;
  store.add(now, sampleOf(4));
  expect(store.read(now).cpus.slice(-4)).toEqual([null, 2, null, 4]);
  expect(store.read(now, 'shop').cpus.slice(-3)).toEqual([0.5, null, null]);
  expect(store.read(now, 'shop').isComplete.slice(-3)).toEqual([true, false, true]);
});

test.each([day, -day])('no value reappears after the clock has jumped by %d ms', (jump) => {
  const store = new UsageStore();
  store.add(start - minute, sampleOf(1));
  store.add(start, sampleOf(1));
  store.add(start + jump, sampleOf(2));
  expect(store.read(start + jump).cpus.filter((value) => value !== null)).toEqual([2]);
});

test('the number of projects is limited, and expired ones make room', () => {
  const store = new UsageStore();
  const names = Array.from({ length: 1000 }, (_, index) => `preview-${index}`);
  store.add(start, sampleOf(1, [...names, 'late']));
  expect(store.read(start, 'late').cpus.at(-1)).toBeNull();
  store.add(start + day, sampleOf(1, ['late']));
  expect(store.read(start + day, 'late').cpus.at(-1)).toBe(1);
});
