import { Registry } from 'prom-client';
import type { Clock } from '@muster/core/runtime/clock';
import { createMetrics } from './metrics.ts';

interface MetricDescription {
  readonly name: string;
  readonly type: string;
  readonly help: string;
  /** `values` is empty unless the metric is a counter whose series exist from the start. */
  readonly labels: readonly { readonly label: string; readonly values: readonly string[] }[];
}

/** Describes all metrics of musterd, for the manual. musterd does not load this file. */
export async function listMetrics(clock: Clock): Promise<MetricDescription[]> {
  const registry = new Registry();
  createMetrics(clock, registry);
  return (await registry.getMetricsAsJSON()).map(({ name, help, values, ...metric }) => {
    const type = String(metric.type);
    // prom-client's types lack this field.
    const { labelNames }: { labelNames: string[] } = Object(registry.getSingleMetric(name));
    const series = type === 'counter' ? values : [];
    const labels = labelNames.map((label) => ({
      label,
      values: [...new Set(series.map((each) => String(each.labels[label])))],
    }));
    return { name, type, help, labels };
  });
}
