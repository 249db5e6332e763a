import { readBundleLine } from '@muster/core/files/bundle-lines';
import { xFilesSectionName, mayHaveBundles } from '@muster/core/files/bundle-section';
import type { Digest } from '@muster/core/model/bundle';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import { templateOf } from '@muster/core/unit-file/unit-name';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import type { BundleDigestPair } from '@muster/artifacts/file-changes/compare-bundles';
import type { PlanBundleSources } from '@muster/artifacts/file-changes/read-changes';
import type { UnitChangeWithPath, PlanWithLocations } from './located-plan.ts';

/** The timeout for fetching file diffs. It is short, because an undo may be an emergency. */
const detailsMs = 10_000;

/** Adds the changed files and their diffs to a plan. */
export async function withFileChanges(
  plan: PlanWithLocations,
  { units = [] }: ProjectApplyRequest,
  access: Omit<PlanBundleSources, 'signal'>,
): Promise<PlanWithLocations> {
  const texts = new Map(units.map(({ name, file }) => [name, file]));
  const ofText = new Map<string, BundleDigestPair[]>();
  const pairsOf = ({ unit, action, options }: UnitChangeWithPath): BundleDigestPair[] => {
    if (action !== 'create') return changedBundlePairs(options);
    const text = texts.get(unit) ?? texts.get(templateOf(unit) ?? '') ?? '';
    return mayHaveBundles(text) ? ofText.getOrInsertComputed(text, () => pairsOfNew(text)) : [];
  };
  const changes = plan.changes.map((change): UnitChangeWithPath => {
    const bundles = pairsOf(change);
    return bundles.length === 0 ? change : { ...change, trees: bundles };
  });
  const pairs = changes.flatMap(({ trees = [] }) => trees);
  if (pairs.length === 0) return plan;
  const { readBundleChanges } = await import('@muster/artifacts/file-changes/read-changes');
  const signal = AbortSignal.timeout(detailsMs);
  return { ...plan, changes, trees: await readBundleChanges(pairs, { ...access, signal }) };
}

function pairsOfNew(text: string): BundleDigestPair[] {
  const options = tryParseUnitFile(text)?.options ?? [];
  return changedBundlePairs(
    options.map(({ section, value }) => ({ section, before: [], after: [value] })),
  );
}

type OptionValues = Pick<UnitChangeWithPath['options'][number], 'section' | 'before' | 'after'>;

/** Extracts the old and new bundle of each destination from the changed options of a unit. */
export function changedBundlePairs(options: readonly OptionValues[]): BundleDigestPair[] {
  const lines = options.filter(({ section }) => section === xFilesSectionName);
  const olds = byPlace(lines.flatMap(({ before }) => before));
  const news = byPlace(lines.flatMap(({ after }) => after));
  return [...new Set([...news.keys(), ...olds.keys()])]
    .map((place) => ({ place, before: olds.get(place) ?? null, after: news.get(place) ?? null }))
    .filter(({ before, after }) => before !== after);
}

function byPlace(values: readonly string[]): Map<string, Digest> {
  const lines = values.flatMap((value) => readBundleLine(value) ?? []);
  return new Map(lines.map(({ place, digest }) => [place, digest]));
}
