import { spawnSync } from 'node:child_process';
import { percentile, seconds } from './row.ts';
import type { Row } from './row.ts';

const runs = 15;

/**
 * Measures the wall time of a `musterctl list-units` process, and of an empty Node program to
 * compare.
 * @param present - number of units in the cluster
 * @param targetMs - absent: twice the time of the empty program
 */
export function listRow(
  endpoint: string,
  {
    present,
    targetMs,
    dist = 'dist',
  }: { readonly present: number; readonly targetMs?: number; readonly dist?: string },
): Row & { readonly ms: number } {
  const { NODE_EXTRA_CA_CERTS: _, ...env } = process.env;
  const time = (args: readonly string[]): { ms: number; lines: number } => {
    const began = performance.now();
    const ran = spawnSync(process.execPath, args, { env, encoding: 'utf8', maxBuffer: 1 << 26 });
    if (ran.status !== 0)
      throw new Error(`${args.join(' ')} ended with ${ran.status}: ${ran.stderr}`);
    return { ms: performance.now() - began, lines: ran.stdout.split('\n').length - 1 };
  };
  const list = [`${dist}/musterctl.cjs`, '--endpoint', endpoint, 'list-units', '--no-legend'];
  const first = time(list);
  if (first.lines < present) throw new Error(`list-units shows ${first.lines} of ${present} units`);
  const pairs = Array.from({ length: runs }, () => ({
    own: time(list).ms,
    empty: time(['-e', '0']).ms,
  }));
  const took = percentile(
    pairs.map(({ own }) => own),
    0.5,
  );
  const node = percentile(
    pairs.map(({ empty }) => empty),
    0.5,
  );
  return {
    ms: took,
    what: `musterctl list-units, ${present} units, p50`,
    measured: seconds(took),
    floor: `${seconds(node)} (node -e 0)`,
    ratio: took / node,
    target: targetMs === undefined ? '<= 2 x node -e 0' : `<= ${seconds(targetMs)}`,
    isMet: took <= (targetMs ?? 2 * node),
  };
}
