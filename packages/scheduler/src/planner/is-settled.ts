import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import type { Unit } from '@muster/core/model/unit';
import { assignmentFor, isSamePlacement, sameAssignment } from '../placement/assignment-writes.ts';
import { machineMismatch } from '../constraints/machine.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { unfitReason } from '../placement/evict.ts';
import { isWanted } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { storedFailuresOf } from '../placement/failures.ts';
import { placementMachines } from '../placement/left-machines.ts';
import { areJobRunsSettled } from '../placement/runs.ts';

/**
 * Whether a plan can skip the unit, unless one of its `MachineOf=` peers moves. Most units are
 * settled. A wrong `false` only costs time.
 *
 * The result depends on the unit's own records, the other units on its machines, where its peers
 * are, and which units have `Replaces=`. For a global unit it depends on all machines.
 */
export function isSettled(model: Model, unit: Unit): boolean {
  const { specs, unreadableUnits, snapshot } = model;
  const { name } = unit;
  const spec = specs.get(name);
  if (spec === undefined || unreadableUnits.has(name) || hasReplacements(model, spec)) {
    return false;
  }
  const stored = [...(snapshot.assignments.get(name)?.values() ?? [])];
  const machines = placementMachines(stored);
  const failures = storedFailuresOf(model, name);
  if (!isSamePlacement(snapshot.placements.get(name), { machines, failures })) return false;
  if (!isWanted(unit)) return machines.length === 0;
  if (spec.requirements.isSticky !== snapshot.pins.has(name)) return false;
  if (spec.isPinnedForFollowers !== snapshot.pins.get(name)?.isForFollowers) return false;
  const isEnough = spec.requirements.isGlobal
    ? machines.length > 0 && !isWantedElsewhere(model, spec)
    : machines.length === 1;
  return isEnough && stored.every((assignment) => mayStay(model, { unit, spec, assignment }));
}

/** Whether the unit replaces others or is replaced, which can evict even a healthy unit. */
function hasReplacements({ replacements }: Model, { name, replaces }: UnitSpec): boolean {
  return replaces.length > 0 || replacements.replacersOf(name).length > 0;
}

function isWantedElsewhere({ schedulable, snapshot }: Model, unit: UnitSpec): boolean {
  const byMachine = snapshot.assignments.get(unit.name);
  return schedulable.some(
    (host) =>
      byMachine?.has(host.id) !== true &&
      host.maintenance === null &&
      host.machine.lostAddress === undefined &&
      machineMismatch(unit, host) === null,
  );
}

/** Whether the assignment is up to date, and to a present machine on which the unit may stay. */
function mayStay(
  model: Model,
  { unit, spec, assignment }: { unit: Unit; spec: UnitSpec; assignment: Assignment },
): boolean {
  const host = model.hosts.get(assignment.machine);
  return (
    host !== undefined &&
    isHolder(assignment) &&
    sameAssignment(
      assignment,
      assignmentFor(model, unit, { place: assignment, stored: assignment }),
    ) &&
    areJobRunsSettled(model.snapshot, unit, assignment) &&
    unfitReason(model, spec, host) === null
  );
}
