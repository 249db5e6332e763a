import { isHolder, summarizeRefusals } from '@muster/core';
import type { ClusterSnapshot, PendingUnit, Unit } from '@muster/core';
import { assignmentVerdicts, pendingReason } from './explain-unit.ts';
import { maxMachinesToExplain } from './dry-run.ts';
import type { DryRun } from './dry-run.ts';
import { isWanted } from '../hosts/unit-status.ts';

/** Lists the wanted units that are on no present machine. This needs no dry run. */
export function unitsWithoutMachine(snapshot: ClusterSnapshot): Unit[] {
  const units = [...snapshot.units.values()];
  return units.filter((unit) => isWanted(unit) && !isAssigned(snapshot, unit.name));
}

function isAssigned({ assignments, machines }: ClusterSnapshot, name: string): boolean {
  for (const stored of assignments.get(name)?.values() ?? []) {
    if (isHolder(stored) && machines.has(stored.machine)) return true;
  }
  return false;
}

/** Returns a short reason for each of these units that really has no machine, sorted by unit. */
export function pendingUnits(outcome: DryRun, units: readonly Unit[]): PendingUnit[] {
  const { unreadableUnits } = outcome.model;
  const pending: PendingUnit[] = [];
  for (const { name } of units) {
    const places = assignmentVerdicts(outcome, name);
    if (places.some(({ verdict }) => verdict === 'holds')) continue;
    const machine = places.find(({ verdict }) => verdict === 'absent')?.machine ?? null;
    const problem = outcome.model.kept.has(name) ? undefined : unreadableUnits.get(name);
    const { code, reason } =
      problem === undefined
        ? pendingReason(outcome, name, places)
        : { code: 'unreadable' as const, reason: problem };
    pending.push({ unit: name, machine, code, reason: withRefusals(outcome, name, reason) });
  }
  return pending.sort((a, b) => (a.unit < b.unit ? -1 : 1));
}

function withRefusals(outcome: DryRun, name: string, why: string): string {
  const refusals = outcome.unplaced.get(name)?.machines ?? [];
  if (refusals.length === 0) return why;
  const summary = `${why}: ${summarizeRefusals(refusals)}`;
  const all = outcome.model.schedulable.length;
  if (refusals.length < maxMachinesToExplain || refusals.length === all) return summary;
  return `${summary} (the first ${refusals.length} of ${all} were asked)`;
}
