import { hash } from 'node:crypto';
import { InvalidInputError } from '@muster/core';
import type { UnitFile } from '@muster/core';
import { downloadKey, mountPointsToAdd } from '@muster/core/files';
import type { Digest, FileSource, Manifest, ManifestEntry } from '@muster/core/files';
import { SourceError } from './local-tree.ts';
import type { LocalTree } from './local-tree.ts';
import { manifestOf } from './read-tree.ts';

/** The trees of one unit by option index. For a tree that was not read, only the digest. */
export type TreesByOptionIndex = ReadonlyMap<number, LocalTree | Digest>;

/**
 * Adds mount point entries to trees. Otherwise systemd or podman would create them in the store.
 */
export class MountPointAdder {
  /** Caches extended manifests, as many units may need the same mount points in a large tree. */
  readonly #manifests = new Map<string, Manifest>();

  /** @throws {SourceError} if an existing entry conflicts with a mount point */
  add(tree: LocalTree, file: UnitFile, source: FileSource, trees: TreesByOptionIndex): LocalTree {
    const added = pointsIn(file, source, (each) => entriesOf(each, trees));
    if (added.length === 0) return tree;
    const { digest, entries } = tree.manifest;
    const key = JSON.stringify([digest, added]);
    const manifest = this.#manifests.get(key) ?? manifestOf([...entries, ...added], tree.label);
    this.#manifests.set(key, manifest);
    return { ...tree, manifest, read: (each) => (each.size === 0 ? [] : tree.read(each)) };
  }
}

/**
 * Returns the key under which the cluster caches the tree of a URL. It includes the mount points,
 * which change the tree. Otherwise a unit's digest would depend on other units.
 * @throws {SourceError}
 */
export function downloadCacheKey(
  file: UnitFile,
  source: FileSource,
  trees: TreesByOptionIndex,
): string {
  const wanted = pointsIn(file, source, (each) =>
    each.isUrl ? topOf(each) : entriesOf(each, trees),
  );
  const key = downloadKey(source);
  return wanted.length === 0 ? key : hash('sha256', JSON.stringify([key, wanted]));
}

function pointsIn(...args: Parameters<typeof mountPointsToAdd>): ManifestEntry[] {
  try {
    return mountPointsToAdd(...args);
  } catch (error) {
    throw error instanceof InvalidInputError ? new SourceError(error.message) : error;
  }
}

function entriesOf(source: FileSource, trees: TreesByOptionIndex): readonly ManifestEntry[] {
  const tree = trees.get(source.index);
  return typeof tree === 'object' ? tree.manifest.entries : topOf(source);
}

/** Returns a stand-in root entry, a file or a folder, for a source that has not been read. */
function topOf({ isUrl, unpack }: FileSource): ManifestEntry[] {
  if (!isUrl || unpack !== null) return [{ type: 'folder', path: '' }];
  return [{ type: 'file', path: '', size: 0, sha256: '', isExecutable: false }];
}
