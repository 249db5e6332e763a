import { LeaderChangedError } from './launch.ts';
import { say } from './progress.ts';
import { measureRound } from './round.ts';
import type { Figures, Round } from './round.ts';
import { alignTable } from './row.ts';
import type { Shape } from './shape.ts';

export type ByBuild<T> = Readonly<Record<'other' | 'this', T>>;

export interface Comparison {
  readonly table: string;
  /** The version of Node on which musterd ran. */
  readonly nodes: ByBuild<string>;
}

/** The order alternates, because the speed of a computer drifts. */
const turns = ['other', 'this', 'this', 'other', 'other', 'this'] as const;
const maxRepeats = 3;

/** Measures this build and another one in turn. */
export async function compare(other: string, shape: Shape, isQuick: boolean): Promise<Comparison> {
  const nodes = { other: '', this: '' };
  const rounds: ByBuild<Figures[]> = { other: [], this: [] };
  const repeats = { other: 0, this: 0 };
  const measure = async (build: keyof typeof rounds, withRest: boolean): Promise<Round> => {
    try {
      return await measureRound(build === 'this' ? 'dist' : other, shape, withRest);
    } catch (error) {
      if (!(error instanceof LeaderChangedError) || repeats[build] === maxRepeats) throw error;
      repeats[build] += 1;
      say('the leader has changed, so the round is repeated');
      return measure(build, withRest);
    }
  };
  for (const build of turns) {
    say(`${build} build, round ${rounds[build].length + 1}`);
    // Measuring the cluster at rest takes most of the time.
    const withRest = !isQuick || rounds[build].length === 0;
    const { figures, node } = await measure(build, withRest);
    nodes[build] = node;
    for (const [name, value] of Object.entries(figures)) say(`  ${name}: ${value.toFixed(2)}`);
    rounds[build].push(figures);
  }
  const cells = summaryRows(rounds);
  cells.push(['rounds repeated after a change of leader', `${repeats.other}`, `${repeats.this}`]);
  return { table: alignTable(['mean (rounds)', 'other build', 'this build'], cells), nodes };
}

/** Returns a row for each figure: its name, and its values in the other build and in this one. */
export function summaryRows(rounds: ByBuild<readonly Figures[]>): string[][] {
  return Object.keys(rounds.this[0] ?? {}).map((name) => [
    name,
    summary(rounds.other, name),
    summary(rounds.this, name),
  ]);
}

function summary(rounds: readonly Figures[], name: string): string {
  const values = rounds.flatMap((figures) => figures[name] ?? []);
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length;
  const format = (value: number): string => value.toFixed(mean < 10 ? 2 : 1);
  return `${format(mean)} (${values.map(format).join(' ')})`;
}
