import { imageReferencesOf, pinnedTagsIn } from '@muster/core/quadlet/pinned-images';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { RevisionDraft } from './draft.ts';

/**
 * Refuses to create a unit with a bare tag on data that a pinned image of that tag has used.
 * `--pull` moves no tag on a machine, so an older program could get the data of a newer one.
 */
export function olderImageRefusals(draft: RevisionDraft): string[] {
  const { snapshot, project, last, due, wanted, request } = draft;
  if (request.force === true || request.units === undefined) return [];
  const left = [...snapshot.pins.values()].filter(({ unit }) => !snapshot.units.has(unit));
  return due.flatMap(({ name, hash, current }) => {
    if (current !== null) return [];
    const { data } = unitFactsIn(wanted, name, hash);
    const tags = left
      .filter(
        (pin) =>
          pin.unit === name ||
          (pin.project === project.name && pin.data?.some((path) => data.includes(path))),
      )
      .flatMap(({ unit, pinnedTags = [] }) => {
        // A unit that was destroyed by hand has no such note, but is still in the last revision.
        const listed = last?.units.get(unit);
        return listed ? pinnedTagsIn(snapshot.files.get(listed.hash)) : pinnedTags;
      });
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
