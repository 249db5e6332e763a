import { compileGlob, NotFoundError } from '@muster/core';
import type { ClusterSnapshot, Machine } from '@muster/core';
import type { UsageQuery } from '@muster/protocol';
import { quoted } from '@muster/protocol/schemas/quoted';

type Records = Omit<ClusterSnapshot, 'projects'> & {
  readonly projects: { has(name: string): boolean };
};

export interface UsageSourceMachine {
  readonly machine: string;
  /** The machine's presence record, or undefined if it is absent. */
  readonly presence: Pick<Machine, 'apiUrl'> | undefined;
  readonly units: ReadonlySet<string>;
}

/**
 * Returns the machines that have any of the wanted units.
 * @throws {NotFoundError} for an unknown project
 */
export function machinesToPollForUsage(snapshot: Records, query: UsageQuery): UsageSourceMachine[] {
  const { project } = query;
  if (project !== undefined && !snapshot.projects.has(project)) {
    throw new NotFoundError(`project ${quoted(project)} does not exist`);
  }
  const names = query.unit?.split(',') ?? ['*'];
  const globs = names.map(compileGlob);
  const ids = query.machine === undefined ? null : new Set(query.machine.split(','));
  const chosen = new Map<string, Set<string>>();
  // A kept unit has only a state, and a unit of an absent machine only an assignment.
  for (const [unit, copies] of [...snapshot.assignments, ...snapshot.states]) {
    if (project !== undefined && snapshot.units.get(unit)?.project?.name !== project) continue;
    if (!names.includes(unit) && !globs.some((glob) => glob.matches(unit))) continue;
    for (const id of copies.keys()) {
      if (ids?.has(id) !== false) chosen.set(id, (chosen.get(id) ?? new Set<string>()).add(unit));
    }
  }
  return [...chosen].map(([machine, units]) => ({
    machine,
    presence: snapshot.machines.get(machine),
    units,
  }));
}
