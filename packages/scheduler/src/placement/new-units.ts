import type { PlanState } from './plan-state.ts';

/**
 * Whether placing the unit may be left to a later plan, as if it had been launched later. That is
 * so if it has never been on a machine, and no other unit's placement depends on it.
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
    // A rollout would soon skip an unplaced global unit, and destroy the old units.
    !spec.requirements.isGlobal &&
    affinity.of(name).length === 0 &&
    !affinity.followers.has(name)
  );
}
