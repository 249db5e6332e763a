import { optionValues, tryParseUnitFile } from '../unit-file/parser.ts';
import type { UnitFile, UnitOption } from '../unit-file/parser.ts';
import { unquote } from './stored-text.ts';

/**
 * The digest for which a tag stands in one revision. It is stored as `PinnedImage=TAG@DIGEST` in
 * `[X-Fleet]`, whose change restarts nothing. To restart the unit, `Image=` gets that value too.
 */
export interface ImagePin {
  readonly tag: string;
  readonly digest: string;
  readonly restarts: boolean;
}

const isImageOption = ({ section, name }: UnitOption): boolean =>
  name === 'Image' && /^(?:Container|Image|X-File \S+\.image Image)$/.test(section);

/** Returns the values of `Image=`, also those in embedded `.image` files. */
export function imageReferencesOf({ options }: UnitFile): string[] {
  return options.filter(isImageOption).map(({ value }) => unquote(value));
}

export function imagePinsOf(file: UnitFile): ImagePin[] {
  return optionValues(file, 'X-Fleet', 'PinnedImage').flatMap((value) => {
    const [, tag, digest] = /^(\S+)@(sha256:[0-9a-f]{64})$/.exec(value) ?? [];
    return tag && digest ? { tag, digest, restarts: imageReferencesOf(file).includes(value) } : [];
  });
}

export function pinnedTagsIn(text: string | undefined): string[] {
  return imagePinsOf(tryParseUnitFile(text) ?? { options: [] }).map(({ tag }) => tag);
}

/** Returns the pins of a file as `TAG@DIGEST`. */
export function pinnedImagesIn(text: string | undefined): string[] {
  const pins = imagePinsOf(tryParseUnitFile(text) ?? { options: [] });
  return pins.map(({ tag, digest }) => `${tag}@${digest}`);
}

/** Returns the options with exactly these pins. A pin whose tag the file lacks is dropped. */
export function withImagePins<T extends UnitOption>(
  options: readonly T[],
  pins: readonly ImagePin[],
): T[] {
  const earlier = imagePinsOf({ options });
  const added: T[] = [];
  const kept = options
    .filter(({ section, name }) => section !== 'X-Fleet' || name !== 'PinnedImage')
    .map((option) => {
      if (!isImageOption(option)) return option;
      const written = pinOf(option, earlier)?.tag ?? option.value;
      const pin = pins.find(({ tag }) => tag === unquote(written));
      if (pin === undefined) return { ...option, value: written };
      const value = `${pin.tag}@${pin.digest}`;
      added.push({ ...option, section: 'X-Fleet', name: 'PinnedImage', value });
      return { ...option, value: pin.restarts ? value : written };
    });
  // The result is the same whether the pins or the digests of bundles are written first.
  const end =
    kept.findLastIndex(({ section }) => section === 'X-Fleet') + 1 ||
    kept.findLastIndex(({ section }) => section !== 'X-Files') + 1;
  return kept.toSpliced(end, 0, ...added);
}

/** Returns the file as podman gets it. A digest never moves, so a start needs no registry. */
export function resolveImagePins(file: UnitFile): UnitFile {
  const pins = imagePinsOf(file);
  if (!file.options.some((option) => pinOf(option, pins))) return file;
  const options = file.options
    .filter(({ name, value }) => name !== 'Pull' || !/^(?:newer|always)$/.test(value))
    .map((option) => {
      const pin = pinOf(option, pins);
      return pin ? { ...option, value: `${imageRepositoryOf(pin.tag)}@${pin.digest}` } : option;
    });
  return { options };
}

export function imageRepositoryOf(tag: string): string {
  return tag.replace(/:[^:/]+$/, '');
}

function pinOf(option: UnitOption, pins: readonly ImagePin[]): ImagePin | undefined {
  if (!isImageOption(option)) return undefined;
  return pins.find(({ tag, digest }) => [tag, `${tag}@${digest}`].includes(unquote(option.value)));
}
