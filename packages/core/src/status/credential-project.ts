import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';

/** Returns a project whose units load the credential. Of several, it is the first by name. */
export function projectUsingCredential(
  snapshot: ClusterSnapshot,
  credential: string,
): string | undefined {
  const users = [...snapshot.units.values()].filter(({ name, hash }) =>
    unitFactsIn(snapshot, name, hash).credentials.some((each) => each.name === credential),
  );
  return users.flatMap(({ project }) => project?.name ?? []).sort()[0];
}
