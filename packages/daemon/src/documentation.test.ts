import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { RoutedCluster } from '../../api/src/testing/routed-cluster.ts';
import { countersOf } from '../../core/src/testing/counters.ts';
import { healthOf, seenServer } from '../../core/src/testing/servers.ts';
import { readYamlSettings } from '../../host/src/config/config-sources.ts';
import { createClock } from '../../host/src/runtime/clock.ts';
import { listMetrics } from '../../telemetry/src/metric-list.ts';
import { createMetrics } from '../../telemetry/src/metrics.ts';
import type { Metrics } from '../../telemetry/src/metrics.ts';
import { MadeUpCluster } from '../../api/src/testing/made-up-cluster.ts';

const read = (path: string): string =>
  readFileSync(join(import.meta.dirname, '../../..', path), 'utf8');

test.each([
  ['reference/generated/configuration.md', 4],
  ['reference/installation.md', 9],
])('the example file in docs/%s is valid', (name, count) => {
  const [, example = ''] = /```yaml\n([\s\S]*?)```/.exec(read(`docs/${name}`)) ?? [];
  const { settings, problems } = readYamlSettings('example', example);
  expect(problems).toEqual([]);
  expect(settings.size).toBe(count);
});

test('the alert rules use only existing metrics', async () => {
  const names = new Set((await listMetrics(createClock())).map(({ name }) => name));
  const used = read('packaging/alerts.yml').match(/\b(?:muster|process)_\w+/g) ?? [];
  expect(used.filter((name) => !names.has(name))).toEqual([]);
  expect(used.length).toBeGreaterThan(10);
});

test('each metric of the manual has a sample, with its type and labels', async () => {
  const described = (await listMetrics(createClock())).map(({ name, type, labels }) => {
    const names = labels.map(({ label }) => label);
    return `${name} ${type} ${names.toSorted().join()}`;
  });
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

/** Triggers every event once, so that each metric has all its labels. */
function touchAll(
  { registry, bus, agent, scheduler, api, ...metrics }: Metrics,
  snapshot: ClusterSnapshot,
): void {
  metrics.setSources({
    traffic: () => ({
      totals: () => new Map([['a.test', { requests: 2, errors: 1, totalMs: 9 }]]),
    }),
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
    problems: () => [],
  });
  registry.call('read')('ok');
  bus.call('ListUnits')('ok');
  metrics.jobEnded({ unit: 'a.service', type: 'start', result: 'done' });
  metrics.connectionsRefused.add('shop', 1);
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
  const names = [...labels.matchAll(/(\w+)="/g)].map(([, label = '']) => label);
  return names
    .filter((label) => label !== 'le')
    .toSorted()
    .join();
}
