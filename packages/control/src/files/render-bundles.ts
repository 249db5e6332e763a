import { bundlesNamedIn } from '@muster/core/files/bundle-lines';
import { mayHaveBundles } from '@muster/core/files/bundle-section';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Bundle, Digest } from '@muster/core/model/bundle';
import type { ProjectRevision } from '@muster/core/model/project';
import { NotFoundError } from '@muster/core/runtime/errors';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { BundleBody, BundlesBody } from '@muster/protocol/bodies';
import { pickDefined } from '@muster/protocol/schemas/transition';
import { bundleDigestsOfProject, projectOwnsUnitName } from '../access/deployer-rights.ts';
import {
  isBundleOnReplica,
  isBundleReplica,
  machinesWithBundle,
  replicasWithBundle,
} from './holders.ts';

type Use = BundlesBody['trees'][number]['usedBy'][number];

/** @param isVisible - selects the projects whose revisions are listed */
export function renderBundles(
  snapshot: ClusterSnapshot,
  isVisible: (project: string) => boolean = () => true,
): BundlesBody {
  const { revision, bundleReplicas, machines, hostnames, bundles } = snapshot;
  const uses = usesOf(snapshot);
  const revisions = revisionsByBundle(snapshot, isVisible);
  return {
    revision,
    keepers: (bundleReplicas?.machines ?? []).map((machine) => ({
      machine,
      hostname: machines.get(machine)?.hostname ?? hostnames?.get(machine) ?? null,
      isPresent: machines.has(machine),
    })),
    trees: inOrder(bundles).map((bundle) => ({
      ...fieldsOf(snapshot, bundle),
      keepers: replicasWithBundle(snapshot, bundle.digest).map(({ id }) => id),
      machines: machinesWithBundle(snapshot, bundle.digest).length,
      usedBy: inOrder(uses.get(bundle.digest) ?? new Map<string, Use>()),
      ...(!uses.has(bundle.digest) &&
        pickDefined({ revisions: revisions.get(bundle.digest) }, ['revisions'])),
    })),
  };
}

/** @throws {NotFoundError} */
export function renderBundle(snapshot: ClusterSnapshot, digest: Digest): BundleBody {
  const bundle = snapshot.bundles.get(digest);
  if (bundle === undefined)
    throw new NotFoundError(`the cluster has no upload ${digest.slice(0, 12)}`);
  const holders = machinesWithBundle(snapshot, digest).map(({ id, apiUrl }) => {
    return { machine: id, apiUrl, isKeeper: isBundleReplica(snapshot, id) };
  });
  return { revision: snapshot.revision, ...fieldsOf(snapshot, bundle), holders };
}

function fieldsOf(
  snapshot: ClusterSnapshot,
  bundle: Bundle,
): Omit<BundleBody, 'revision' | 'holders'> {
  const { digest, bytes, files, isSafe, downloads } = bundle;
  const needsUpload = !isSafe || !isBundleOnReplica(snapshot, digest);
  return { digest, bytes, files, isSafe, needsUpload, downloads };
}

/** Maps each bundle to its users, including copies that still run with an earlier unit file. */
function usesOf(snapshot: ClusterSnapshot): Map<Digest, Map<string, Use>> {
  const uses = new Map<Digest, Map<string, Use>>();
  if (snapshot.bundles.size === 0) return uses;
  const hashes = new Set(
    [...snapshot.files].flatMap(([hash, text]) => (mayHaveBundles(text) ? hash : [])),
  );
  const note = (name: string, hash: string): void => {
    if (!hashes.has(hash)) return;
    const unit = templateOrName(name);
    for (const { digest, destination, source } of unitFactsIn(snapshot, unit, hash).bundles) {
      const use = { unit, destination: destination ?? source };
      uses.getOrInsertComputed(digest, () => new Map()).set(`${use.unit} ${use.destination}`, use);
    }
  };
  for (const { name, hash } of snapshot.units.values()) note(name, hash);
  for (const copies of snapshot.assignments.values()) {
    for (const { unit, hash } of copies.values()) note(unit, hash);
  }
  return uses;
}

/** Returns the bundles that a revision's unit files name. */
export function bundlesOfRevision(
  { files }: ClusterSnapshot,
  { units }: ProjectRevision,
): Set<Digest> {
  const hashes = new Set([...units.values()].map(({ hash }) => hash));
  return new Set([...hashes].flatMap((hash) => bundlesNamedIn(files.get(hash) ?? '')));
}

function revisionsByBundle(snapshot: ClusterSnapshot, isVisible: (project: string) => boolean) {
  const found = new Map<Digest, { project: string; number: number }[]>();
  const stored = inOrder(snapshot.projectRevisions).flatMap((each) =>
    [...each.values()].sort((a, b) => a.number - b.number),
  );
  for (const revision of stored.filter(({ project }) => isVisible(project))) {
    const { project, number } = revision;
    for (const digest of bundlesOfRevision(snapshot, revision))
      found.getOrInsertComputed(digest, () => []).push({ project, number });
  }
  return found;
}

function inOrder<T>(byKey: ReadonlyMap<string, T>): T[] {
  return [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, value]) => value);
}

/**
 * Prefixes a deployer's download keys with its project. musterctl uses a bundle with a URL's key
 * instead of downloading, so a forged key could otherwise put a program into an admin's unit.
 */
export function scopeDownloadKeysToProject(
  project: string | undefined,
  keys: readonly string[],
): readonly string[] {
  return project === undefined ? keys : keys.map((key) => `${project}:${key.slice(-64)}`);
}

/**
 * Lists only a project's own bundles, because a unit can mount any bundle whose digest it knows.
 */
export function renderProjectBundles(snapshot: ClusterSnapshot, project: string): BundlesBody {
  const all = renderBundles(snapshot, (each) => each === project);
  const own = bundleDigestsOfProject(snapshot, project);
  const bundles = all.trees
    .filter(({ digest }) => own.has(digest))
    .map((bundle) => ({
      ...bundle,
      downloads: bundle.downloads
        .filter((key) => !key.includes(':') || key.startsWith(`${project}:`))
        .map((key) => key.slice(-64)),
      usedBy: bundle.usedBy.filter(({ unit }) => projectOwnsUnitName(snapshot, project, unit)),
    }));
  return { ...all, trees: bundles };
}
