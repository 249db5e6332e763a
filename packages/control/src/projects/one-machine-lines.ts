import { currentFactsOf, currentFileOf, unitsTiedTo } from '@muster/core/data/directories';
import type { UnitsWithFiles } from '@muster/core/data/directories';
import { togetherTargetName } from '@muster/core/options/implied-placement';
import { fleetSection } from '@muster/core/options/option-values';
import {
  localConflictsOf,
  separatingUnitConflicts,
  togetherSection,
} from '@muster/core/options/unit-conflicts';
import type { ProjectUnits } from '@muster/core/projects/unit-dependencies';
import { lastOption } from '@muster/core/unit-file/parser';
import type { UnitOption } from '@muster/core/unit-file/parser';
import { parseUnitName } from '@muster/core/unit-file/unit-name';

/**
 * Returns the lines, by unit, that keep the scheduler from refusing what systemd accepts on one
 * machine: units that conflict with each other, and limits that add up to more than the machine
 * has. None of these lines needs a restart.
 * @param stored - the units of the cluster
 */
export function oneMachineLines(
  project: string,
  wanted: ProjectUnits,
  stored: UnitsWithFiles,
): Map<string, UnitOption[]> {
  const areTied = tieFinder(wanted);
  const lines = new Map<string, UnitOption[]>();
  for (const [name, { hash, desiredState }] of wanted.units) {
    if (desiredState === 'inactive' || parseUnitName(name).isTemplate) continue;
    const own = areTied(togetherTargetName(project), name) ? zeroReservations(wanted, name) : [];
    if (wanted.files.get(hash)?.includes('\nConflicts=') === true) {
      // A dropped unit stays on the machine until it is pruned, and must not evict this one.
      const earlier = localConflictsOf(currentFileOf(stored, name));
      const local = separatingUnitConflicts(currentFileOf(wanted, name), name).filter((other) =>
        wanted.units.has(other) ? areTied(name, other) : earlier.includes(other),
      );
      own.push(...local.map((value) => ({ section: togetherSection, name: 'Unit', value })));
    }
    if (own.length > 0) lines.set(name, own);
  }
  return lines;
}

/** Returns a test of whether `MachineOf=` or `MachineID=` puts two units on the same machine. */
function tieFinder(wanted: ProjectUnits): (a: string, b: string) => boolean {
  const groups = new Map<string, ReadonlySet<string>>();
  // `MachineID=` can be the whole machine ID, or only its first 8 digits.
  const machineOf = (name: string) =>
    currentFactsOf(wanted, name).requirements.machineId?.slice(0, 8);
  return (a, b) => {
    if (!wanted.units.has(a)) return false;
    if (!groups.has(a)) {
      const group = new Set(unitsTiedTo(wanted, a));
      for (const member of group) groups.set(member, group);
    }
    if (groups.get(a)?.has(b) === true) return true;
    return machineOf(a) !== undefined && machineOf(a) === machineOf(b);
  };
}

const reservationOptions = { memory: 'MemoryReservation', cpu: 'CPUReservation' };

/** Returns the lines that keep a unit's limits from being reserved. Its own reservations stay. */
function zeroReservations(wanted: ProjectUnits, unit: string): UnitOption[] {
  const { needs } = currentFactsOf(wanted, unit);
  return Object.entries(reservationOptions)
    .filter(([kind]) => needs.some((need) => need.kind === kind))
    .filter(([, name]) => lastOption(currentFileOf(wanted, unit), fleetSection, name) === null)
    .map(([, name]) => ({ section: fleetSection, name, value: '0' }));
}
