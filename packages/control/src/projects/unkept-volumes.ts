import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitState } from '@muster/core/model/unit-state';
import { escapeControls } from '@muster/core/text/printable';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';

/** Returns each `VOLUME` of a copy's image that no mount covers, unless `Sticky=no` gives it up. */
export function unkeptVolumesOf(snapshot: ClusterSnapshot, state: UnitState): string[] {
  const paths = state.container?.unkeptVolumes.map(escapeControls) ?? [];
  return paths.length > 0 && unitFactsIn(snapshot, state.unit, state.hash).mayLoseData ? [] : paths;
}
