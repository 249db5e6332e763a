import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Canary } from '@muster/core/model/package-updates';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { reportedState } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { instancesOf } from '../model/workload.ts';

/** Prefixes keep the record small. A collision only lets a new unit file count as an old one. */
const hashLength = 8;

/** Returns the value of `Canary.unitFiles` for a machine that begins its installation now. */
export function assignedUnitFiles({ assignments }: ClusterSnapshot): string[] {
  const copies = [...assignments.values()].flatMap((byMachine) => [...byMachine.values()]);
  return [...new Set(copies.map(({ hash }) => hash.slice(0, hashLength)))];
}

/** Whether a unit file was deployed after the canary had begun its installation. */
export function isNewUnitFile({ unitFiles }: Canary, hash: string): boolean {
  return unitFiles?.includes(hash.slice(0, hashLength)) === false;
}

/** Returns the hash of the file that a unit has to run with on the canary. */
export function hashOnCanary({ snapshot }: Model, { machine }: Canary, name: string): string {
  return snapshot.assignments.get(name)?.get(machine)?.hash ?? '';
}

/**
 * Returns the copies of a unit's service that show how it does without the canary's packages. A
 * newly deployed file is only compared with itself.
 */
export function copiesOnOldPackages(
  model: Model,
  canary: Canary,
  { unit, hash }: { readonly unit: string; readonly hash: string },
): { readonly unit: string; readonly machine: string }[] {
  const isComparable = (other: string): boolean =>
    other === hash || !(isNewUnitFile(canary, hash) || isNewUnitFile(canary, other));
  return instancesOf(model, templateOrName(unit))
    .flatMap((name) => [...(model.snapshot.assignments.get(name)?.values() ?? [])])
    .filter((copy) => copy.machine !== canary.machine && isComparable(copy.hash))
    .filter((copy) => reportedState(model, copy.unit, copy.machine) !== null);
}
