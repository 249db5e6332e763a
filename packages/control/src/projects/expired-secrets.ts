import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isComposeSecret } from '@muster/core/model/credential';
import type { Credential } from '@muster/core/model/credential';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { unitsByCredential } from '../credentials/credential-uses.ts';
import type { RevisionDraft } from './draft.ts';

type Basis = Pick<RevisionDraft, 'snapshot' | 'project'> & Partial<Pick<RevisionDraft, 'wanted'>>;

/**
 * Returns the secrets of Compose services that no unit uses, and to which no undo can return.
 * @param expired - the revisions that are removed from the history
 */
export function expiredComposeSecrets(
  { snapshot, project, wanted }: Basis,
  expired: readonly number[],
): Credential[] {
  if (!snapshot.credentials.keys().some(isComposeSecret)) return [];
  const revisions = [...(snapshot.projectRevisions.get(project.name)?.values() ?? [])];
  const unused = new Set(revisions.flatMap((each) => secretsOf(snapshot, each)));
  const kept = revisions.filter(({ number }) => !expired.includes(number));
  const needed = [
    ...kept.flatMap((each) => secretsOf(snapshot, each)),
    ...(wanted === undefined ? [] : secretsOf(wanted, wanted)),
  ];
  for (const name of [...needed, ...unitsByCredential(snapshot).keys()]) unused.delete(name);
  return [...unused].flatMap((name) => snapshot.credentials.get(name) ?? []);
}

function secretsOf(
  files: Pick<ClusterSnapshot, 'files'>,
  { units }: { readonly units: ReadonlyMap<string, { readonly hash: string }> },
): string[] {
  return [...units]
    .flatMap(([unit, { hash }]) => unitFactsIn(files, unit, hash).credentials)
    .map(({ name }) => name)
    .filter(isComposeSecret);
}
