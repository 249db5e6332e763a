import { lastOption, optionValues } from '../unit-file/parser.ts';
import type { UnitFile, UnitOption } from '../unit-file/parser.ts';
import {
  quadletSections,
  quadletTypeOf,
  quadletUnitName,
  quadletUnitTypes,
  unsupportedQuadletReason,
} from './file-names.ts';
import type { QuadletType, QuadletUnitType } from './file-names.ts';

/**
 * A Quadlet file is stored as the content of its service. The files that it names are embedded in
 * the same text, each of their sections as `[X-File data.volume Volume]`.
 */
export const embeddedSectionPrefix = 'X-File ';

/** Whether a unit file may be a Quadlet file. This quick test avoids parsing it. */
export function mayBeQuadlet(text: string): boolean {
  return /^[ \t]*\[(?:Container|Pod|Image)\]/m.test(text);
}

/** Returns the types whose sections the file has. A valid file has one at most. */
export function declaredQuadletTypes({ options }: UnitFile): QuadletUnitType[] {
  return quadletUnitTypes.filter((type) =>
    options.some(({ section }) => section === quadletSections[type]),
  );
}

/**
 * Returns the Quadlet type of a file, or null for an ordinary unit. A service with a Quadlet
 * section and its own `ExecStart=`, which a stored unit may still have, counts as ordinary.
 */
export function quadletTypeIn(file: UnitFile): QuadletUnitType | null {
  const [type] = declaredQuadletTypes(file);
  return type === undefined || lastOption(file, 'Service', 'ExecStart') !== null ? null : type;
}

/** Returns an option without effect. It keeps an empty section in the normalised text. */
export function quadletPlaceholderOption(type: QuadletType): UnitOption {
  const name = type === 'volume' || type === 'network' ? 'Label' : 'PodmanArgs';
  return { section: quadletSections[type], name, value: '' };
}

/** Returns what `Volume=` and `Mount=` mount: paths, volumes, images and names of files. */
export function mountSources(file: UnitFile): string[] {
  return [
    ...valuesOf(file, 'Volume').flatMap((value) => /^([^:]*):/.exec(value)?.[1] ?? []),
    ...valuesOf(file, 'Mount').flatMap((v) => /(?:^|,)(?:source|src)=([^,]*)/.exec(v)?.[1] ?? []),
  ];
}

/** Returns the Quadlet files that this file references directly, including unsupported types. */
export function referencedQuadlets(file: UnitFile): string[] {
  const names = [
    ...valuesOf(file, 'Image')
      .slice(-1)
      .filter((name) => /\.(?:image|build)$/.test(name)),
    ...valuesOf(file, 'Pod')
      .slice(-1)
      .filter((name) => name.endsWith('.pod')),
    ...valuesOf(file, 'Network')
      .map((value) => value.replace(/:.*/, ''))
      .filter((name) => /\.(?:network|container)$/.test(name)),
    ...mountSources(file).filter((name) => /\.(?:volume|image|artifact)$/.test(name)),
  ];
  // These names become paths on the machines, so unsafe ones are dropped.
  return [...new Set(names)].filter((name) => /^[\w@%-][\w@%.:-]*$/.test(name));
}

export function containerOrPodValues(file: UnitFile, option: string): string[] {
  return ['Container', 'Pod'].flatMap((section) => optionValues(file, section, option));
}

function valuesOf(file: UnitFile, option: string): string[] {
  return ['Container', 'Pod', 'Volume']
    .flatMap((section) => optionValues(file, section, option))
    .map(unquote);
}

/** Returns the last value of an option without its quotes, or '' if the file does not have it. */
export function lastOptionUnquoted(file: UnitFile, section: string, option: string): string {
  return unquote(lastOption(file, section, option) ?? '');
}

/** Whether a value is one of podman's spellings of true, which are fewer than systemd's. */
export function isPodmanTrue(value: string | null | undefined): boolean {
  return /^(?:1|yes|true|on)$/i.test(value ?? '');
}

export function unquote(value: string): string {
  return value.replace(/^"(.*)"$/, '$1');
}

/** Returns the units whose pod or network the container joins. */
export function joinedPodAndNetworkUnits(file: UnitFile): string[] {
  return referencedQuadlets(file)
    .filter((name) => quadletTypeOf(name) !== 'image')
    .flatMap((name) => quadletUnitName(name) ?? []);
}

/** Returns the unit of the pod that this file defines or joins, or null. */
export function podUnitOf(file: UnitFile, name: string): string | null {
  if (quadletTypeIn(file) === 'pod') return name;
  const pod = lastOptionUnquoted(file, 'Container', 'Pod');
  return pod.endsWith('.pod') ? quadletUnitName(pod) : null;
}

/** Returns the file as it was written, and the embedded files by their names. */
export function splitEmbedded(file: UnitFile): { own: UnitFile; embedded: Map<string, UnitFile> } {
  const own: UnitOption[] = [];
  const embedded = new Map<string, { options: UnitOption[] }>();
  for (const option of file.options) {
    if (!option.section.startsWith(embeddedSectionPrefix)) {
      own.push(option);
      continue;
    }
    const [, name = '', ...section] = option.section.split(' ');
    const part = embedded.get(name) ?? { options: [] };
    part.options.push({ ...option, section: section.join(' ') });
    embedded.set(name, part);
  }
  return { own: { options: own }, embedded };
}

/**
 * Follows the references to other Quadlet files transitively.
 * @returns each name once, with the result of `read`
 */
export function followQuadletRefs<T extends UnitFile>(
  file: UnitFile,
  read: (name: string) => T | undefined,
): Map<string, T | undefined> {
  const found = new Map<string, T | undefined>();
  const names = new Set(referencedQuadlets(file));
  for (const name of names) {
    const named = unsupportedQuadletReason(name) === null ? read(name) : undefined;
    found.set(name, named);
    for (const next of named === undefined ? [] : referencedQuadlets(named)) names.add(next);
  }
  return found;
}

/**
 * Returns the options to append to a file for the files that it names and does not contain yet.
 * @param read - returns undefined for a missing file; `checkUnitFile` then refuses the unit
 */
export function embeddedQuadletOptions<T extends UnitOption>(
  file: UnitFile,
  read: (name: string) => { readonly options: readonly T[] } | undefined,
): T[] {
  const { embedded } = splitEmbedded(file);
  return [
    ...followQuadletRefs(file, (name) => (embedded.has(name) ? undefined : read(name))),
  ].flatMap(([name, named]) =>
    (named?.options ?? []).filter(isEmbedded).map((option) => ({
      ...option,
      section: `${embeddedSectionPrefix}${name} ${option.section}`,
    })),
  );
}

/** Whether to embed an option. Editing the omitted ones must not restart the referring units. */
function isEmbedded({ section, name }: UnitOption): boolean {
  if (section === 'Unit') return name !== 'Description' && name !== 'Documentation';
  return section !== 'Install' && !section.startsWith('X-');
}
