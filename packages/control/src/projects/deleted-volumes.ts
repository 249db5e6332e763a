import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitState } from '@muster/core/model/unit-state';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { deletedVolumeReasons } from '../render/unkept-volumes.ts';
import type { RevisionDraft } from './draft.ts';
import { describeUnitChanges } from './unit-changes.ts';

/**
 * Refuses a revision that would stop a container which has new data in a `VOLUME` without a mount.
 * Unlike a `Harm`, this deletes data, so it also holds for what is deployed, an undo and `--force`.
 */
export function deletedVolumeRefusals(draft: RevisionDraft): string[] {
  const { snapshot, wanted, next } = draft;
  const endangered = [...snapshot.states.values()]
    .flatMap((copies) => [...copies.values()])
    .flatMap((state) => {
      const text = wanted.files.get(next.units.get(state.unit)?.hash ?? '');
      return deletedVolumeReasons(snapshot, state, text).map((reason) => ({ state, reason }));
    });
  if (endangered.length === 0 || !next.isNeeded) return [];
  const stopped = new Set(
    describeUnitChanges(draft)
      .filter(({ from, to, isRestarted }) => isRestarted || (from !== to && to !== 'launched'))
      .map(({ unit }) => unit),
  );
  const reasons = endangered
    .filter(({ state }) => !stopped.isDisjointFrom(unitsThatStop(snapshot, state)))
    .map(({ reason }) => reason);
  return [...new Set(reasons)];
}

/** Returns a copy's unit, and those whose stop systemd passes on to it, as for `Requires=`. */
function unitsThatStop(snapshot: ClusterSnapshot, { unit, machine }: UnitState): Set<string> {
  const units = new Set([unit]);
  for (const name of units) {
    const hash = snapshot.states.get(name)?.get(machine)?.hash ?? '';
    for (const other of unitFactsIn(snapshot, name, hash).restartedBy) units.add(other);
  }
  return units;
}
