import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isUpgraded } from '@muster/core/model/releases';
import type { UnitState } from '@muster/core/model/unit-state';
import { unquote } from '@muster/core/quadlet/stored-text';
import { escapeControls } from '@muster/core/text/printable';
import { unitFactsIn, unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { optionValues, tryParseUnitFile } from '@muster/core/unit-file/parser';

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

/**
 * Returns the reasons not to stop a copy: its volumes with new data that its next file does not give up.
 * @param next - undefined if the unit is destroyed
 */
export function deletedVolumeReasons(
  snapshot: ClusterSnapshot,
  state: UnitState,
  next: string | undefined,
): string[] {
  const { unit, container } = state;
  const written = container?.writtenVolumes?.map(escapeControls) ?? [];
  // The previous release reports no new data, so a stateful unit is taken to have some.
  const mayBeWritten = !isUpgraded(snapshot) && snapshot.pins.has(unit);
  const paths = unkeptVolumesOf(snapshot, state).filter(
    (path) => mayBeWritten || written.includes(path),
  );
  if (paths.length === 0 || unitFactsOf(unit, next).mayLoseData) return [];
  const file = tryParseUnitFile(next) ?? { options: [] };
  const temporary = [
    ...optionValues(file, 'Container', 'Tmpfs').map((value) => value.replace(/:.*/, '')),
    ...optionValues(file, 'Container', 'Volume'),
  ].map((value) => unquote(value).replace(/\/+$/, ''));
  return paths
    .filter((path) => !temporary.includes(path))
    .map((path) => {
      const consent =
        next === undefined
          ? 'first deploy it with Sticky=no in [X-Fleet]'
          : `add Tmpfs=${path} to [Container]`;
      return `${unit}: its stop would delete the data in ${path}, a VOLUME that no mount covers. ${keepVolumeAdvice(unit, path)}. To give them up, ${consent}`;
    });
}
