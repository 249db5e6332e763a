import { measureRound } from './round.ts';
import type { Figures } from './round.ts';
import { alignTable } from './row.ts';

/** The order alternates, because the speed of a computer drifts. */
const turns = ['other', 'this', 'this', 'other', 'other', 'this'] as const;

/** Measures this build and another one in turn. @returns a table */
export async function compare(
  other: string,
  isQuick: boolean,
  say: (text: string) => void,
): Promise<string> {
  const rounds: Record<'other' | 'this', Figures[]> = { other: [], this: [] };
  for (const build of turns) {
    say(`${build} build, round ${rounds[build].length + 1}`);
    // Measuring the cluster at rest takes most of the time.
    const withRest = !isQuick || rounds[build].length === 0;
    rounds[build].push(await measureRound(build === 'this' ? 'dist' : other, withRest));
  }
  const cells = Object.keys(rounds.this[0] ?? {}).map((name) => [
    name,
    summary(rounds.other, name),
    summary(rounds.this, name),
  ]);
  return alignTable(['mean (rounds)', 'other build', 'this build'], cells);
}

function summary(rounds: readonly Figures[], name: string): string {
  const values = rounds.flatMap((figures) => figures[name] ?? []);
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length;
  const format = (value: number): string => value.toFixed(mean < 10 ? 2 : 1);
  return `${format(mean)} (${values.map(format).join(' ')})`;
}
