/** The resources of one musterd at one moment. */
export interface Usage {
  readonly pid: number;
  /** The resident memory that is not mapped from files. */
  readonly kiB: number;
  readonly descriptors: number;
}

/** The garbage collector and open connections cause this much noise. */
const tolerance = { memory: 1.1, descriptors: 2 };

/** Compares the medians of the third and the fourth quarter of the samples. Null: they are too few. */
export function growthOf(samples: readonly Usage[]): { summary: string; isSteady: boolean | null } {
  if (new Set(samples.map(({ pid }) => pid)).size > 1)
    return { summary: 'musterd of machine 1 has ended without a cause.', isSteady: false };
  if (samples.length < 12)
    return { summary: 'The run is too short to tell whether musterd grows.', isSteady: null };
  const quarter = Math.floor(samples.length / 4);
  const medians = (key: 'kiB' | 'descriptors'): number[] =>
    [samples.slice(-2 * quarter, -quarter), samples.slice(-quarter)].map(
      (part) => part.map((each) => each[key]).sort((a, b) => a - b)[quarter >> 1] ?? NaN,
    );
  const [memoryBefore = NaN, memoryAfter = NaN] = medians('kiB');
  const [before = NaN, after = NaN] = medians('descriptors');
  const memory = [memoryBefore, memoryAfter].map((kiB) => (kiB / 1024).toFixed(1)).join(' to ');
  return {
    summary: `From the third to the fourth quarter, musterd goes from ${memory} MiB, and from ${before} to ${after} descriptors.`,
    isSteady:
      memoryAfter <= memoryBefore * tolerance.memory && after <= before + tolerance.descriptors,
  };
}
