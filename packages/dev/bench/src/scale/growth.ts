import { renderPlot } from './plot.ts';
import type { Series } from './plot.ts';

/** The results for one size of cluster. */
export interface GrowthPoint {
  readonly machines: number;
  readonly units: number;
  /** From the first PUT until all units are active. */
  readonly activeMs: number;
  readonly decisionsPerSecond: number;
  /** From PUT to active for one more unit, without the duration of its start in systemd. */
  readonly latencyP50Ms: number;
  readonly latencyP99Ms: number;
  /** Duration of `musterctl list-units`. */
  readonly listMs: number;
  readonly restCpuPercent: number;
  readonly leaderRssMb: number;
  readonly etcdRssMb: number;
}

/** Draws how the results change with the size of the cluster. */
export function renderGrowth(points: readonly GrowthPoint[]): string {
  const line = (label: string, value: (point: GrowthPoint) => number): Series => ({
    label,
    points: points.map((point) => [point.machines, value(point)]),
  });
  return renderPlot(
    [
      {
        title: 'all units active',
        unit: 's',
        series: [line('20 units a machine', ({ activeMs }) => activeMs / 1000)],
      },
      {
        title: 'placed and written',
        unit: 'units/s',
        series: [line('from the first PUT', (point) => point.decisionsPerSecond)],
      },
      {
        title: 'one more unit, above its start',
        unit: 'ms',
        series: [
          line('p50', (point) => point.latencyP50Ms),
          line('p99', (point) => point.latencyP99Ms),
        ],
      },
      {
        title: 'musterctl list-units',
        unit: 'ms',
        series: [line('p50', ({ listMs }) => listMs)],
      },
      {
        title: 'leader at rest',
        unit: '% of a core',
        series: [line('CPU', (point) => point.restCpuPercent)],
      },
      {
        title: 'memory',
        unit: 'MiB',
        series: [
          line('leader', (point) => point.leaderRssMb),
          line('etcd', (point) => point.etcdRssMb),
        ],
      },
    ],
    'simulated machines',
  );
}
