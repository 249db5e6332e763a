import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import type { ProjectPlanBody } from '@muster/protocol/bodies';
import type { RevisionDraft } from './draft.ts';

type BundlePairs = NonNullable<ProjectPlanBody['appliedTrees']>;

/**
 * Returns the bundles that an `apply` has sent and that a sync would replace. They are taken from
 * the revision, because units that wait for a migration do not have them yet. Those of an earlier
 * sync are left out: a branch may have files that git ignores on purpose, such as the output of CI.
 */
export function appliedBundlesReplacedBy(draft: RevisionDraft): BundlePairs {
  const { snapshot, project, last, wanted } = draft;
  // A project that 0.5.0 has stored has `synced`, but no `syncedRevision`.
  const lastSync = project.synced === undefined ? 0 : (project.syncedRevision ?? Infinity);
  if (last === null || (last.restores ?? last.number) <= lastSync) return [];

  const pairs = new Map<string, BundlePairs[number]>();
  for (const [unit, { hash }] of last.units) {
    const next = wanted.units.get(unit);
    if (next === undefined || next.hash === hash) continue;
    const bundles = unitFactsIn(wanted, unit, next.hash).bundles;
    for (const { source, digest: before } of unitFactsIn(snapshot, unit, hash).bundles) {
      const after = bundles.find((each) => each.source === source)?.digest ?? before;
      if (after !== before) pairs.set(before + after, { before, after });
    }
  }
  return [...pairs.values()];
}
