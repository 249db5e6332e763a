import { directoryContains, publicStatePath } from '@muster/core/data/directories';
import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementPreview } from '@muster/core/interfaces/explainer';
import { shortList } from '@muster/core/text/first-few';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import type { PlannedUnitChangeBody } from '@muster/protocol/bodies';
import { evictionWarning } from '../render/left-data.ts';
import { pinnedMachineName } from '../units/sticky-files.ts';
import type { RevisionDraft } from './draft.ts';

/** Warns if a change takes a unit away from its data, or the data away from the unit. */
export function leftDataWarnings(
  draft: RevisionDraft,
  change: PlannedUnitChangeBody,
  hash: string | undefined,
): string[] {
  const { snapshot, wanted } = draft;
  const { unit, action, placement } = change;
  const pin = snapshot.pins.get(unit);
  const place = pin ?? holderAssignmentsOf(snapshot, unit)[0];
  const before = unitFactsIn(snapshot, unit, snapshot.units.get(unit)?.hash ?? '');
  if (place === undefined || before.isGlobal) return [];
  const where = pinnedMachineName(snapshot, place);
  // A sticky unit that is destroyed has a warning of its own.
  if (action === 'destroy' && pin === undefined && before.dataToKeep.length > 0)
    return [`its data stay on ${where} in ${shortList(before.dataToKeep)}`];
  if (action !== 'update' || hash === undefined) return [];
  const after = unitFactsIn(wanted, unit, hash);
  if (after.mayLoseData || after.isGlobal) return [];
  const to = placement?.machines[0];
  const eviction = to === undefined ? null : evictionWarning(snapshot, unit, to);
  if (eviction !== null) return [eviction];
  // The loss of Sticky= has a warning of its own.
  if (pin !== undefined && !after.isSticky) return [];
  const dropped = before.dataToKeep.filter(
    (path) => !after.data.some((kept) => directoryContains(publicStatePath(kept), path)),
  );
  if (dropped.length === 0) return [];
  return [`it no longer uses its data in ${shortList(dropped)}, which stay on ${where}`];
}

/** Adds a warning to the units with data that have to move because of changes to others. */
export function withLeftDataWarnings(
  snapshot: ClusterSnapshot,
  others: PlacementPreview['others'],
): PlacementPreview['others'] {
  return others.map((other) => {
    const warning =
      other.leaves.length > 0 && evictionWarning(snapshot, other.unit, other.takes[0]);
    return warning ? { ...other, reason: `${other.reason}; warning: ${warning}` } : other;
  });
}
