import type { Cluster } from '@muster/lab/cluster';
import { Lab } from '@muster/lab/lab';
import { summaryRows } from './compare.ts';
import type { ByBuild, Comparison } from './compare.ts';
import { startLatencies } from './latency.ts';
import { assertSameLeader, restartMusterd } from './launch.ts';
import { step } from './progress.ts';
import type { Figures } from './round.ts';
import { alignTable, percentile } from './row.ts';
import { bootShape, nodeOfMusterd } from './shape.ts';
import type { Shape } from './shape.ts';

const roundCount = 3;
const turnsPerRound = 10;
const startsPerTurn = 20;

/**
 * Compares the start of one unit on two clusters that are up at the same time. They take turns
 * every few seconds, so that a drift in the computer's speed affects both alike.
 */
export async function compareStarts(other: string, shape: Shape): Promise<Comparison> {
  const nodes = { other: '', this: '' };
  const rounds: ByBuild<Figures[]> = { other: [], this: [] };
  for (let round = 1; round <= roundCount; round += 1) {
    const labs = { other: new Lab('bench-b'), this: new Lab('bench') };
    try {
      const clusters = {
        other: await boot(shape, labs.other, other),
        this: await boot(shape, labs.this, 'dist'),
      };
      nodes.other = await nodeOfMusterd(clusters.other);
      nodes.this = await nodeOfMusterd(clusters.this);
      step(`starts on both builds in turn, round ${round} of ${roundCount}`);
      const took = await measureInTurn(clusters);
      rounds.other.push(figuresOf(took.other));
      rounds.this.push(figuresOf(took.this));
    } finally {
      await Promise.all([labs.other.down(), labs.this.down()]);
    }
  }
  const table = alignTable(['mean (rounds)', 'other build', 'this build'], summaryRows(rounds));
  return { table, nodes };
}

async function boot(shape: Shape, lab: Lab, dist: string): Promise<Cluster> {
  step(`booting a cluster with the build in ${dist}`);
  const cluster = await bootShape(shape, lab, dist);
  // After this restart, the same machine leads in both clusters.
  await restartMusterd(cluster);
  return cluster;
}

async function measureInTurn(clusters: ByBuild<Cluster>): Promise<ByBuild<number[]>> {
  const took: ByBuild<number[]> = { other: [], this: [] };
  for (let turn = 0; turn < turnsPerRound; turn += 1) {
    for (const build of ['other', 'this'] as const) {
      took[build].push(...(await startLatencies(clusters[build], startsPerTurn)));
    }
  }
  await Promise.all(Object.values(clusters).map(assertSameLeader));
  return took;
}

function figuresOf(took: readonly number[]): Figures {
  return {
    'one unit, no others: PUT to active, p50, ms': percentile(took, 0.5),
    'one unit, no others: PUT to active, p90, ms': percentile(took, 0.9),
  };
}
