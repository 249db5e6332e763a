import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readYamlSettings } from '../../host/src/config/config-sources.ts';
import { createClock } from '../../host/src/runtime/clock.ts';
import { listMetrics } from '../../telemetry/src/metric-list.ts';

const read = (path: string): string => readFileSync(join(__dirname, '../../..', path), 'utf8');

test.each([
  ['reference/generated/configuration.md', 4],
  ['guides/external-etcd.md', 9],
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
