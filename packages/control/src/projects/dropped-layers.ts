import { shortList } from '@muster/core/text/first-few';
import { optionValues, tryParseUnitFile } from '@muster/core/unit-file/parser';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { RevisionDraft } from './draft.ts';

/**
 * Refuses to take a layer away from a unit, if the layer has named itself in `[X-Layer]`. A folder
 * that was forgotten on the command line could otherwise end something like a database's backups.
 */
export function droppedLayerRefusals({ snapshot, due, wanted, request }: RevisionDraft): string[] {
  if (request.force === true || request.units === undefined) return [];

  const refusals = due.flatMap(({ name, hash, current }) => {
    if (current === null || current.hash === hash) return [];
    const kept = layersIn(wanted.files.get(hash));
    return layersIn(snapshot.files.get(current.hash))
      .filter((layer) => !kept.includes(layer))
      .map(
        (layer) =>
          `${templateOrName(name)} would lose the overlay "${layer}": name its folder too, or say --force`,
      );
  });
  return [...new Set(refusals)];
}

/** Refuses to go without an overlay or profile of the last revision, which may be forgotten. */
export function droppedOverlayRefusal({ last, next, request }: RevisionDraft): string | null {
  const { units, prune, defaults } = request;
  if (units === undefined || prune !== undefined || defaults === undefined || !next.isNeeded)
    return null;
  const missing = last?.overlays?.filter((name) => !defaults.overlays.includes(name)) ?? [];
  if (missing.length === 0) return null;
  const names = shortList(missing.map((name) => JSON.stringify(name)));
  return `revision ${last?.number} was deployed with ${names}: name that too, or say --prune to go without it`;
}

function layersIn(text: string | undefined): readonly string[] {
  return optionValues(tryParseUnitFile(text) ?? { options: [] }, 'X-Layer', 'Name');
}
