import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isUpgraded } from '@muster/core/model/releases';
import type { UnitState } from '@muster/core/model/unit-state';
import { unquote } from '@muster/core/quadlet/stored-text';
import { escapeControls } from '@muster/core/text/printable';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { optionValues, tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { RevisionDraft } from './draft.ts';
import { describeUnitChanges } from './unit-changes.ts';

/** Returns each `VOLUME` of a copy's image that no mount covers, unless `Sticky=no` gives it up. */
export function unkeptVolumesOf(snapshot: ClusterSnapshot, state: UnitState): string[] {
  const paths = state.container?.unkeptVolumes.map(escapeControls) ?? [];
  return paths.length > 0 && unitFactsIn(snapshot, state.unit, state.hash).mayLoseData ? [] : paths;
}

/** Says how the data in a `VOLUME` of a running container get into a named volume. */
export function keepVolumeAdvice(unit: string, path: string): string {
  const commands = `podman volume create NAME; podman cp CONTAINER:${path}/. - | podman volume import NAME -`;
  return `To keep them, run "${commands}" on its machine, then "musterctl stop ${unit}", and deploy it with Volume=NAME:${path}`;
}

/** Refuses a revision that would stop a container which has new data in a `VOLUME` without a mount. */
export function deletedVolumeRefusals(draft: RevisionDraft): string[] {
  const { snapshot, next } = draft;
  const endangered = [...snapshot.states.values()]
    .flatMap((copies) => [...copies.values()])
    .flatMap((state) => endangeredPaths(draft, state).map((path) => ({ state, path })));
  if (endangered.length === 0 || !next.isNeeded) return [];
  const stopped = new Set(
    describeUnitChanges(draft)
      .filter(({ from, to, isRestarted }) => isRestarted || (from !== to && to !== 'launched'))
      .map(({ unit }) => unit),
  );
  const sentences = endangered
    .filter(({ state }) => !stopped.isDisjointFrom(unitsThatStop(snapshot, state)))
    .map(({ state: { unit }, path }) => {
      const consent = next.units.has(unit)
        ? `add Tmpfs=${path} to [Container]`
        : 'first deploy it with Sticky=no in [X-Fleet]';
      return `${unit}: its stop would delete the data in ${path}, a VOLUME that no mount covers. ${keepVolumeAdvice(unit, path)}. To give them up, ${consent}`;
    });
  return [...new Set(sentences)];
}

/** Returns the volumes of a copy whose data its next file does not give up. */
function endangeredPaths(
  { snapshot, request, wanted, next }: RevisionDraft,
  state: UnitState,
): string[] {
  const paths = unkeptVolumesOf(snapshot, state);
  if (paths.length === 0) return [];
  const hash = next.units.get(state.unit)?.hash ?? '';
  if (unitFactsIn(wanted, state.unit, hash).mayLoseData) return [];
  const file = tryParseUnitFile(wanted.files.get(hash)) ?? { options: [] };
  const temporary = [
    ...optionValues(file, 'Container', 'Tmpfs').map((value) => value.replace(/:.*/, '')),
    ...optionValues(file, 'Container', 'Volume'),
  ].map((value) => unquote(value).replace(/\/+$/, ''));
  // The previous release reports no new data, and refuses only the sync of a stateful unit.
  const isSync = request.sync !== undefined && request.force !== true;
  const atRisk = (path: string): boolean =>
    isUpgraded(snapshot)
      ? state.container?.writtenVolumes?.map(escapeControls).includes(path) === true
      : isSync && snapshot.pins.has(state.unit);
  return paths.filter((path) => atRisk(path) && !temporary.includes(path));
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
