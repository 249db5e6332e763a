import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { StickyPin } from '@muster/core/model/pin';
import { imageReferencesOf, pinnedTagsIn } from '@muster/core/quadlet/pinned-images';
import { unitFactsIn, unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import type { RevisionDraft } from './draft.ts';

/**
 * Refuses to create a unit with a bare tag on data that a pinned image of that tag has used.
 * `--pull` moves no tag on a machine, so an older program could get the data of a newer one.
 */
export function olderImageRefusals(draft: RevisionDraft): string[] {
  const { snapshot, project, last, due, wanted, request } = draft;
  if (request.force === true || request.units === undefined) return [];
  return due.flatMap(({ name, hash, current }) => {
    if (current !== null) return [];
    const { data } = unitFactsIn(wanted, name, hash);
    const tags = pinsOfLeftData(snapshot, project.name, name, data).flatMap(
      ({ unit, pinnedTags = [] }) => {
        // A unit that was destroyed by hand has no such note, but is still in the last revision.
        const listed = last?.units.get(unit);
        return listed
          ? pinnedTagsIn(snapshot.files.get(listed.hash))
          : pinnedTags.map((each) => each.replace(/@.*/, ''));
      },
    );
    if (tags.length === 0) return [];
    const text = wanted.files.get(hash);
    return imageReferencesOf(tryParseUnitFile(text) ?? { options: [] })
      .filter((tag) => tags.includes(tag) && !pinnedTagsIn(text).includes(tag))
      .map(
        (tag) =>
          `${name}: on its machine, ${tag} may be older than the pinned image that last used its data: apply with --pull, or say --force`,
      );
  });
}

/**
 * Returns the pinned images, as `TAG@DIGEST`, that have last used the data that a new unit takes
 * over. The list is empty if they are not known, and null stands for a unit without such data.
 */
export function imagesOfLeftData(
  snapshot: ClusterSnapshot,
  {
    project,
    unit,
    file,
  }: { readonly project: string; readonly unit: string; readonly file: string },
): string[] | null {
  if (snapshot.units.has(unit)) return null;
  const { isTemplate, stem } = parseUnitName(unit);
  // The paths of a template's data depend on the instance.
  const instances = [...snapshot.pins.keys()].map((name) => parseUnitName(name).instance);
  const names = isTemplate
    ? instances.flatMap((each) => (each ? `${stem}${each}.service` : []))
    : [unit];
  const [latest] = names
    .flatMap((name) => pinsOfLeftData(snapshot, project, name, unitFactsOf(name, file).data))
    .sort((a, b) => b.modRevision - a.modRevision);
  return latest ? (latest.pinnedTags ?? []).filter((each) => each.includes('@')) : null;
}

function pinsOfLeftData(
  { pins, units }: ClusterSnapshot,
  project: string,
  name: string,
  data: readonly string[],
): StickyPin[] {
  return [...pins.values()].filter(
    (pin) =>
      !units.has(pin.unit) &&
      (pin.unit === name ||
        ((pin.project ?? project) === project && pin.data?.some((path) => data.includes(path)))),
  );
}
