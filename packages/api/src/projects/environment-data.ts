import { isFileOfEnvironment, unitFactsIn } from '@muster/core';
import type { ClusterSnapshot } from '@muster/core';

/** Matches a file of variables, or a URL with a login for a host outside of the cluster. */
const externalLogin = /^EnvironmentFile=|:\/\/[^\s/]+@(?!127\.|\S*\.muster\b)[\w-]+\./m;

/**
 * Whether a project is an environment that leaves no data behind, so that its jobs have to run
 * again when it is created again. `Sticky=no` does not count, because the data stay all the same.
 * A job with a secret or a login may have changed an external database, which stays too.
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
      const { isSticky, data, isOnce, credentials } = unitFactsIn(snapshot, name, hash);
      const text = snapshot.files.get(hash);
      if (text === undefined || isSticky || data.length > 0) return false;
      return !isOnce || (credentials.length === 0 && !externalLogin.test(text));
    })
  );
}
