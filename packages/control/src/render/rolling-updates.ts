import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementExplainer } from '@muster/core/interfaces/explainer';
import { waitsForTurn } from '@muster/core/model/rolling-update';
import { templateOf } from '@muster/core/unit-file/unit-name';
import type { ClusterBody } from '@muster/protocol/bodies';

/** How long the reasons are cached, per unit in the cluster. They need a whole scheduler model. */
const reasonsMsPerUnit = 0.5;

/** The cached reasons of each view. All snapshots of a view share the map of units. */
const keptReasons = new WeakMap<
  ClusterSnapshot['units'],
  { readonly until: number; readonly reasons: ReadonlyMap<string, string> }
>();

/**
 * Sums up the rolling updates in which copies still wait for their turn, by template or unit.
 * @param now - boot-clock ms
 */
export function renderRollingUpdates(
  snapshot: ClusterSnapshot,
  explainer: PlacementExplainer,
  now: number,
): Pick<ClusterBody, 'rolling'> {
  const groups = new Map<string, { of: number; waiting: string[] }>();
  for (const unit of snapshot.units.values()) {
    if (unit.rolling === undefined) continue;
    const name = templateOf(unit.name) ?? unit.name;
    const group = groups.getOrInsertComputed(name, () => ({ of: 0, waiting: [] }));
    for (const assignment of holderAssignmentsOf(snapshot, unit.name)) {
      group.of += 1;
      if (waitsForTurn(unit, assignment)) group.waiting.push(unit.name);
    }
  }
  const open = [...groups].filter(([, { waiting }]) => waiting.length > 0);
  if (open.length === 0) return {};
  const next = open.flatMap(([, { waiting }]) => waiting.sort().slice(0, 1));
  let kept = keptReasons.get(snapshot.units);
  if (kept === undefined || kept.until <= now) {
    kept = {
      until: now + snapshot.units.size * reasonsMsPerUnit,
      reasons: explainer.turns(snapshot, next),
    };
    keptReasons.set(snapshot.units, kept);
  }
  const { reasons } = kept;
  const rolling = open.map(([group, { of, waiting }]) => {
    return { group, waiting: waiting.length, of, why: reasons.get(waiting[0] ?? '') ?? null };
  });
  return { rolling: rolling.sort((a, b) => (a.group < b.group ? -1 : 1)) };
}
