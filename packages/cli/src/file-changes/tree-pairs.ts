import { filesSection, readTreeLine } from '@muster/core/files';
import type { Digest } from '@muster/core/files';
import type { TreePair } from './compare-trees.ts';

interface OptionValues {
  readonly section: string;
  readonly before: readonly string[];
  readonly after: readonly string[];
}

/** Extracts the old and new tree of each destination from the changed options of a unit. */
export function treePairs(options: readonly OptionValues[]): TreePair[] {
  const lines = options.filter(({ section }) => section === filesSection);
  const olds = byPlace(lines.flatMap(({ before }) => before));
  const news = byPlace(lines.flatMap(({ after }) => after));
  return [...new Set([...news.keys(), ...olds.keys()])]
    .map((place) => ({ place, before: olds.get(place) ?? null, after: news.get(place) ?? null }))
    .filter(({ before, after }) => before !== after);
}

function byPlace(values: readonly string[]): Map<string, Digest> {
  const lines = values.flatMap((value) => readTreeLine(value) ?? []);
  return new Map(lines.map(({ place, digest }) => [place, digest]));
}
