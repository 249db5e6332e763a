import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementExplainer } from '@muster/core/interfaces/explainer';
import type { MetadataPlanBody } from '@muster/protocol/bodies';
import { plannedPlacementOf } from '../projects/placements.ts';
import { evictionWarning } from '../render/left-data.ts';
import { metadataAfterPatch } from './write-metadata.ts';

/** Finds the sticky units that a change of metadata would stop. */
export function planMetadata(
  snapshot: ClusterSnapshot,
  explainer: PlacementExplainer,
  machine: string,
  patch: ReadonlyMap<string, string | null>,
): MetadataPlanBody {
  const metadata = metadataAfterPatch(snapshot, machine, patch);
  const units = [...snapshot.units.values()].filter(
    ({ name }) => snapshot.pins.has(name) && snapshot.assignments.get(name)?.has(machine),
  );
  if (units.length === 0 || !snapshot.machines.has(machine)) return { warnings: [] };
  const changed = { machine, metadata, origin: { by: 'plan' }, modRevision: snapshot.revision + 1 };
  const settings = new Map(snapshot.settings).set(machine, changed);
  const preview = explainer.preview(
    { ...snapshot, settings },
    { units, files: new Map(), destroyed: [] },
  );
  const warnings = preview.units.flatMap((explanation) => {
    const { unit } = explanation;
    const stops = plannedPlacementOf(explanation)?.machines.length === 0;
    const message = stops && evictionWarning(snapshot, unit);
    return message ? { unit, message } : [];
  });
  return { warnings };
}
