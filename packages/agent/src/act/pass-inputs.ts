import type { AgentSnapshot, LoadedUnit } from '@muster/core';
import type { Checkpoints } from './checkpoints.ts';
import type { UnitInput } from '../decide/plan.ts';

/** The inputs of a pass. If they are all the same as in the last pass, there is nothing to do. */
export interface PassInputs {
  readonly snapshot: AgentSnapshot;
  readonly listed: readonly LoadedUnit[];
  readonly session: string | null;
  readonly isHeld: boolean;
}

export function isSame(a: PassInputs | null, b: PassInputs): boolean {
  return (
    a?.snapshot === b.snapshot &&
    a.listed === b.listed &&
    a.session === b.session &&
    a.isHeld === b.isHeld
  );
}

export function byName(units: readonly LoadedUnit[]): Map<string, LoadedUnit> {
  return new Map(units.map((unit) => [unit.name, unit]));
}

/** Returns what is known of each unit that is assigned here or has left something here. */
export function unitInputs(
  snapshot: AgentSnapshot,
  loaded: ReadonlyMap<string, LoadedUnit>,
  checkpoints: Checkpoints,
  files: ReadonlyMap<string, string>,
): UnitInput[] {
  const assignments = new Map(snapshot.assignments.map((a) => [a.unit, a]));
  const names = new Set([...assignments.keys(), ...checkpoints.units(), ...files.keys()]);
  for (const unit of snapshot.unreadable) names.delete(unit);
  return [...names].sort().map((unit) => ({
    unit,
    assignment: assignments.get(unit) ?? null,
    checkpoint: checkpoints.get(unit),
    fileHash: files.get(unit) ?? null,
    loaded: loaded.get(unit) ?? null,
  }));
}
