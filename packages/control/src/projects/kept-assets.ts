import { assetPathsOf, locateAssetPath } from '@muster/core/files/assets';
import {
  sourcesForArchitecture,
  sourcesWithDigests,
  withMergedBundles,
  withOwnBundles,
} from '@muster/core/files/bundle-lines';
import type { SourceWithDigest } from '@muster/core/files/bundle-lines';
import { fileSourceName } from '@muster/core/files/sources';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Digest } from '@muster/core/model/bundle';
import type { Project } from '@muster/core/model/project';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import { keptCopiesOf } from '@muster/core/status/kept-copies';
import {
  hashUnitFile,
  optionValues,
  serializeUnitFile,
  tryParseUnitFile,
} from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { isBundleOnReplica, machinesWithBundle } from '../files/holders.ts';
import { assetMergeKey } from '../files/merge-assets.ts';
import type { AssetMerge, MergedAssetBundles } from '../files/merge-assets.ts';
import type { WantedProjectContent } from './wanted-units.ts';

/** How many completed versions before its own a unit with `Assets=` has the files of. */
const keptVersions = 3;

export interface ContentWithAssets extends WantedProjectContent {
  /** The bundles that have to be built before the revision is stored. */
  readonly assetMerges: readonly AssetMerge[];
  /** The warnings about lost assets, by the name of the template or unit. */
  readonly assetWarnings: ReadonlyMap<string, string>;
}

interface Basis {
  readonly snapshot: ClusterSnapshot;
  readonly project: Project;
  readonly merged: MergedAssetBundles;
  /** The template, or the unit if it is no instance. */
  readonly family: string;
  readonly assetMerges: AssetMerge[];
  readonly assetWarnings: Map<string, string>;
}

type History = Pick<Basis, 'snapshot' | 'project' | 'family'>;

/**
 * Gives each unit with `Assets=` the bundles that include the assets of its earlier versions. Pure.
 * @param merged - the bundles that were built. A source whose bundle is not among them stays as it
 *   is.
 */
export function withKeptAssets(
  snapshot: ClusterSnapshot,
  project: Project,
  wanted: WantedProjectContent,
  merged: MergedAssetBundles,
): ContentWithAssets {
  const found = { assetMerges: [], assetWarnings: new Map<string, string>() };
  const [units, files] = [new Map(wanted.units), new Map<string, string>()];
  const contents = new Map<string, { hash: string; text: string }>();
  for (const [name, unit] of wanted.units) {
    const family = templateOrName(name);
    const key = `${family} ${unit.hash}`;
    const given = { hash: unit.hash, text: wanted.files.get(unit.hash) ?? '' };
    const content =
      contents.get(key) ?? contentFor({ snapshot, project, merged, family, ...found }, given);
    contents.set(key, content);
    units.set(name, { ...unit, hash: content.hash });
    files.set(content.hash, content.text);
  }
  return { ...wanted, units, files, ...found };
}

/** Returns the bundles of earlier versions that the next version of a project takes assets from. */
export function bundlesForNextAssets(snapshot: ClusterSnapshot, project: Project): Digest[] {
  const units = currentProjectRevision(snapshot, project)?.units.keys() ?? [];
  return [...new Set([...units].map(templateOrName))].flatMap((family) => {
    const basis = { snapshot, project, family };
    const files = filesOf(snapshot, hashesInRevision(basis, project.revision)).map(withOwnBundles);
    return files.flatMap((file) =>
      (sourcesWithDigests(file) ?? []).flatMap((source) =>
        assetPathsOf(file)
          .flatMap((path) => earlierVersions(basis, file, { ...source, digest: '' }, path))
          .map(({ digest }) => digest),
      ),
    );
  });
}

function contentFor(basis: Basis, given: { hash: string; text: string }): typeof given {
  const file = given.text.includes('\nAssets=') ? tryParseUnitFile(given.text) : null;
  if (file === null) return given;
  const own = withOwnBundles(file);
  const digests = (sourcesWithDigests(own) ?? []).map((source, i) => {
    const paths = assetPathsOf(own).filter(
      (path) => locateAssetPath(own, path)?.place === fileSourceName(source),
    );
    if (paths.length === 0) return source.digest;
    const chosen = bundleInUse(basis, own, source) ?? mergedBundle(basis, own, source, paths);
    return chosen ?? sourcesWithDigests(file)?.[i]?.digest ?? source.digest;
  });
  const result = withMergedBundles(own, digests);
  return { hash: hashUnitFile(result), text: serializeUnitFile(result) };
}

/**
 * Returns the bundle of a version that has the same own files, and is current or still runs.
 * Keeping it means that neither a repeated apply nor the undo of a failed one restarts a process.
 */
function bundleInUse(basis: Basis, next: UnitFile, source: SourceWithDigest): Digest | null {
  const { snapshot, project, family } = basis;
  const running = [...snapshot.units.keys()]
    .filter((name) => templateOrName(name) === family)
    .flatMap((name) => [
      ...keptCopiesOf(snapshot, name),
      ...(snapshot.assignments.get(name)?.values() ?? []),
    ]);
  const hashes = [...hashesInRevision(basis, project.revision), ...running.map(({ hash }) => hash)];
  const place = fileSourceName(source);
  const same = filesOf(snapshot, hashes).find(
    (file) =>
      bundleAt(withOwnBundles(file), place, source) === source.digest &&
      !dropsAccessRule(file, next),
  );
  const digest = same === undefined ? null : bundleAt(same, place, source);
  if (digest === null || digest === source.digest) return digest;
  if (snapshot.bundles.has(digest) && machinesWithBundle(snapshot, digest).length > 0)
    return digest;
  basis.assetWarnings.set(family, `no machine has its files for ${place}, so they are built again`);
  return null;
}

/** Returns the bundle that was built for a source. If there is none yet, it asks for one. */
function mergedBundle(
  basis: Basis,
  file: UnitFile,
  source: SourceWithDigest,
  paths: readonly string[],
): Digest | null {
  const earlier = paths.flatMap((path) => {
    const to = locateAssetPath(file, path)?.inside ?? '';
    return earlierVersions(basis, file, source, path).flatMap(({ digest, from }) => {
      if (isBundleOnReplica(basis.snapshot, digest)) return { digest, from, to };
      const warning = `no machine has the files of an earlier version, so ${path} lacks its assets`;
      basis.assetWarnings.set(basis.family, warning);
      return [];
    });
  });
  if (earlier.length === 0) return source.digest;
  const merge = { own: source.digest, earlier };
  basis.assetMerges.push(merge);
  return basis.merged.get(assetMergeKey(merge)) ?? null;
}

/**
 * Lists the bundles that had this path in earlier revisions, newest first. A revision that was not
 * completed may have served too, so it is included, but it displaces no completed one.
 */
function earlierVersions(
  basis: History,
  next: UnitFile,
  source: SourceWithDigest,
  path: string,
): { digest: Digest; from: string }[] {
  const { snapshot, project } = basis;
  const stored = [...(snapshot.projectRevisions.get(project.name)?.keys() ?? [])];
  const folders = new Map<Digest, string>();
  const completed = new Set<Digest>();
  for (const number of stored.sort((a, b) => b - a)) {
    if (completed.size >= keptVersions) break;
    for (const file of filesOf(snapshot, hashesInRevision(basis, number))) {
      const found = locateAssetPath(file, path);
      const digest = found && bundleAt(withOwnBundles(file), found.place, source);
      if (found === null || digest === null || digest === source.digest) continue;
      if (!dropsAccessRule(file, next)) folders.set(digest, found.inside);
      if (project.done.includes(number)) completed.add(digest);
    }
  }
  return [...folders].map(([digest, from]) => ({ digest, from }));
}

/** Whether the next file lacks a kind of rule that has protected the assets of the earlier one. */
function dropsAccessRule(earlier: UnitFile, next: UnitFile): boolean {
  const has = (file: UnitFile, name: string) => optionValues(file, 'X-Fleet', name).length > 0;
  return ['RouteAuth', 'RouteAllow'].some((name) => has(earlier, name) && !has(next, name));
}

function hashesInRevision({ snapshot, project, family }: History, number: number): string[] {
  const units = snapshot.projectRevisions.get(project.name)?.get(number)?.units ?? [];
  return [...units].flatMap(([name, { hash }]) => (templateOrName(name) === family ? hash : []));
}

function filesOf(snapshot: ClusterSnapshot, hashes: readonly string[]): UnitFile[] {
  return [...new Set(hashes)].flatMap((hash) => tryParseUnitFile(snapshot.files.get(hash)) ?? []);
}

/** Returns the bundle that a file has at a destination, for the architecture of another source. */
function bundleAt(
  file: UnitFile,
  place: string,
  { architecture }: SourceWithDigest,
): Digest | null {
  const sources = (sourcesWithDigests(file) ?? []).filter((each) => fileSourceName(each) === place);
  return sourcesForArchitecture(sources, architecture ?? undefined)?.[0]?.digest ?? null;
}
