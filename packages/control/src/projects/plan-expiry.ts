import { bundlesNamedIn } from '@muster/core/files/bundle-lines';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Bundle } from '@muster/core/model/bundle';
import type { Project, ProjectRevision } from '@muster/core/model/project';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import { previewsInPool } from '@muster/core/projects/previews';
import { usedUnitFiles } from '@muster/core/projects/used-unit-files';
import { bundlesOfRevision } from '../files/render-bundles.ts';
import { bundlesForNextAssets } from './kept-assets.ts';

/** A hold ends by itself after this time, because its upload or apply may have been given up. */
const holdMs = 3_600_000;

/**
 * Returns the revisions that may expire to free disk space, oldest first.
 * @param owner - a project, which includes its previews, or null for all projects
 */
export function expirableRevisions(
  snapshot: ClusterSnapshot,
  owner: string | null,
): ProjectRevision[] {
  const previews = owner === null ? [] : previewsInPool(snapshot, owner);
  const own = new Set([owner, ...previews.map(({ project }) => project)]);
  return [...snapshot.projects.values()]
    .filter(({ name }) => owner === null || own.has(name))
    .flatMap((project) => oldRevisionsOf(snapshot, project))
    .sort((a, b) => a.createRevision - b.createRevision || a.number - b.number);
}

function oldRevisionsOf(snapshot: ClusterSnapshot, project: Project): ProjectRevision[] {
  // The end of a destroy reads all revisions, and then removes them.
  if (!currentProjectRevision(snapshot, project)?.units.size) return [];
  const { revision, written, done } = project;
  const stored = [...(snapshot.projectRevisions.get(project.name)?.values() ?? [])];
  const kept = new Set([revision, revision - 1, written, ...done.slice(-2)]);
  const isDone = ({ number }: ProjectRevision): number => Number(done.includes(number));
  stored.sort((a, b) => isDone(b) - isDone(a) || b.number - a.number);
  for (const digest of bundlesForNextAssets(snapshot, project))
    kept.add(stored.find((each) => bundlesOfRevision(snapshot, each).has(digest))?.number ?? 0);
  // An incomplete rollout may have destroyed units whose replacements do not run yet.
  const hasOpenHandover = ({ number, handovers = [], needRoom }: ProjectRevision): boolean =>
    number > (done.at(-1) ?? 0) && handovers.length + needRoom.length > 0;
  return stored.filter((each) => !kept.has(each.number) && !hasOpenHandover(each));
}

/** Returns the bundles that neither a record nor a hold needs, once these revisions are gone. */
export function unneededBundles(
  snapshot: ClusterSnapshot,
  expired: readonly ProjectRevision[],
  now: number,
): Bundle[] {
  const projectRevisions = new Map(
    [...snapshot.projectRevisions].map(([name, stored]) => [
      name,
      new Map([...stored].filter(([, each]) => !expired.includes(each))),
    ]),
  );
  const used = [...usedUnitFiles({ ...snapshot, projectRevisions })];
  const named = new Set(used.flatMap((hash) => bundlesNamedIn(snapshot.files.get(hash) ?? '')));
  return [...snapshot.bundles.values()].filter(
    ({ digest, heldAt = -Infinity }) => !named.has(digest) && now - heldAt >= holdMs,
  );
}
