import { confinedBackupProjectOf } from '@muster/core/confinement/backup-mark';
import { readConfinedMark } from '@muster/core/confinement/mark';
import { confinedProjectOf } from '@muster/core/confinement/ownership';
import { bundlesNamedIn } from '@muster/core/files/bundle-lines';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { builderProjectOf, confinedBuilderProjectOf } from '@muster/core/projects/builder-unit';
import { previewsInPool, withPreviewLimits } from '@muster/core/projects/previews';
import { RequestError } from '../common/errors.ts';
import { viewCatchUpTimeoutMs } from '../common/retry.ts';

/** Returns a snapshot that contains the project's limits, or null if the project has none. */
export async function snapshotWithProjectLimits(
  units: UnitRegistry,
  project: string,
): Promise<ClusterSnapshot | null> {
  const view = await units.cluster();
  if (view.snapshot().limits.has(project)) return view.snapshot();
  // The limits may have been set a moment ago, so wait for the view to catch up.
  const revision = await units.projects.modRevision(project);
  const snapshot = withPreviewLimits(await view.atLeast(revision, viewCatchUpTimeoutMs), project);
  return snapshot.limits.has(project) ? snapshot : null;
}

export function projectNotConfinedError(project: string): RequestError {
  const message = `project ${project} has no limits, so its deployers are only readers: ask an admin for "musterctl limits set ${project}"`;
  return new RequestError('forbidden', message);
}

/** The job of a backup counts too, because its machine runs no other command in it. */
export function isFileConfinedToProject(
  { files }: ClusterSnapshot,
  project: string,
  hash: string,
): boolean {
  const text = files.get(hash) ?? '';
  return (readConfinedMark(text)?.project ?? confinedBackupProjectOf(text)) === project;
}

/**
 * Whether a unit name belongs to a confined project. The unit need not exist. A unit that an older
 * musterd has stored under the project's prefix does not belong to it.
 */
export function projectOwnsUnitName(
  snapshot: ClusterSnapshot,
  project: string,
  name: string,
): boolean {
  if (confinedProjectOf(name, snapshot.units, [project]) === null) return false;
  const unit = snapshot.units.get(name);
  if (unit === undefined) return true;
  return unit.project?.name === project && isFileConfinedToProject(snapshot, project, unit.hash);
}

/** Whether a name is that of a builder within the project's limits. The unit need not exist. */
export function projectOwnsBuilderName(
  { units, files }: ClusterSnapshot,
  project: string,
  name: string,
): boolean {
  const unit = units.get(name);
  if (unit === undefined) return builderProjectOf(name) === project;
  return confinedBuilderProjectOf(name, files.get(unit.hash) ?? '') === project;
}

/** Whether a machine has or had the unit. Elsewhere the name could mean one of the host's units. */
export function wasUnitOnMachine(
  snapshot: ClusterSnapshot,
  name: string,
  machine: string,
): boolean {
  const { machines = [], left = [] } = snapshot.placements.get(name) ?? {};
  if (snapshot.assignments.get(name)?.has(machine) === true) return true;
  return [...machines, ...left].some((each) => each.machine === machine);
}

/**
 * Returns the digests of the bundles that the stored revisions of a project name, and of those that
 * its deployers have built or downloaded. So a build is not repeated if its apply was refused.
 * A pool has the bundles of all its previews.
 */
export function bundleDigestsOfProject(
  snapshot: ClusterSnapshot,
  project: string,
): ReadonlySet<string> {
  const projects = [project, ...previewsInPool(snapshot, project).map((each) => each.project)];
  const revisions = projects.flatMap((name) => [
    ...(snapshot.projectRevisions.get(name)?.values() ?? []),
  ]);
  const hashes = new Set(revisions.flatMap(({ units }) => [...units.values()].map((u) => u.hash)));
  const named = [...hashes].flatMap((hash) => bundlesNamedIn(snapshot.files.get(hash) ?? ''));
  const uploaded = [...snapshot.bundles.values()].filter(({ downloads }) =>
    downloads.some((key) => key.startsWith(`${project}:`)),
  );
  return new Set([...named, ...uploaded.map(({ digest }) => digest)]);
}
