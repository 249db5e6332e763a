import type { Manifest } from '@muster/core/files/manifest';
import {
  indexEntriesByPath,
  entryKindInBundle,
  missingMountPoints,
  resolvePathInBundle,
} from '@muster/core/files/mount-points';
import type { BundleEntriesByPath } from '@muster/core/files/mount-points';
import { optionLineAt, enclosingMount } from '@muster/core/files/mounts';
import { hasSpecifier, pathBelow } from '@muster/core/files/paths';
import type { BundleMountHost } from '@muster/core/interfaces/bundle-store';
import { mountLayoutProblems } from '@muster/core/lint/check-files';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { mountDestinationsOnHost } from './placed-unit.ts';
import type { UnitWithLocalPaths } from './placed-unit.ts';

/** Returns the entries of a source's bundle, indexed by path. */
type EntryLookup = (place: string) => BundleEntriesByPath;

/**
 * Checks a unit's `Files=` mounts before the old version is stopped. Throws a message for the user
 * if the start would fail, or would write into the file store.
 * @param manifests - the manifest of each source, by its name
 */
export async function checkFileMounts(
  placed: UnitWithLocalPaths,
  manifests: ReadonlyMap<string, Manifest>,
  host: BundleMountHost | undefined,
): Promise<void> {
  const { file, layout } = placed;
  // Index bundles lazily: one can have 200,000 entries, and most units need only its root.
  const known = new Map<string, BundleEntriesByPath>();
  const entriesAt: EntryLookup = (place) =>
    known.getOrInsertComputed(place, () => indexEntriesByPath(manifests.get(place)?.entries ?? []));
  const problem =
    mountLayoutProblems(file, layout, host?.ownDirectories ?? [])[0] ??
    hostPathProblems(placed, entriesAt)[0] ??
    mountPointProblems(placed, entriesAt)[0] ??
    (host && (await bindProblems(placed, entriesAt, host))[0]) ??
    (host && (await destinationProblems(placed, manifests, host))[0]);
  if (problem !== undefined) throw new InvalidInputError(problem);
}

function hostPathProblems({ file, layout }: UnitWithLocalPaths, entriesAt: EntryLookup): string[] {
  return layout.paths.flatMap((path) => {
    const { option, place, inside, index } = path;
    const line = optionLineAt(file, index);
    const entries = entriesAt(place);
    if (resolvePathInBundle(entries, '', inside.replaceAll('%%', '%')) === null)
      return `${line} follows a link out of ${place}: name what the link leads to`;
    const kind = entryKindInBundle(entries, path);
    // systemd can do without a credential that has a default.
    const mayLack = line.startsWith(`${option}=-`) || option.startsWith('LoadCredential');
    if (kind === null) {
      const isOpen = mayLack || hasSpecifier(inside) || /[*?[$]/.test(inside);
      return isOpen ? [] : `${line} names ${inside}, which is not among the files of ${place}`;
    }
    const needed = neededKinds[option] ?? kind;
    return kind === needed ? [] : `${line} needs a ${needed}, but names a ${kind}`;
  });
}

const neededKinds: Readonly<Record<string, string>> = {
  EnvironmentFile: 'file',
  RootDirectory: 'folder',
  RootImage: 'file',
};

/** Finds missing mount points. musterctl adds them, but a specifier may expand differently here. */
function mountPointProblems(
  { layout, digests }: UnitWithLocalPaths,
  entriesAt: EntryLookup,
): string[] {
  return [...digests.keys()].flatMap((place) => {
    const missing = missingMountPoints(layout, place, entriesAt).at(-1);
    if (missing === undefined) return [];
    return `${place} lacks the mount point ${missing.path}: create it in its source`;
  });
}

/** Finds bind mounts of host paths for which musterctl guessed the wrong kind of mount point. */
async function bindProblems(
  { layout }: UnitWithLocalPaths,
  entriesAt: EntryLookup,
  host: BundleMountHost,
): Promise<string[]> {
  const problems: string[] = [];
  for (const mount of layout.mounts) {
    const { line, target, what, from = '' } = mount;
    const around = enclosingMount(layout, mount);
    if (typeof what === 'object' || typeof around?.what !== 'object') continue;
    if (!from.startsWith('/') || hasSpecifier(from)) continue;
    const { place, inside } = around.what;
    const entries = entriesAt(place);
    const rest = (pathBelow(around.target, target) ?? '').replaceAll('%%', '%');
    const point = resolvePathInBundle(entries, inside, rest, around.target === '/') ?? '';
    const kind = entries.get(point)?.type;
    const found = await host.look(from.replaceAll('%%', '%'));
    if ((found !== 'file' && found !== 'folder') || kind === undefined || found === kind) continue;
    problems.push(
      `${line} mounts a ${found}, but its mount point in ${place} is a ${kind}: create the ${found} ${point} in that source`,
    );
  }
  return problems;
}

async function destinationProblems(
  placed: UnitWithLocalPaths,
  manifests: ReadonlyMap<string, Manifest>,
  host: BundleMountHost,
): Promise<string[]> {
  const problems: string[] = [];
  for (const { destination, path } of mountDestinationsOnHost(placed)) {
    const kind = manifests.get(destination)?.entries[0]?.type;
    const found = await host.look(path);
    if (found === 'creatable' || found === kind) continue;
    problems.push(
      typeof found === 'string'
        ? `${path} is a ${found} on this machine, but Files= brings a ${kind}: choose another destination`
        : `cannot create ${path} for Files=, because ${found.obstacle}: create it, or choose another destination`,
    );
  }
  return problems;
}
