import type { UsageSample } from '@muster/core/model/usage';
import type { MetricFactory } from './metric-factory.ts';
import type { ProjectLookup } from './unit-projects.ts';

export interface UsageMetricSource {
  readonly meter: { sample(): Promise<UsageSample> };
  readonly projectsOf: ProjectLookup;
}

const figures = [
  ['cpuSeconds', 'counter', 'cpu_seconds_total', 'CPU time of a unit.'],
  ['memoryBytes', 'gauge', 'memory_bytes', 'Memory of a unit, with its page cache.'],
  ['memoryMaxBytes', 'gauge', 'memory_max_bytes', 'MemoryMax= of a unit, if it has one.'],
  ['tasks', 'gauge', 'tasks', 'Processes and threads of a unit.'],
  ['readBytes', 'counter', 'io_read_bytes_total', 'Bytes that a unit has read from disks.'],
  ['writtenBytes', 'counter', 'io_written_bytes_total', 'Bytes that a unit has written to disks.'],
  ['oomKills', 'counter', 'oom_kills_total', 'OOM kills in a unit since the boot.'],
] as const;

/** Creates the usage metrics of units. Returns a function that samples them before a scrape. */
export function unitMetrics(factory: MetricFactory): (source?: UsageMetricSource) => Promise<void> {
  const metrics = figures.map(([field, type, name, help]) => ({
    field,
    metric: factory[type](`muster_unit_${name}`, help, ['unit', 'project']),
  }));
  return async (source) => {
    // A failed sample leaves these metrics empty, and must not fail the whole scrape.
    const units = (await source?.meter.sample().catch(() => null))?.units;
    const projects =
      units === undefined ? undefined : await source?.projectsOf(units.map(({ unit }) => unit));
    for (const { field, metric } of metrics) {
      metric.reset();
      for (const { unit, [field]: value } of units ?? []) {
        if (value !== null) metric.inc({ unit, project: projects?.get(unit) ?? '' }, value);
      }
    }
  };
}
