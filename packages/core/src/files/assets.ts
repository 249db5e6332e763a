import { optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { makeManifest, symlinkLeavesBundle } from './manifest.ts';
import type { Manifest } from './manifest.ts';
import { indexEntriesByPath, resolvePathInBundle } from './mount-points.ts';
import { mountLayoutOf } from './mounts.ts';
import type { BundlePath } from './mounts.ts';
import { hasSpecifier, joinPaths, pathBelow, pathExpander } from './paths.ts';

/** Returns the values of `Assets=`, which are paths as the unit sees them. */
export function assetPathsOf(file: UnitFile): string[] {
  return optionValues(file, 'X-Fleet', 'Assets').map((path) => path.replace(/^"(.*)"$/, '$1'));
}

/** Finds a path of `Assets=` in a unit's bundles. Null if it lies in no destination of `Files=`. */
export function locateAssetPath(file: UnitFile, path: string): BundlePath | null {
  const found = mountLayoutOf(file, pathExpander(null)).locate(path);
  if (found === null || hasSpecifier(found.inside)) return null;
  return { place: found.place, inside: found.inside.replaceAll('%%', '%') };
}

/** The files of one asset folder in an earlier version. */
interface EarlierAssets {
  readonly manifest: Manifest;
  /** The folder in the earlier bundle. */
  readonly from: string;
  /** The folder in the new bundle. */
  readonly to: string;
}

/**
 * Adds the assets of earlier versions to a bundle. An entry of the bundle wins over all others, and
 * one of an earlier item of the list over later ones.
 * @throws {InvalidInputError} if the result exceeds the limits of a bundle
 */
export function mergeEarlierAssets(own: Manifest, earlier: readonly EarlierAssets[]): Manifest {
  const entries = new Map(indexEntriesByPath(own.entries));
  for (const { manifest, ...folders } of earlier) {
    const from = resolvePathInBundle(indexEntriesByPath(manifest.entries), '', folders.from);
    const to = resolvePathInBundle(entries, '', folders.to);
    if (from === null || to === null) continue;
    for (const entry of manifest.entries) {
      const inside = pathBelow(joinPaths('top', from), joinPaths('top', entry.path));
      if (inside === null || inside === '') continue;
      const path = joinPaths(to, inside);
      const parent = entries.get(path.slice(0, Math.max(path.lastIndexOf('/'), 0)));
      if (entries.has(path) || parent?.type !== 'folder') continue;
      if (entry.type === 'link' && symlinkLeavesBundle(path, entry.target)) continue;
      entries.set(path, { ...entry, path });
    }
  }
  return entries.size === own.entries.length ? own : makeManifest([...entries.values()]);
}
