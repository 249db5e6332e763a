import type { UnitFile } from '../unit-file/parser.ts';
import { isRegistryTag, neededImages } from './images.ts';
import { imagePinsOf, imageReferencesOf, withImagePins } from './pinned-images.ts';
import type { ImagePin } from './pinned-images.ts';
import { lastOptionUnquoted } from './stored-text.ts';

type NamedFile = UnitFile & { readonly name: string };
/** The stored files of a project, by the names of their units. */
type DeployedFiles = ReadonlyMap<string, UnitFile>;

/** Returns the values of `Image=` as the user has written them. */
export function writtenImagesOf(file: UnitFile | undefined): string[] {
  return imageReferencesOf(withoutPins(file));
}

/**
 * Returns the pins of a unit's deployed version, and for its new tags those of the other units. On a
 * machine, a pinned tag may still name an older image, which must not get the data of the newer one.
 */
export function pinsToKeep(unit: NamedFile, deployed: DeployedFiles): ImagePin[] {
  const before = writtenImagesOf(deployed.get(unit.name));
  const isFollowing = followsTag(unit.name, unit);
  // A pin that `restarts` has replaced the image of its tag, so only `--pull` ends it.
  const pinsOf = (name: string): ImagePin[] => {
    const file = deployed.get(name) ?? { options: [] };
    const beginsToFollow = isFollowing && !followsTag(name, file);
    return imagePinsOf(file).filter(({ restarts }) => restarts || !beginsToFollow);
  };
  const own = pinsOf(unit.name);
  if (imageReferencesOf(unit).every((tag) => before.includes(tag))) return own;

  // The unit may be the successor of one that runs whatever its machine has under the tag.
  const unpinned = [...deployed.values()].flatMap((file) =>
    writtenImagesOf(file).filter((tag) => !imagePinsOf(file).some((pin) => pin.tag === tag)),
  );
  const inherited = [...deployed.keys()]
    .sort()
    .flatMap(pinsOf)
    .filter(({ tag, restarts }) => !before.includes(tag) && (restarts || !unpinned.includes(tag)));
  return [...own, ...inherited];
}

/**
 * Returns, for each unit that has any, the tags that a deploy pins without `--pull`. No deployed
 * unit names them, because a unit with such a tag may be a renamed database.
 */
export function tagsToPin<T extends NamedFile>(
  units: readonly T[],
  deployed: DeployedFiles,
): Map<T, string[]> {
  const needed = units.flatMap((unit) => neededImages(unit, unit.name));
  const excluded = new Set([
    ...[...deployed.values()].flatMap(writtenImagesOf),
    // A unit with `Pull=never` may rely on another one to bring the tag to its machine.
    ...needed.filter(({ policy }) => policy === 'never').map(({ source }) => source),
  ]);
  const tagsOf = (unit: T): string[] =>
    neededImages(unit, unit.name)
      .filter((image) => isRegistryTag(image) && imageReferencesOf(unit).includes(image.source))
      .map(({ source }) => source)
      .filter((tag) => !excluded.has(tag));
  return new Map(
    units
      .filter((unit) => !followsTag(unit.name, unit) && imagePinsOf(unit).length === 0)
      .map((unit) => [unit, tagsOf(unit)] as const)
      .filter(([, tags]) => tags.length > 0),
  );
}

/** Whether the file asks podman to look for newer images of its tag. */
function followsTag(name: string, file: UnitFile): boolean {
  return (
    lastOptionUnquoted(file, 'Container', 'AutoUpdate') !== '' ||
    file.options.some(({ value }) => value.includes('io.containers.autoupdate')) ||
    neededImages(withoutPins(file), name).some(({ policy }) => /^(?:always|newer)$/.test(policy))
  );
}

function withoutPins(file: UnitFile | undefined): UnitFile {
  return { options: withImagePins(file?.options ?? [], []) };
}
