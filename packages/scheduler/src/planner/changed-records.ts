import type { ByUnitAndMachine, ChangedRecords, ClusterSnapshot } from '@muster/core';

/** Marks all records of a snapshot as changed, for a model that has none of them yet. */
export function allRecordsOf(snapshot: ClusterSnapshot): ChangedRecords {
  const { units, placements, machines, settings, maintenance, assignments, states } = snapshot;
  return {
    isAll: true,
    addresses: new Set(snapshot.addresses.keys()),
    changes: new Set(),
    credentials: new Set(snapshot.credentials.keys()),
    units: new Set([...units.keys(), ...placements.keys()]),
    machines: new Set([...machines.keys(), ...settings.keys(), ...maintenance.keys()]),
    files: new Set(),
    assignments: machinesByUnit(assignments),
    states: machinesByUnit(states),
  };
}

function machinesByUnit<T>(records: ByUnitAndMachine<T>): Map<string, ReadonlySet<string>> {
  return new Map([...records].map(([unit, byMachine]) => [unit, new Set(byMachine.keys())]));
}
