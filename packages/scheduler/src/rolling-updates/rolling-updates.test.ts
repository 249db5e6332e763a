// suite: lab
import type { Crash } from '@muster/core/model/check-state';
import { unitProgress } from '@muster/core/projects/unit-progress';
import { createExplainer } from '../explain/explainer.ts';
import { unusedUnitFiles } from '../leader/garbage-collection.ts';
import { ChangingCluster, unhealthy, versionOf } from '../testing/changing-cluster.ts';

const web = [1, 2, 3, 4].map((i) => `web@${i}.service`);
const [first = '', second = '', , last = ''] = web;
const checked = 'Check=tcp:80';

let cluster: ChangingCluster;
let fleet: string;
let names: readonly string[];

function begin(options: string, units: readonly string[] = web): void {
  [fleet, names] = [options, units];
  cluster = new ChangingCluster();
  for (const id of ['m1', 'm2', 'm3', 'm4']) cluster.machine(id);
  for (const name of units) cluster.file(name, versionOf('v1', options));
  cluster.run(3_000).given.length = 0;
}

function roll(version: string, id = 'a', options = fleet): ChangingCluster {
  for (const name of names) cluster.roll(name, versionOf(version, options), id);
  return cluster;
}

const failures = () => [...cluster.changes.values()].flatMap((change) => change.failures);
const machineOf = (name: string): string => cluster.where()[name]?.[0] ?? '';
const waiting = (name: string) => createExplainer().waiting(cluster.snapshot(), [name]).get(name);

function crash(label: string, upMs: number, more: Partial<Crash> = {}): void {
  const ended = { invocationId: 'ended', result: 'signal', ranMs: upMs, upMs, ...more };
  cluster.reports.set(label, { crash: ended, invocationId: 'next' });
}

describe('the record of a change', () => {
  test('has the last healthy versions from before the first turn until the last instance is available', () => {
    begin('');
    const lastHealthy = cluster.units.get(first)?.hash;
    const { changeWrites, changes } = roll('v2').plan();
    expect(changeWrites.map(({ record }) => record?.lastHealthy.get(last))).toEqual([lastHealthy]);
    expect(changes.map(({ unit }) => unit)).toEqual([first]);
    cluster.run(7_000);
    expect([cluster.versions(), cluster.changes.size]).toEqual([['v2', 'v2', 'v2', 'v2'], 1]);
    expect(cluster.run(2_000).changes.size).toBe(0);
  });

  test('keeps the text of a last healthy version that no assignment has', () => {
    begin('', ['app.service']);
    roll('broken').run(1_000);
    const fileRevisions = new Map([...cluster.files.keys()].map((hash) => [hash, 1]));
    expect(unusedUnitFiles({ ...cluster.snapshot(), fileRevisions }, new Map(), 0).size).toBe(0);
  });

  test('is not needed if it cannot be parsed', () => {
    begin('');
    cluster.corrupt.push({ key: '/muster/change/web@.service', problem: 'it is no JSON' });
    expect(roll('v2').run(10_000).versions()).toEqual(['v2', 'v2', 'v2', 'v2']);
    expect(cluster.changes.size).toBe(0);
  });

  test('has no last healthy version if the old one never worked', () => {
    begin(checked, []);
    names = web;
    for (const name of web) cluster.file(name, versionOf('broken', checked));
    cluster.run(1_000);
    roll('sick').run(5_000);
    expect(cluster.versions()).not.toContain('broken');
    expect(failures()).toMatchObject([{ rolledBack: [] }]);
  });

  test('takes no copy without a state for a proof against those that have failed', () => {
    begin(checked, []);
    names = web;
    for (const name of web) cluster.file(name, versionOf('broken', checked));
    cluster.run(1_000).lose(machineOf(last));
    const { changeWrites } = roll('v2').plan(false);
    expect(changeWrites.map(({ record }) => record?.lastHealthy.size)).toEqual([0]);
  });

  test('does not judge an instance for an earlier change', () => {
    begin('');
    roll('v2').run(10_000);
    cluster.reports.set('web@4 v2', { activeState: 'failed' });
    cluster.roll(first, versionOf('v3', 'MaxUnavailable=2'), 'b').run(5_000);
    expect([cluster.versions()[0], cluster.changes.size]).toEqual(['v3', 0]);
  });
});

describe('a crash', () => {
  test.each([
    ['', 2_000, {}, 'crashed', 'it crashed after 2s: signal'],
    ['', 0, { ranMs: 15_000 }, 'failed', 'its start failed after 15s: signal'],
    [`${checked}\nRollback=no`, 300, {}, 'failed', 'it crashed after 300ms: signal'],
  ])('stops the change: %j, after %i ms', (options, upMs, more, code, reason) => {
    begin(options);
    roll('v2').run(1_000);
    crash('web@1 v2', upMs, more);
    expect(cluster.run(1_500).given).toEqual(['web@1 v2']);
    expect(failures()).toMatchObject([{ unit: first, code, reason, invocationId: 'ended' }]);
  });

  test.each([
    ['at the start', 300, {}],
    ['that is a clean exit', 5_000, { result: 'success' }],
  ])('%s is tolerated without a check', (_, upMs, more) => {
    begin('');
    roll('v2').run(1_000);
    crash('web@1 v2', upMs, more);
    expect(cluster.run(10_000).versions()).toEqual(['v2', 'v2', 'v2', 'v2']);
  });

  test('of an instance that was available stops the others for 10 minutes, also after a restart', () => {
    begin('');
    roll('v2').run(2_500);
    crash('web@1 v2', 3_000);
    cluster.run(1_000).reports.clear();
    cluster.byHand(first, 'launched').run(590_000);
    expect(cluster.given).toEqual(['web@1 v2', 'web@2 v2']);
    expect(waiting(last)).toEqual({ reason: `${first} has failed`, isStuck: true });
    expect(cluster.run(20_000).versions()).toEqual(['v2', 'v2', 'v2', 'v2']);
  });

  test('that was forgiven does not count for the next leader', () => {
    begin(`${checked}\nRollback=no`);
    roll('v2').run(500);
    crash('web@1 v2', 300);
    cluster.run(3_000).arrivals = new Map();
    cluster.run(500);
    expect(failures()).toEqual([]);
    expect(cluster.run(10_000).changes.size).toBe(0);
  });
});

describe.each(['', `${checked}\nRollback=no`])('after a failure with %j', (options) => {
  beforeEach(() => {
    begin(options);
    roll('broken').run(1_000).given.length = 0;
  });

  test('an added instance gets the last healthy version', () => {
    cluster.file('web@5.service', versionOf('broken', options)).byHand('web@5.service', 'launched');
    expect(cluster.run(5_000).given).toEqual(['web@5 v1']);
  });

  test('a waiting instance is restarted, stopped, unloaded and started with it', () => {
    const restarts = () => cluster.assignments.get(last)?.get(machineOf(last))?.restarts;
    cluster.byHand(last, 'launched').run(1_000);
    expect(restarts()).toBe(1);
    for (const state of ['loaded', 'launched', 'inactive', 'launched'] as const)
      cluster.byHand(last, state).run(1_000);
    expect(cluster.given).toEqual(['web@4 v1']);
  });

  test('the failure outlasts a destroyed instance', () => {
    cluster.units.delete(first);
    expect(cluster.run(10_000).versions()).toEqual(['v1', 'v1', 'v1']);
  });

  test('a later request with the same file does not get past it, but a forced one does', () => {
    expect(roll('broken', 'b').run(10_000).given).toEqual([]);
    cluster.file(last, versionOf('broken', options));
    expect(cluster.run(1_000).given).toEqual(['web@4 broken']);
  });

  test('the change goes on when the instance is up after all', () => {
    for (const i of [1, 2, 3, 4]) cluster.reports.set(`web@${i} broken`, { activeState: 'active' });
    cluster.run(500);
    expect(waiting(last)).toEqual({ reason: `${first} has to be up first`, isStuck: false });
    expect(cluster.run(12_000).changes.size).toBe(0);
    expect(cluster.given).toHaveLength(3);
  });

  test('stopping the instance does not let the change go on', () => {
    cluster.byHand(first, 'loaded').run(5_000);
    expect(cluster.given).toEqual([]);
  });

  test('a correction takes over, and the last healthy version stays through a bad one', () => {
    roll('broken', 'b', `${options}\nAvoidUnits=x.service`).run(1_000);
    cluster.file('web@5.service', cluster.files.get(cluster.units.get(last)?.hash ?? '') ?? '');
    cluster.byHand('web@5.service', 'launched').run(1_000);
    expect(cluster.versions()).toEqual(['broken', 'v1', 'v1', 'v1', 'v1']);
    names = [...web, 'web@5.service'];
    expect(new Set(roll('v2', 'c').run(15_000).versions())).toEqual(new Set(['v2']));
    expect(cluster.changes.size).toBe(0);
  });
});

test('the failure of the only instance stays when it is stopped', () => {
  begin('', ['app.service']);
  roll('broken').run(1_000).byHand('app.service', 'loaded').run(5_000);
  expect(failures()).toHaveLength(1);
  expect(cluster.byHand('app.service', 'launched').run(1_000).versions()).toEqual(['broken']);
});

test.each([
  ['', 'v1'],
  ['Rollback=no', 'broken'],
  ['OnPartition=stop', 'broken'],
])('the failed instance with %j fails over with %s', (options, version) => {
  begin(options);
  roll('broken').run(1_000);
  cluster.lose(machineOf(first)).run(20_000);
  expect(cluster.versions()).toEqual([version, 'v1', 'v1', 'v1']);
  expect(failures()).toHaveLength(1);
});

test('an instance that was stopped before the failure starts with the last healthy version', () => {
  begin('');
  roll('broken');
  cluster.file(last, versionOf('broken'), 'loaded').run(1_000);
  expect(cluster.byHand(last, 'launched').run(1_000).versions()[3]).toBe('v1');
});

describe('a rollback', () => {
  test.each([500, 1_000, Infinity])('happens once, with a new leader every %d ms', (ms) => {
    begin(checked);
    cluster.leadsForMs = ms;
    expect(roll('sick').run(30_000).given).toEqual(['web@1 sick', 'web@1 v1']);
    const reason = 'GET /up: 500, for 30s (CheckStartSec=)';
    expect(failures()).toMatchObject([
      { code: 'unhealthy', reason, rolledBack: [{ unit: first }] },
    ]);
    expect(waiting(first)).toEqual({ reason: `${first} has failed`, isStuck: true });
  });

  test.each([
    ['', 'broken'],
    ['Rollback=yes', 'v1'],
    [`${checked}\nRollback=no`, 'broken'],
    [`${checked}\nSticky=yes`, 'broken'],
    [`${checked}\nOnPartition=stop`, 'broken'],
    [`${checked}\nSticky=yes\nRollback=yes`, 'v1'],
  ])('with %j leaves the instance with %s', (options, version) => {
    begin(options);
    expect(roll('broken').run(5_000).versions()).toEqual([version, 'v1', 'v1', 'v1']);
  });

  test('leaves other instances with the new file, unless they fail too', () => {
    begin(checked);
    cluster.reports.set('web@3 v2', unhealthy);
    expect(roll('v2').run(10_000).versions()).toEqual(['v2', 'v2', 'v1', 'v1']);
    crash('web@1 v2', 9_000);
    expect(cluster.run(1_000).versions()).toEqual(['v1', 'v2', 'v1', 'v1']);
  });

  test('waits while the instances with the old file are unhealthy too', () => {
    begin(checked);
    roll('v2').run(500);
    for (const label of ['web@1 v2', 'web@2 v1', 'web@3 v1', 'web@4 v1'])
      cluster.reports.set(label, unhealthy);
    expect(cluster.run(5_000).given).toEqual(['web@1 v2']);
    cluster.reports.delete('web@4 v1');
    expect(cluster.run(1_000).versions()).toEqual(['v1', 'v1', 'v1', 'v1']);
  });

  test('is the last thing that happens if the last healthy version fails as well', () => {
    begin(checked);
    roll('sick').run(500);
    cluster.reports.set('web@1 v1', unhealthy);
    expect(cluster.run(10_000).given).toEqual(['web@1 sick', 'web@1 v1']);
  });

  test('takes a wrong check back from all instances', () => {
    begin('');
    const before = cluster.units.get(first)?.hash;
    roll('v1', 'a', checked).run(500);
    for (const i of [1, 2, 3, 4]) cluster.reports.set(`web@${i} v1`, unhealthy);
    cluster.run(5_000);
    const hashes = web.map((name) => cluster.assignments.get(name)?.get(machineOf(name))?.hash);
    expect(hashes).toEqual(web.map(() => before));
  });

  test('takes along what was restarted with the instance, except a job', () => {
    begin(`${checked}\nMaxUnavailable=1`, ['app.service']);
    const side = (version: string): string => versionOf(version, 'MachineOf=app.service');
    const job = (version: string): string => `${side(version)}[Service]\nType=oneshot\n`;
    cluster.file('job.service', job('v1')).file('side.service', side('v1')).run(3_000);
    cluster.roll('job.service', job('v2')).roll('side.service', side('v2'));
    expect(roll('sick').run(10_000).versions()).toEqual(['v1', 'v2', 'v1']);
    expect(roll('v2', 'b').run(10_000).versions()).toEqual(['v2', 'v2', 'v2']);
    expect(cluster.changes.size).toBe(0);
  });
});

describe('a global unit', () => {
  const firewall = ['firewall.service'];

  test.each([500, 4_000])('stops when a machine vanishes %i ms after its turn', (ms) => {
    begin('Global=true\nMinReadySec=3s', firewall);
    roll('v2').run(ms);
    const given = cluster.given.length;
    expect(cluster.lose('m1').run(60_000).given).toHaveLength(given);
    expect(failures()).toMatchObject([{ code: 'vanished', machine: 'm1' }]);
    expect(cluster.machine('m1').run(20_000).versions()).toEqual(['v2', 'v2', 'v2', 'v2']);
  });

  test('is not stuck any more when that machine is back, although its copy is not up yet', () => {
    const state = (): string | undefined => {
      const snapshot = cluster.snapshot();
      const unit = snapshot.units.get('firewall.service');
      return unit && unitProgress(snapshot, unit).state;
    };
    begin('Global=true\nMinReadySec=3s', firewall);
    roll('v2').run(500).lose('m1').run(60_000);
    expect(state()).toBe('failed');
    cluster.machine('m1');
    expect(state()).toBe('changing');
  });

  test('waits for an absent machine that does not count as lost yet', () => {
    begin('Global=true', firewall);
    roll('v2').run(500).lose('m1').now += 5_000;
    expect(cluster.plan(false)).toMatchObject({ changes: [], changeWrites: [] });
  });

  test('is not continued by a power cut of its failed copy; a new machine gets the last healthy version', () => {
    begin('Global=true', firewall);
    roll('broken').run(1_000).lose('m1').machine('m5').run(30_000);
    expect(cluster.versions()).toEqual(['broken', 'v1', 'v1', 'v1', 'v1']);
  });

  test('waits for the MinReadySec= of its new file', () => {
    begin('Global=true', firewall);
    roll('v2', 'a', 'Global=true\nMinReadySec=10s');
    expect(cluster.run(9_500).given).toHaveLength(1);
    expect(cluster.run(1_000).given).toHaveLength(2);
  });
});

test.each([
  ['Global=true', ['firewall.service']],
  ['Sticky=yes\nMaxUnavailable=2', web],
])('a machine that is off gets the file of a complete change, but of no other: %j', (...given) => {
  begin(...given);
  cluster.lose('m4').run(1_000);
  expect(roll('v2').run(30_000).versions()).toEqual(['v2', 'v2', 'v2', 'v2']);
  expect(roll('broken', 'b').run(30_000).versions()).toEqual(['broken', 'v2', 'v2', 'v2']);
});

test.each([
  ['MaxUnavailable=3', web],
  ['MaxUnavailable=3\nGlobal=true', ['firewall.service']],
])('with CanarySec=, one copy has the file alone for that time: %j', (options, units) => {
  begin(`${options}\nCanarySec=1min`, units);
  expect(roll('v2').run(59_000).given).toHaveLength(1);
  expect(cluster.run(2_000).given).toHaveLength(4);
  expect(cluster.run(3_000).changes.size).toBe(0);
});

test('CanarySec= does not delay the way back', () => {
  begin('CanarySec=1min');
  roll('v2').run(63_000);
  expect(roll('v1', 'b').run(10_000).versions()).toEqual(['v1', 'v1', 'v1', 'v1']);
  expect(cluster.changes.size).toBe(0);
});

test('a failed rolling restart holds the others back, but not the next restart', () => {
  begin('');
  const restarted = () =>
    web.filter((n) => cluster.assignments.get(n)?.get(machineOf(n))?.restarts);
  for (const name of web) cluster.roll(name);
  cluster.run(500).reports.set('web@1 v1', { activeState: 'failed' });
  cluster.run(5_000).units.delete(first);
  expect([failures(), cluster.run(5_000) && restarted()]).toMatchObject([
    [{ isRestart: true }],
    [],
  ]);
  for (const name of web.slice(1)) cluster.roll(name, undefined, 'b');
  cluster.run(10_000);
  expect(restarted()).toEqual([second, ...web.slice(2)]);
});
