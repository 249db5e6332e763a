/* This file has the geometry of the plots. */

type Series = readonly (number | null)[];

/** Returns the ranges of consecutive indexes that match. `to` is the index after the last one. */
export function runsOf(matches: readonly boolean[]): { from: number; to: number }[] {
  return matches.flatMap((isMatch, from) => {
    if (!isMatch || matches[from - 1]) return [];
    const end = matches.indexOf(false, from);
    return { from, to: end === -1 ? matches.length : end };
  });
}

/** Returns SVG paths in which each value is 1 wide and `top` is 100 high. No path crosses a gap. */
export function stepPaths(values: Series, top: number): { line: string; area: string }[] {
  return runsOf(values.map((value) => value !== null)).map(({ from, to }) => {
    const heights = values
      .slice(from, to)
      .map((value) => (100 - (100 * (value ?? 0)) / top).toFixed(1));
    const line = `M${from} ${heights.join('h1V')}h1`;
    return { line, area: `${line}V100H${from}z` };
  });
}

/** A label of four digits takes this much of the narrowest plot, in percent. */
const labelWidth = 15;

/**
 * Chooses the marks that have room for a label on their left, and prefers the newer ones.
 * @param marks - `right` is the distance from the right edge, in percent
 */
export function chooseLabels<T extends { readonly right: number }>(marks: readonly T[]): Set<T> {
  const chosen = new Set<T>();
  let freeFrom = 0;
  for (const mark of marks.toReversed().sort((a, b) => a.right - b.right)) {
    if (mark.right < freeFrom || mark.right > 100 - labelWidth / 2) continue;
    chosen.add(mark);
    freeFrom = mark.right + labelWidth;
  }
  return chosen;
}

/** Returns the top of a scale: the next of 1, 2, 4, 6, 8 and 10 times a power of ten. */
export function roundUpScale(peak: number): number {
  if (peak <= 0) return 1;
  const power = 10 ** Math.floor(Math.log10(peak));
  return power * ([1, 2, 4, 6, 8].find((factor) => factor * power >= peak) ?? 10);
}
