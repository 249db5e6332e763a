import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';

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
