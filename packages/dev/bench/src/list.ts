import { spawnSync } from 'node:child_process';
import type { Musterctl } from './musterctl.ts';
import { percentile, seconds } from './row.ts';
import type { Row } from './row.ts';

const runs = 15;

/**
 * Measures the wall time of a `musterctl list-units` process, and of an empty program on the same
 * version of Node to compare.
 * @param present - number of units in the cluster
 */
export function listRow(musterctl: Musterctl, present: number): Row & { readonly ms: number } {
  const { NODE_EXTRA_CA_CERTS: _, ...env } = process.env;
  const time = (file: string, args: readonly string[]): { ms: number; lines: number } => {
    const began = performance.now();
    const ran = spawnSync(file, args, { env, encoding: 'utf8', maxBuffer: 1 << 26 });
    if (ran.status !== 0)
      throw new Error(`${args.join(' ')} ended with ${ran.status}: ${ran.stderr}`);
    return { ms: performance.now() - began, lines: ran.stdout.split('\n').length - 1 };
  };
  const list = [...musterctl.args, 'list-units', '--no-legend'];
  const first = time(musterctl.file, list);
  if (first.lines < present) throw new Error(`list-units shows ${first.lines} of ${present} units`);
  const pairs = Array.from({ length: runs }, () => ({
    own: time(musterctl.file, list).ms,
    empty: time(musterctl.node, ['-e', '0']).ms,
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
  };
}
