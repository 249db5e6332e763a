import { groupReasons, summarizeRefusals } from '@muster/core';
import type { Explainer, Explanation, Preview, RevisionContent } from '@muster/core';
import type { UnitChangeBody } from '@muster/protocol';
import type { Draft } from './draft.ts';

/** Each candidate for an early end costs one more preview, in which the whole cluster is planned. */
const maxPlannedUnits = 20_000;
const maxReasons = 3;

/** Returns where the units of a draft would be in the end, if these others were destroyed. */
export function previewDraft(
  explainer: Explainer,
  { snapshot, wanted, due }: Draft,
  destroyed: readonly string[],
): Preview {
  if (due.length === 0 && destroyed.length === 0) return { units: [], others: [] };
  const revision = snapshot.revision + 1;
  const units = due.map(({ current, ...unit }) => ({
    ...unit,
    restarts: current?.restarts ?? 0,
    origin: { by: 'plan' },
    createRevision: current?.createRevision ?? revision,
    modRevision: revision,
  }));
  return explainer.preview(snapshot, { units, files: wanted.files, destroyed });
}

/**
 * Finds the units that have to be destroyed first, because others have no place beside them. That
 * is so after a unit with a port or with `Conflicts=` was renamed.
 */
export function unitsInTheWay(
  explainer: Explainer,
  draft: Draft,
): { readonly first: ReadonlySet<string>; readonly needRoom: readonly string[] } {
  const { snapshot } = draft;
  let first = draft.destroyed.filter((name) => snapshot.assignments.has(name));
  if (first.length === 0) return { first: new Set(), needRoom: [] };
  // A rollout that this one takes over may have left units without a place.
  const isDue = new Set(draft.due.map(({ name }) => name));
  const unplaced = [...draft.next.units.keys()].flatMap((name) => {
    const current = snapshot.units.get(name);
    if (current === undefined || isDue.has(name) || snapshot.assignments.has(name)) return [];
    return [{ name, current, hash: current.hash, desiredState: current.desiredState }];
  });
  const all = { ...draft, due: [...draft.due, ...unplaced] };
  const pending = (destroyed: readonly string[]): string[] =>
    previewDraft(explainer, all, destroyed)
      .units.filter(({ status }) => status === 'pending')
      .map(({ unit }) => unit);
  const most = pending([]);
  const least = new Set(most.length === 0 ? [] : pending(first));
  if (least.size >= most.length) return { first: new Set(), needRoom: [] };
  // Tries to spare half of the candidates at once, then a quarter, and so on.
  let previews = Math.max(4, maxPlannedUnits / (snapshot.units.size + all.due.length));
  for (let size = first.length; size > 1;) {
    size = Math.ceil(size / 2);
    for (let at = 0; at < first.length && previews > 0; previews -= 1) {
      const fewer = first.toSpliced(at, size);
      if (pending(fewer).length <= least.size) first = fewer;
      else at += size;
    }
  }
  return { first: new Set(first), needRoom: most.filter((name) => !least.has(name)) };
}

export function placementOf({
  status,
  reason,
  machines,
}: Explanation): UnitChangeBody['placement'] {
  if (status === 'pending') {
    const reasons = shownRefusals(machines).map(summarizeRefusals);
    return { machines: [], reason: reasons.length === 0 ? reason : reasons.join('; ') };
  }
  const taking = machines.filter(({ verdict }) => verdict === 'takes');
  const [first] = taking;
  if (first === undefined) return null;
  return { machines: taking.map(({ machine }) => machine), reason: first.reason };
}

/** The rarest reason is often the one that matters: it is that of the only suitable machine. */
function shownRefusals(machines: Explanation['machines']): Explanation['machines'][] {
  const groups = groupReasons(machines.filter(({ verdict }) => verdict === 'refuses'));
  return groups.slice(-maxReasons).map(({ items }) => items);
}

/** Returns the remedy if a unit that the project does not want any more is in the way, else ''. */
export function pruneHint({ machines }: Explanation, revision?: RevisionContent): string {
  const inTheWay = shownRefusals(machines).flatMap(([first]) => first?.blockedBy ?? []);
  const left = inTheWay.find((name) => revision?.dropped.get(name) === 'never');
  return left === undefined ? '' : ` (--prune destroys ${left})`;
}
