import { isFileOfEnvironment, unitFactsIn } from '@muster/core';
import type { ClusterSnapshot, RevisionContent } from '@muster/core';
import type { ProjectApplyRequest } from '@muster/protocol';
import { unitsByCredential } from '../credentials/credential-uses.ts';

/**
 * Whether a project is an environment that leaves no data behind, so that its jobs have to run
 * again when it is created again. `Sticky=no` does not count, because the data stay all the same.
 */
export function isEnvironmentWithoutData(snapshot: ClusterSnapshot, project: string): boolean {
  const revisions = [...(snapshot.projectRevisions.get(project)?.values() ?? [])];
  const units = [
    ...revisions.flatMap((each) => [...each.units].map(([name, { hash }]) => ({ name, hash }))),
    ...[...snapshot.units.values()].filter((unit) => unit.project?.name === project),
  ];
  return (
    units.some(({ hash }) => isFileOfEnvironment(project, snapshot.files.get(hash) ?? '')) &&
    units.every(({ name, hash }) => {
      const { isSticky, data } = unitFactsIn(snapshot, name, hash);
      return snapshot.files.has(hash) && !isSticky && data.length === 0;
    })
  );
}

/** Returns a function that says what becomes of a unit's secrets and runs when its project ends. */
export function destroyedProjectWarner({
  snapshot,
  request,
  destroyed,
  next,
}: {
  readonly snapshot: ClusterSnapshot;
  readonly request: ProjectApplyRequest;
  readonly destroyed: readonly string[];
  readonly next: RevisionContent;
}): (unit: string) => string[] {
  if (request.destroy !== true) return () => [];
  const gone = new Set(destroyed);
  const unused = [...unitsByCredential(snapshot)].filter(
    ([name, users]) => snapshot.credentials.has(name) && [...users].every((each) => gone.has(each)),
  );
  const ofRuns = next.forgetsRuns
    ? 'its runs are forgotten, so it runs again if the project is created again'
    : 'its runs are remembered, so a version that has run is skipped if the project is created again; --forget-runs changes that';
  return (unit) => [
    ...unused
      .filter(([, users]) => users.has(unit))
      .map(([name]) => `the secret ${name} stays: musterctl credential remove ${name}`),
    ...(snapshot.runs.has(unit) ? [ofRuns] : []),
  ];
}
