import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { WatchedRecords } from '@muster/core/interfaces/discovery';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { createClock } from '@muster/host/runtime/clock';
import { IsolationController } from './isolation-controller.ts';
import type { IsolationFirewall } from './nftables.ts';
import { isolationScripts } from './rules.ts';
import type { IsolationPolicy, ProjectNetwork } from './rules.ts';

const shop = { project: 'shop', ports: [{ first: 8100, last: 8109 }], connect: [] };
const blog = { project: 'blog', ports: [{ first: 8000, last: 8009 }] };
const policy = { projects: [blog, shop], addresses: ['192.0.2.1'] };

/** A watch whose records arrive only after `lags` questions whether it is complete. */
class Watch<T> implements WatchedRecords<T> {
  records = new Map<string, T>();
  unreadable: string[] = [];
  lags = 0;
  snapshot() {
    if (!isOnline) throw new StoreUnavailableError('etcd is down');
    return { records: this.lags > 0 ? new Map() : this.records, unreadable: this.unreadable };
  }
  onChange = () => () => undefined;
  isCompleteTo = async () => this.lags-- <= 0;
}

let stateDirectory: string;
let isOnline: boolean;
let limits: Watch<ProjectNetwork>;
let machines: Watch<{ address: string; addresses?: string[] }>;
let loads: IsolationPolicy[];
let refusals: number[];
let series: Set<string>;
let now: number;

function boot(changes: Partial<IsolationFirewall> = {}, isOnHold = false): IsolationController {
  loads = [];
  return new IsolationController({
    limits,
    machines,
    stateDirectory,
    contact: { unbrokenSince: () => (isOnline ? 0 : null), answeredAt: () => null },
    revision: () => (isOnline ? 7 : null),
    isStoreCurrent: () => !isOnHold,
    firewall: {
      sliceDirectory: stateDirectory,
      probe: async () => null,
      isInstalled: () => loads.length > 0,
      hasProcesses: async () => false,
      startSlices: async () => '',
      stopSlicesExcept: async () => undefined,
      removeProject: async () => undefined,
      load: async (loaded) => void loads.push(loaded),
      areLoaded: async () => true,
      refusals: async () => new Map(),
      remove: async () => undefined,
      ...changes,
    },
    refusalMetric: {
      add: (project, count) => [series.add(project), refusals.push(count)],
      remove: (project) => series.delete(project),
    },
    clock: { ...createClock(), monotonic: () => now },
    log: { debug: jest.fn(), info: jest.fn(), warn: jest.fn(), error: jest.fn() },
  });
}

beforeEach(() => {
  stateDirectory = mkdtempSync(join(tmpdir(), 'isolation-'));
  [isOnline, refusals, series, now] = [true, [], new Set(), 0];
  [limits, machines] = [new Watch(), new Watch()];
  limits.records.set('shop', shop).set('blog', blog);
  machines.records.set('m1', { address: '192.0.2.1' });
});
afterEach(() => rmSync(stateDirectory, { recursive: true }));

test('a unit waits for watches that lag, and further units load nothing', async () => {
  [limits.lags, machines.lags] = [2, 2];
  const controller = boot();
  await controller.prepare('shop');
  await controller.prepare('blog');
  expect(loads).toEqual([policy]);
});

test('a boot without etcd knows when an open project got its limits', async () => {
  limits.records = new Map([['blog', { ...blog, createdAt: 1234 }]]);
  const end = new AbortController();
  const running = boot({ remove: async () => end.abort(), isInstalled: () => true }).run(
    () => undefined,
    end.signal,
  );
  await running;
  isOnline = false;
  expect(await boot().limitsCreatedAt('blog')).toBe(1234);
});

test('without isolated projects, a unit needs nothing of the firewall', async () => {
  limits.records.delete('shop');
  const untouched = jest.fn();
  await boot({ probe: untouched, startSlices: untouched, load: untouched }).prepare('blog');
  expect(untouched).not.toHaveBeenCalled();
});

test.each<Partial<IsolationFirewall>>([
  { probe: async () => 'it is broken' },
  { load: () => Promise.reject(new Error('it is broken')) },
])('a firewall that fails holds back only isolated projects: %p', async (fault) => {
  const controller = boot(fault);
  await expect(controller.prepare('shop')).rejects.toThrow('--connect of shop: it is broken');
  await expect(controller.prepare('blog')).resolves.toBeUndefined();
});

test('the saved policy holds without etcd, in the hold after a restore, and for a damaged record', async () => {
  await boot().prepare('shop');
  limits.records.delete('shop');
  await boot({}, true).prepare('shop');
  expect(loads).toEqual([policy]);
  limits.unreadable = ['shop'];
  for (isOnline of [true, false]) {
    await boot().prepare('shop');
    expect(loads).toEqual([policy]);
  }
});

test('a project that a restore has removed keeps its rules while it has processes', async () => {
  await boot().prepare('shop');
  limits.records.delete('blog');
  await boot({ hasProcesses: async () => true }).prepare('shop');
  expect(loads).toEqual([policy]);
  await boot().prepare('shop');
  expect(loads).toEqual([{ ...policy, projects: [shop] }]);
});

test('a failed load still leaves the policy for a boot without etcd', async () => {
  await boot({ load: () => Promise.reject(new Error('it is broken')) }).prepare('blog');
  isOnline = false;
  await boot().prepare('shop');
  expect(loads).toEqual([policy]);
});

test('the machine reports failures only if they last, and the rules in force are outdated', async () => {
  const startSlices = jest.fn(async () => '');
  const controller = boot({ startSlices });
  const reports: unknown[] = [];
  await controller.run((changes) => reports.push(changes), AbortSignal.abort());
  await controller.prepare('blog');
  startSlices.mockRejectedValue(new Error('it is broken'));
  for (now of [20_000, 21_000, 90_000]) await controller.prepare('blog');
  expect([reports, startSlices.mock.calls.length]).toEqual([[], 3]);
  limits.records.set('blog', { ...blog, connect: [] });
  now = 110_000;
  await expect(controller.prepare('blog')).rejects.toThrow('it is broken');
  expect(reports).toEqual([{ isolationProblem: 'it is broken' }]);
});

test('a damaged file holds units back only without etcd', async () => {
  writeFileSync(join(stateDirectory, 'isolation.json'), '{"projects":1}');
  isOnline = false;
  const controller = boot();
  await expect(controller.prepare('shop')).rejects.toThrow('isolation.json is damaged');
  isOnline = true;
  await controller.prepare('shop');
  expect(loads).toEqual([policy]);
});

test('the address of an absent machine counts for a day', async () => {
  const controller = boot();
  await controller.prepare('shop');
  machines.records.clear();
  for (now of [3_600_000, 25 * 3_600_000]) await controller.prepare('shop');
  expect(loads.map(({ addresses }) => addresses)).toEqual([['192.0.2.1'], []]);
});

test("others' ports are refused outside the cluster only while an address may be unknown", async () => {
  const everywhere = /^\s*th dport .*8000-8009.* return$/m;
  const controller = boot();
  await controller.prepare('shop');
  machines.records.set('m1', { address: '192.0.2.1', addresses: ['192.0.2.1', '192.0.2.9'] });
  await controller.prepare('shop');
  const [before, after] = loads.map((each) => isolationScripts(each, '').ordinary);
  expect(before).toMatch(everywhere);
  expect(after).not.toMatch(everywhere);
  expect(after).toContain('ip daddr { 192.0.2.1, 192.0.2.9 } return');
});

test('a flushed table and a restarted slice are repaired, and each refusal counts once', async () => {
  let [ordinary, slices]: [number | null, string] = [null, '1'];
  const controller = boot({
    startSlices: async () => slices,
    areLoaded: async () => ordinary !== null,
    refusals: async (table) => {
      const count = table === 'owned' ? 2 : ordinary;
      return count === null ? null : new Map([['shop', count]]);
    },
  });
  for (ordinary of [0, 5, 6, null, 1]) {
    now += 15_000;
    await controller.prepare('shop');
  }
  expect([loads.length, refusals]).toEqual([2, [5, 1, 2, 1]]);
  slices = '2';
  await controller.prepare('shop');
  expect(loads).toHaveLength(3);
});

test.each([
  { gone: ['pr7'], busy: [], slices: ['blog', 'shop'], deleted: ['pr7'], left: ['shop'] },
  { gone: ['pr7', 'shop'], busy: [], slices: ['blog'], deleted: [], left: [] },
  {
    gone: ['pr7'],
    busy: ['pr7'],
    slices: ['blog', 'pr7', 'shop'],
    deleted: [],
    left: ['pr7', 'shop'],
  },
])('a removed project leaves no slice, counter or metric once it is idle: %j', async (row) => {
  limits.records.set('pr7', { ...shop, project: 'pr7' });
  const end = new AbortController();
  const stopSlicesExcept = jest.fn(async () => end.abort());
  const removeProject = jest.fn(async () => undefined);
  const controller = boot({
    stopSlicesExcept,
    removeProject,
    hasProcesses: async (project) => row.busy.some((each) => each === project),
    refusals: async () => new Map(Object.entries({ _unknown: 0, pr7: 1, shop: 2 })),
  });
  for (now of [0, 15_000]) await controller.prepare('shop');
  for (const project of row.gone) limits.records.delete(project);
  await controller.run(() => undefined, end.signal);
  expect(stopSlicesExcept.mock.calls).toEqual([[row.slices]]);
  expect(removeProject.mock.calls.flat()).toEqual(row.deleted);
  expect([...series]).toEqual(['_unknown', ...row.left]);
});

test('only IP addresses of machines get into the rules', () => {
  const addresses = ['192.0.2.1', 'fd00::1', 'fe80::1%eth0', '192.0.2.2 } accept'];
  expect(isolationScripts({ ...policy, addresses }, '').ordinary.match(/ip6? daddr.*/g)).toEqual([
    'ip daddr { 192.0.2.1 } return',
    'ip6 daddr { fd00::1 } return',
  ]);
});
