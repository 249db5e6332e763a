import { createClock } from '../../packages/host/src/runtime/clock.ts';
import { listMetrics } from '../../packages/telemetry/src/metric-list.ts';
import { code, codeList, inSections, table } from './server-markdown.ts';

/** The placeholders of the sections, with the metrics that belong there. The first match counts. */
const sections = {
  machine: /^muster_(machine|agent|systemd|hosts)_/,
  units: /^muster_unit_/,
  files: /^muster_files_/,
  leader: /^muster_(scheduler_|causes$)/,
  routes: /^muster_route_/,
  servers: /^muster_server_/,
  etcd: /^muster_registry_/,
  musterd: /./,
};

export async function metricParts(): Promise<Record<string, string>> {
  const metrics = (await listMetrics(createClock())).sort((a, b) => (a.name < b.name ? -1 : 1));
  return inSections(sections, metrics, (some) =>
    table(
      ['metric', 'type', 'labels', 'description'],
      some.map(({ name, type, labels, help }) => [
        code(name),
        type,
        labels
          .map(({ label, values }) => code(label) + (values.length ? ` (${codeList(values)})` : ''))
          .join(', '),
        help,
      ]),
    ),
  );
}
