import { templateOf, waitsForTurn } from '@muster/core';
import type { ClusterSnapshot, Explainer } from '@muster/core';
import type { ClusterBody } from '../v1/types.ts';

/** Sums up the rolling changes in which copies still wait for their turn, by template or unit. */
export function renderRolling(
  snapshot: ClusterSnapshot,
  explainer: Explainer,
): Pick<ClusterBody, 'rolling'> {
  const groups = new Map<string, { of: number; waiting: string[] }>();
  for (const unit of snapshot.units.values()) {
    if (unit.rolling === undefined) continue;
    const name = templateOf(unit.name) ?? unit.name;
    const group = groups.get(name) ?? { of: 0, waiting: [] };
    groups.set(name, group);
    for (const assignment of snapshot.assignments.get(unit.name)?.values() ?? []) {
      if (assignment.role !== 'holder') continue;
      group.of += 1;
      if (waitsForTurn(unit, assignment)) group.waiting.push(unit.name);
    }
  }
  const open = [...groups].filter(([, { waiting }]) => waiting.length > 0);
  if (open.length === 0) return {};
  const reasons = explainer.turns(
    snapshot,
    open.flatMap(([, { waiting }]) => waiting.sort().slice(0, 1)),
  );
  const rolling = open.map(([group, { of, waiting }]) => {
    return { group, waiting: waiting.length, of, why: reasons.get(waiting[0] ?? '') ?? null };
  });
  return { rolling: rolling.sort((a, b) => (a.group < b.group ? -1 : 1)) };
}
