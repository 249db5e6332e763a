import type { ErrorCheck } from '../model/rolling-update.ts';
import type { ErrorComparison } from '../model/traffic.ts';

type Counts = ErrorComparison['tested'];

/** A new version passes after `minMs` with `minRequests`, and is judged after `maxMs` in any case. */
export const errorCheckBounds = { minRequests: 100, minMs: 10_000, maxMs: 60_000 } as const;

const minErrors = 5;

export function errorPercent({ requests, errors }: Counts): number {
  return requests === 0 ? 0 : (100 * errors) / requests;
}

/**
 * Whether the tested copies are above the limit, and clearly above the baseline: by half of its
 * share, and by three standard errors, so that chance is an unlikely cause.
 */
export function exceedsErrorLimit(
  { tested, baseline }: ErrorComparison,
  limitPercent: number,
): boolean {
  const [own, other] = [errorPercent(tested), errorPercent(baseline)];
  if (tested.errors < minErrors || own <= limitPercent || own < 1.5 * other) return false;
  const variance = (counts: Counts): number =>
    (errorPercent(counts) * (100 - errorPercent(counts))) / Math.max(1, counts.requests);
  return own - other >= 3 * Math.sqrt(variance(tested) + variance(baseline));
}

/** @param others - names the baseline, as in `with the old version` */
export function describeErrorCounts({ tested, baseline }: ErrorComparison, others: string): string {
  return `${tested.errors} of ${tested.requests} responses were 5xx, and ${baseline.errors} of ${baseline.requests} ${others}`;
}

export function describeErrorCheck(name: string, { result, counts }: ErrorCheck): string {
  if (counts === undefined) return `the responses of ${name} are counted for RouteErrorLimit=`;
  const verdict = result === 'passed' ? 'has passed' : 'had too few requests for';
  const silent =
    counts.silentProxies > 0 ? `; ${counts.silentProxies} of the proxies gave no counts` : '';
  return `${name} ${verdict} RouteErrorLimit=: ${describeErrorCounts(counts, 'with the old version')}${silent}`;
}
