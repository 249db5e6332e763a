import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterSnapshot } from '@muster/core';
import { countersOf } from '../../core/src/testing/counters.ts';
import { RoutedCluster } from '../../api/src/testing/routed-cluster.ts';
import { MadeUpCluster } from '../../web/src/testing/made-up-cluster.ts';
import { createClock } from '../../host/src/runtime/clock.ts';
import {
  configKeyNames,
  configKeys,
  environmentVariableOf,
} from '../../host/src/config/config-keys.ts';
import { readYamlSettings } from '../../host/src/config/config-sources.ts';
import { healthOf, seenServer } from '../../core/src/testing/servers.ts';
import { createMetrics } from '../../telemetry/src/metrics.ts';
import type { Metrics } from '../../telemetry/src/metrics.ts';
import { keysNeedingRestart } from './reload/reload-plan.ts';

const text = readFileSync(join(__dirname, '../../../docs/reference/configuration.md'), 'utf8');

const keys = /^## Keys\n(.*?)^## /ms.exec(text)?.[1] ?? '';
const rows = [...keys.matchAll(/^\| `([a-z.]+)` +\| (.*?) +\| (.*?) +\|$/gm)];

test('docs/reference/configuration.md describes each key, and no other', () => {
  expect(rows.map(([, key]) => key)).toEqual(configKeyNames);
  expect(rows.filter(([, , , meaning]) => meaning === '')).toEqual([]);
});

test.each(configKeyNames)('docs/reference/configuration.md has the default of %s', (key) => {
  const row = rows.find(([, name]) => name === key);
  const { default: value } = configKeys[key];
  expect(row?.[2]?.trim()).toBe(value === null ? '' : `\`${value}\``);
});

test('docs/reference/configuration.md says how variables are named', () => {
  expect(text).toMatch(
    /`MUSTER_` and the key in upper case, as in\s+`MUSTER_MACHINE_TTL` for\s+`machine.ttl`/,
  );
  const names = configKeyNames.map((key) => `MUSTER_${key.replaceAll('.', '_').toUpperCase()}`);
  expect(configKeyNames.map(environmentVariableOf)).toEqual(names);
});

test.each([
  ['reference/configuration.md', 4],
  ['guides/external-etcd.md', 9],
])('the example file in docs/%s is valid', (name, count) => {
  const page = readFileSync(join(__dirname, '../../../docs', name), 'utf8');
  const [, example = ''] = /```yaml\n([\s\S]*?)```/.exec(page) ?? [];
  const { settings, problems } = readYamlSettings('example', example);
  expect(problems).toEqual([]);
  expect(settings.size).toBe(count);
});

test('docs/reference/configuration.md says which keys need a restart', () => {
  const [, listed = ''] = /\*\*These keys wait for a restart\*\*: ([^]*?)\. When/.exec(text) ?? [];
  expect(listed.split(/,\s+/)).toEqual([...keysNeedingRestart]);
});

describe('docs/reference/metrics.md', () => {
  const page = readFileSync(join(__dirname, '../../../docs/reference/metrics.md'), 'utf8');
  const described = [...page.matchAll(/^\| `(\w+)` +\| (\w+) +\| ([^|]*?) +\|/gm)].map(
    ([, name, type, labels = '']) =>
      `${name} ${type} ${labels.replaceAll(/[` ]/g, '').split(',').toSorted().join()}`,
  );

  test('describes every metric with its type and labels, and no other', async () => {
    const metrics = createMetrics(createClock());
    const made = await MadeUpCluster.open(3, 0);
    const routed = new RoutedCluster(made);
    routed.serveShop();
    touchAll(metrics, await routed.snapshot());
    const exposed = await metrics.page.render();
    await made.api.close();
    const types = [...exposed.matchAll(/^# TYPE (\w+) (\w+)$/gm)];
    const found = types.map(([, name = '', type]) => `${name} ${type} ${labelsOf(exposed, name)}`);
    expect(described.toSorted()).toEqual(found.toSorted());
  });

  test('alerts only on existing metrics', () => {
    const names = new Set(described.map((line) => line.split(' ')[0]));
    const alerts = readFileSync(join(__dirname, '../../../packaging/alerts.yml'), 'utf8');
    const used = [...alerts.matchAll(/\b((?:muster|process)_\w+)/g)].map(([, name]) => name);
    expect(used.filter((name) => !names.has(name))).toEqual([]);
    expect(used.length).toBeGreaterThan(10);
  });
});

/** Triggers every event once, so that each metric has all its labels. */
function touchAll(
  { registry, bus, agent, scheduler, api, ...metrics }: Metrics,
  snapshot: ClusterSnapshot,
): void {
  metrics.setSources({
    servers: () => ({ own: healthOf(1), survey: { servers: [seenServer(1)] } }),
    registry: {
      contact: { unbrokenSince: () => 0, answeredAt: () => 0 },
      agent: { session: () => 'lease' },
      revision: () => 7,
      isTrusted: () => true,
    },
    agent: { activeStates: () => new Map([['active', 1]]), flapping: () => [], unhealthy: () => 0 },
    offlineStart: { units: () => 1 },
    use: {
      meter: { sample: async () => ({ at: 0, units: [countersOf('a.service')] }) },
      projectsOf: async () => new Map(),
    },
    causes: () => [],
  });
  registry.call('read')('ok');
  bus.call('ListUnits')('ok');
  metrics.jobEnded({ unit: 'a.service', type: 'start', result: 'done' });
  agent.passed({ ms: 1, isFailed: false });
  scheduler.leads(true);
  const counts = { units: 1, machines: 1, unplaced: 0, absent: 0, isBraked: false };
  scheduler.planned({
    ...counts,
    maintenance: new Map([['drained', 1]]),
    moves: 0,
    rebootProblems: 0,
    rebootsNeeded: 0,
    snapshot,
  });
  api.request({ method: 'GET', route: '/v1/units' })(200);
}

/** Returns the labels of a metric, except `le` of the text format. */
function labelsOf(exposed: string, name: string): string {
  const sample = new RegExp(`^${name}(?:_bucket|_sum|_count)?(?:\\{(.*)\\})? \\S+$`, 'm');
  const [line, labels = ''] = sample.exec(exposed) ?? [];
  if (line === undefined) throw new Error(`${name} has no sample:\n${exposed}`);
  const names = [...labels.matchAll(/(\w+)="/g)].map(([, label]) => label);
  return names
    .filter((label) => label !== 'le')
    .toSorted()
    .join();
}
