export { createLog } from './log.ts';
export type { DaemonLog, RootLog } from './log.ts';
export { createMetrics } from './metrics.ts';
export type { Metrics } from './metrics.ts';
export { OutageLog } from './outage-log.ts';
export type { BundleMetricsRecorder } from './bundle-metrics.ts';
export { createProjectLookup } from './unit-projects.ts';
export { UsageSampler } from './usage-sampler.ts';
