import { posix, relative, resolve, sep } from 'node:path';
import type { ManifestEntry } from '@muster/core/files/manifest';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { musterYamlFileName } from '@muster/project-files/directory/file-names';
import type { LocalBundle } from './local-bundle.ts';

/** Removes the entries that a unit does not get. */
export type EntryFilter = (entries: readonly ManifestEntry[]) => readonly ManifestEntry[];

/**
 * Returns a filter for a source that contains the unit's directory, as with `Files=..`. It removes
 * the folders with a muster.yaml beside that directory, so that a change for staging leaves
 * production alone. A folder stays if a path in the unit or `!NAME` in .musterignore names it.
 * @param folder - the folder of the unit file or drop-in
 * @returns null for any other source
 */
export function siblingLayersFilter(
  { path: top, isAllowed }: LocalBundle,
  folder: string,
  { options }: UnitFile,
): EntryFilter | null {
  if (top === undefined || isAllowed === undefined) return null;
  // The paths of a commit are relative, and are taken to begin at `/`.
  const parts = relative(resolve('/', top), resolve('/', folder)).split(sep);
  const own = parts.join('/').replace(/(?:^|\/)[^/]+\.\w+\.d$/, '');
  if (own === '' || parts[0] === '..') return null;

  const named = new Set(
    options
      .flatMap(({ value }) => value.split(/[\s"':=]/))
      .flatMap((word) => (word.includes('/') ? word.split('/') : [])),
  );
  return (entries) => {
    const layers = entries
      .filter(({ path }) => path.endsWith(`/${musterYamlFileName}`))
      .map(({ path }) => posix.dirname(path))
      .filter((layer) => layer !== own && posix.dirname(layer) === posix.dirname(own))
      .filter((layer) => !named.has(posix.basename(layer)) && !isAllowed(`${layer}/`));
    return entries.filter(({ path }) => !layers.some((each) => `${path}/`.startsWith(`${each}/`)));
  };
}
