import { causeCodes } from '@muster/core';
import type { MetricFactory } from './metric-factory.ts';

export function addCauseMetrics(
  factory: MetricFactory,
  read: () => readonly { readonly code: string }[] | null,
): void {
  const help =
    'Things that are wrong in the cluster, by the code of the cause; only on the leader.';
  factory.computedGauges('code', { name: 'muster_causes', help }, () => {
    const causes = read();
    const counts = new Map(causes && causeCodes.map((code) => [code, 0]));
    for (const { code } of causes ?? []) counts.set(code, (counts.get(code) ?? 0) + 1);
    return counts;
  });
}
