import { currentFactsOf } from '@muster/core/data/directories';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementExplainer } from '@muster/core/interfaces/explainer';
import type { MetadataPlanBody } from '@muster/protocol/bodies';
import { plannedPlacementOf } from '../projects/placements.ts';
import { dataOnMachine, evictionWarning } from '../render/left-data.ts';
import { metadataAfterPatch } from './write-metadata.ts';

/** Finds the sticky units that a change of metadata would stop, and those it would part from their data. */
export function planMetadata(
  snapshot: ClusterSnapshot,
  explainer: PlacementExplainer,
  machine: string,
  patch: ReadonlyMap<string, string | null>,
): MetadataPlanBody {
  const metadata = metadataAfterPatch(snapshot, machine, patch);
  const units = [...snapshot.units.values()]
    .filter(({ name }) => snapshot.assignments.get(name)?.has(machine))
    .filter(
      ({ name }) =>
        currentFactsOf(snapshot, name).isSticky ||
        dataOnMachine(snapshot, name, machine).length > 0,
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
    const placement = plannedPlacementOf(explanation);
    const message = placement && evictionWarning(snapshot, unit, placement.machines[0]);
    return message ? { unit, message } : [];
  });
  return { warnings };
}
