import { Cluster } from '../cluster.ts';
import { Lab } from '../lab.ts';
import { summaryRows } from './compare.ts';
import type { ByBuild } from './compare.ts';
import { startLatencies } from './latency.ts';
import { assertSameLeader, withoutMusterd } from './launch.ts';
import type { Figures } from './round.ts';
import { alignTable, percentile } from './row.ts';

const roundCount = 3;
const turnsPerRound = 10;
const startsPerTurn = 20;

/**
 * Compares the start of one unit on two clusters that are up at the same time. They take turns
 * every few seconds, so that a drift in the computer's speed affects both alike.
 * @returns a table
 */
export async function compareStarts(other: string, say: (text: string) => void): Promise<string> {
  const rounds: ByBuild<Figures[]> = { other: [], this: [] };
  for (let round = 1; round <= roundCount; round += 1) {
    say(`both builds, round ${round}`);
    const labs = { other: new Lab('bench-b'), this: new Lab('bench') };
    try {
      const took = await measureInTurn({
        other: await boot(labs.other, other),
        this: await boot(labs.this, 'dist'),
      });
      rounds.other.push(figuresOf(took.other));
      rounds.this.push(figuresOf(took.this));
    } finally {
      await Promise.all([labs.other.down(), labs.this.down()]);
    }
  }
  return alignTable(['mean (rounds)', 'other build', 'this build'], summaryRows(rounds));
}

async function boot(lab: Lab, dist: string): Promise<Cluster> {
  const cluster = await Cluster.up(4, { dist }, lab);
  // After this restart, the same machine leads in both clusters.
  await withoutMusterd(cluster, () => Promise.resolve());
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
