import type { Digest } from '../model/bundle.ts';
import type { UnitFile, UnitOption } from '../unit-file/parser.ts';
import { mayHaveBundles, xFilesSectionName } from './bundle-section.ts';
import { fileSourceName, readFileSources } from './sources.ts';
import type { FileSource } from './sources.ts';

/**
 * With `Assets=`, the line of a source names a bundle that also has files of earlier versions. A
 * second line, whose place has this prefix, then names the bundle that musterctl has sent.
 */
export const ownBundlePrefix = 'own:';

export interface SourceWithDigest extends FileSource {
  readonly digest: Digest;
}

/** Returns the `Tree=` line that records the digest of a source. */
export function bundleLineFor(bound: SourceWithDigest): UnitOption {
  const { digest, destination, source, architecture } = bound;
  const only = architecture === null ? '' : `:arch=${architecture}`;
  const value = `sha256:${digest}:${destination ?? source}${only}`;
  return { section: xFilesSectionName, name: 'Tree', value };
}

/** Parses the value of a `Tree=` line. `place` is everything after the digest. */
export function readBundleLine(value: string): { digest: Digest; place: string } | null {
  const [, digest, place] = /^sha256:([0-9a-f]{64}):(.*)$/s.exec(value) ?? [];
  return digest === undefined || place === undefined ? null : { digest, place };
}

/**
 * Returns the sources with their digests. Null unless `[X-Files]` has one line for each source, in
 * order. A text that an older version stored may lack these lines, and then ships no files.
 */
export function sourcesWithDigests(file: UnitFile): SourceWithDigest[] | null {
  const lines = file.options.filter(
    (option) => option.section === xFilesSectionName && !isOwnBundleLine(option),
  );
  const bound = readFileSources(file).sources.flatMap((source, i) => {
    const line = lines[i];
    const digest = readBundleLine(line?.name === 'Tree' ? line.value : '')?.digest;
    const fits = digest !== undefined && bundleLineFor({ ...source, digest }).value === line?.value;
    return [fits ? { ...source, digest } : null];
  });
  return bound.length === lines.length && bound.every((each) => each !== null) ? bound : null;
}

function isOwnBundleLine(option: UnitOption): boolean {
  return (
    isBundleOption(option) &&
    readBundleLine(option.value)?.place.startsWith(ownBundlePrefix) === true
  );
}

/**
 * Replaces the digest in each bundle line of a unit file by the one at the same index of `digests`.
 * An added line keeps each original digest.
 */
export function withMergedBundles(file: UnitFile, digests: readonly Digest[]): UnitFile {
  const lines = file.options.filter(isBundleOption);
  return {
    options: file.options.flatMap((option) => {
      const [own, digest] = [readBundleLine(option.value), digests[lines.indexOf(option)]];
      if (own === null || digest === undefined || digest === own.digest) return option;
      return [
        { ...option, value: `sha256:${digest}:${own.place}` },
        { ...option, value: `sha256:${own.digest}:${ownBundlePrefix}${own.place}` },
      ];
    }),
  };
}

/** Reverses `withMergedBundles`, so that the file names the bundles that musterctl has sent. */
export function withOwnBundles({ options }: UnitFile): UnitFile {
  return {
    options: options.flatMap((option, i) => {
      const next = options[i + 1];
      if (next !== undefined && isBundleOption(option) && isOwnBundleLine(next)) return [];
      if (!isOwnBundleLine(option)) return option;
      return { ...option, value: option.value.replace(`:${ownBundlePrefix}`, ':') };
    }),
  };
}

export function isBundleOption({ section, name }: UnitOption): boolean {
  return section === xFilesSectionName && name === 'Tree';
}

/** Returns the digest that a `Tree=` line anywhere in the file gives for this source, or null. */
export function recordedBundleDigest(file: UnitFile, source: FileSource): Digest | null {
  for (const { value } of file.options.filter(isBundleOption)) {
    const digest = readBundleLine(value)?.digest;
    if (digest !== undefined && bundleLineFor({ ...source, digest }).value === value) return digest;
  }
  return null;
}

/**
 * Returns the bundles that a normalised text names for any architecture, which must be retained.
 */
export function bundlesNamedIn(text: string): Digest[] {
  if (!mayHaveBundles(text)) return [];
  return [...new Set(text.match(/(?<=^Tree=sha256:)[0-9a-f]{64}/gm))];
}

/** Returns the source name and digest of each `Tree=` line, also in an installed unit file. */
export function bundleDigestsBySource(text: string): [place: string, digest: Digest][] {
  const lines = text.matchAll(/^Tree=sha256:([0-9a-f]{64}):(.*?)(?::arch=[\w-]+)?$/gm);
  return [...lines].flatMap(([, digest = '', place = '']) =>
    place.startsWith(ownBundlePrefix) ? [] : [[place, digest]],
  );
}

/**
 * Returns the source of each destination on a machine. A line for its architecture wins over one
 * for all machines. Null if a destination has neither.
 */
export function sourcesForArchitecture<T extends FileSource>(
  sources: readonly T[],
  architecture: string | undefined,
): T[] | null {
  const chosen = [...new Set(sources.map(fileSourceName))].map((place) => {
    const lines = sources.filter((each) => fileSourceName(each) === place);
    return (
      lines.find((each) => each.architecture === architecture) ??
      lines.find((each) => each.architecture === null)
    );
  });
  return chosen.every((each) => each !== undefined) ? chosen : null;
}
