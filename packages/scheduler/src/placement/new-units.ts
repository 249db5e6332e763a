import type { PlanState } from './plan-state.ts';

/**
 * Whether a later plan may decide the unit, with the same result as if it had been launched later.
 * That holds if it comes from no machine, and no other unit's place is chosen together with its own.
 */
export function mayWait({ model, relocations, activeMoves }: PlanState, name: string): boolean {
  const { snapshot, specs, affinity, unreadableUnits } = model;
  const { placements, assignments, states, addresses, homes } = snapshot;
  const traces = [placements, assignments, states, addresses, homes, relocations, activeMoves];
  const spec = specs.get(name);
  return (
    !traces.some((records) => records.has(name)) &&
    !unreadableUnits.has(name) &&
    spec?.replaces.length === 0 &&
    // A rollout soon goes on without a global unit that no machine has, and destroys the old units.
    !spec.requirements.isGlobal &&
    affinity.of(name).length === 0 &&
    !affinity.followers.has(name)
  );
}
