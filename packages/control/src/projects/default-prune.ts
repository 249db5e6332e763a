import { backupUnitsOf } from '@muster/core/data/backup-names';
import { currentFactsOf, currentFileOf } from '@muster/core/data/directories';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { ProjectRevision } from '@muster/core/model/project';
import {
  enclosingSlices,
  handlersOf,
  requiredMounts,
  unitsPulledIn,
} from '@muster/core/options/dependencies';
import { isNamedByMachineOf } from '@muster/core/options/machine-of';
import { unitDnsNames } from '@muster/core/options/network-name';
import { readUnitListOption } from '@muster/core/options/option-values';
import { templateOf } from '@muster/core/unit-file/unit-name';
import type { WantedProjectContent } from './wanted-units.ts';

/*
 * Decides which dropped units go without `--prune`. Each of them must be able to come back
 * unharmed, with the next apply or a rollback.
 */

/**
 * Returns those of the dropped units that the change to `wanted` itself drops, apart from the units
 * with data and all that the remaining ones need.
 * @param last - the project's current revision
 */
export function unitsPrunedByDefault(
  snapshot: ClusterSnapshot,
  last: ProjectRevision,
  wanted: WantedProjectContent,
  dropped: readonly string[],
): string[] {
  // Without that record, a forgotten overlay would look like deleted units.
  if (wanted.earlier === undefined && last.overlays === undefined) return [];
  const isPending = (name: string): boolean => (last.dropped.get(name) ?? 'never') !== 'never';
  const candidates = dropped
    .filter((name) => isPending(name) || isListed(last, wanted, name))
    .filter((name) => isAddedSince(snapshot, wanted.earlier, name));
  if (candidates.length === 0) return [];
  const going = new Set(candidates.filter((name) => !hasData(snapshot, name)));
  const staying = new Set(dropped.filter((name) => !going.has(name)));
  // The loop also visits the members that it adds.
  for (const name of staying) {
    for (const needed of [...going].filter(isNeededBy(snapshot, name))) {
      going.delete(needed);
      staying.add(needed);
    }
  }
  return [...going];
}

/** An instance that was added by hand counts only if its template goes too. */
function isListed(last: ProjectRevision, wanted: WantedProjectContent, name: string): boolean {
  const template = templateOf(name) ?? '';
  if (last.units.has(name)) return true;
  return last.units.has(template) && !wanted.units.has(template) && !last.dropped.has(name);
}

/** A rollback removes only what the revisions after its target have created, and not adopted. */
function isAddedSince(
  { units, projectRevisions }: ClusterSnapshot,
  target: ProjectRevision | undefined,
  name: string,
): boolean {
  const unit = units.get(name);
  if (target === undefined || unit === undefined) return true;
  const stored = [...(projectRevisions.get(target.project)?.values() ?? [])];
  const isAdopted = stored.some(({ adopted }) => adopted.get(name) === unit.createRevision);
  return unit.createRevision > target.createRevision && !isAdopted;
}

function hasData(snapshot: ClusterSnapshot, name: string): boolean {
  const { isSticky, dataToKeep, backup, mayLoseData } = currentFactsOf(snapshot, name);
  const pin = snapshot.pins.get(name);
  const isPinned = pin !== undefined && !pin.isForFollowers && !mayLoseData;
  return isSticky || isPinned || dataToKeep.length > 0 || backup !== null;
}

/**
 * Returns the test for the units without which this one would not go on working as before. Those
 * that follow a unit with data count too, because they may be its hand-written backup.
 */
function isNeededBy(snapshot: ClusterSnapshot, name: string): (other: string) => boolean {
  const file = currentFileOf(snapshot, name);
  const { machineOf, triggered } = currentFactsOf(snapshot, name);
  const named = new Set([
    templateOf(name),
    triggered,
    ...Object.values(backupUnitsOf(name)),
    ...unitsPulledIn(file, name),
    ...handlersOf(file, name),
    ...readUnitListOption(file, name, 'Unit', ['After', 'Requisite', 'PartOf']),
    ...[...requiredMounts(file, name), ...enclosingSlices(file, name)].map(({ unit }) => unit),
  ]);
  const words = new Set(file.options.flatMap(({ value }) => value.match(/[a-z0-9.-]+/g) ?? []));
  const hasFollowers = hasData(snapshot, name);
  return (other) => {
    const facts = currentFactsOf(snapshot, other);
    return (
      named.has(other) ||
      facts.triggered === name ||
      isNamedByMachineOf(machineOf, other) ||
      (hasFollowers && isNamedByMachineOf(facts.machineOf, name)) ||
      Object.values(unitDnsNames(other) ?? {}).some((host) => words.has(host))
    );
  };
}
