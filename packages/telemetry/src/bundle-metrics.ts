import type { MetricFactory } from './metric-factory.ts';

const directions = ['fetched', 'sent'] as const;
const reasons = ['holder', 'unavailable', 'no-space', 'damaged'] as const;

export type BundleMetricsRecorder = ReturnType<typeof bundleMetrics>;

/** Creates the metrics of this machine's store of files. */
export function bundleMetrics(factory: MetricFactory) {
  const transferred = factory.counterFor(
    'muster_files_transferred_bytes_total',
    'Compressed bytes of files that this machine has fetched or sent.',
    { direction: directions },
  );
  const failures = factory.counterFor(
    'muster_files_failures_total',
    'Failures to fetch or store an upload. The reason is holder if one source machine failed.',
    { reason: reasons },
  );
  const bundles = factory.gauge('muster_files_stored_trees', 'Complete uploads on this machine.');
  const size = factory.gauge(
    'muster_files_stored_bytes',
    'Total size of those uploads on this machine that the cluster knows; a shared file counts for each.',
  );
  return {
    transferred: (direction: (typeof directions)[number], bytes: number) =>
      transferred.inc({ direction }, bytes),
    failed: (reason: (typeof reasons)[number]) => failures.inc({ reason }),
    stored: (count: number, bytes: number) => {
      bundles.set(count);
      size.set(bytes);
    },
  };
}
