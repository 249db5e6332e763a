import { readdirSync } from 'node:fs';
import type { MetricFactory } from './metric-factory.ts';

/**
 * Adds the standard metrics of a process under their usual names. prom-client's own set is not
 * used, because it measures the event loop with a timer that constantly wakes an idle process.
 */
export function addProcessMetrics(factory: MetricFactory): void {
  factory.computedCounter(
    'process_cpu_seconds_total',
    'CPU time of this process, user and system.',
    () => {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1e6;
    },
  );
  const startedAt = Date.now() / 1000 - process.uptime();
  factory.computedGauge(
    'process_start_time_seconds',
    'When musterd started, in seconds since the epoch.',
    () => startedAt,
  );
  factory.computedGauge('process_resident_memory_bytes', 'Resident memory of this process.', () =>
    process.memoryUsage.rss(),
  );
  // Reading the directory opens a descriptor itself, which is not counted.
  factory.computedGauge(
    'process_open_fds',
    'Open file descriptors.',
    () => readdirSync('/proc/self/fd').length - 1,
  );
  factory.computedGauge(
    'nodejs_heap_size_total_bytes',
    "Size of JavaScript's heap.",
    () => process.memoryUsage().heapTotal,
  );
  factory.computedGauge(
    'nodejs_heap_size_used_bytes',
    "Used part of JavaScript's heap.",
    () => process.memoryUsage().heapUsed,
  );
}
