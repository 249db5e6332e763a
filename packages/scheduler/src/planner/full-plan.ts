import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitSpecCache } from '../model/read-unit-spec.ts';
import type { Plan, PlanOptions } from '../placement/plan.ts';
import { buildModel } from './incremental-model.ts';
import { planPlacements } from './plan-placements.ts';

/** The first part in which an incremental plan differs from a plan computed from scratch. */
export interface PlanDifference {
  /** The plan from scratch, which is the correct one. */
  readonly plan: Plan;
  readonly part: string;
  /** The JSON of both parts, starting at the first character that differs. */
  readonly had: string;
  readonly wanted: string;
}

/** Builds a new model and plans every unit, including the settled ones. */
export function planFromScratch(
  snapshot: ClusterSnapshot,
  options: PlanOptions,
  cache: UnitSpecCache,
): Plan {
  const model = buildModel(snapshot, cache);
  const all = new Set(snapshot.units.keys());
  return planPlacements({ ...model, unsettled: all, failing: all }, options);
}

const maxShown = 300;

/** Returns the first difference between two plans, or null if they are equal. */
export function findPlanDifference(plan: Plan, correct: Plan): PlanDifference | null {
  const before = partsOf(plan);
  for (const [part, wanted] of partsOf(correct)) {
    const had = before.get(part) ?? '';
    if (had === wanted) continue;
    let from = 0;
    while (had[from] === wanted[from]) from += 1;
    const show = (text: string): string => text.slice(from, from + maxShown);
    return { plan: correct, part, had: show(had), wanted: show(wanted) };
  }
  return null;
}

function partsOf(plan: Plan): Map<string, string> {
  const { changes, unplaced, cycles, wakeAt, exhausted, moves, requestedMoves } = plan;
  const parts = { changes, unplaced, cycles, wakeAt, exhausted, moves, requestedMoves };
  const maps = {
    changeWrites: plan.changeWrites,
    relocations: sorted(plan.relocations),
    observedConditions: sorted(plan.observedConditions),
    arrivals: sorted(plan.arrivals),
    rolling: [plan.toMove, [...plan.disrupted].sort()],
  };
  return new Map(
    Object.entries({ ...parts, ...maps }).map(([part, value]) => [part, JSON.stringify(value)]),
  );
}

function sorted<T>(map: ReadonlyMap<string, T>): [string, T][] {
  return [...map].sort(([a], [b]) => (a < b ? -1 : 1));
}
