import { hash } from 'node:crypto';
import type { ApiClient } from '@muster/client';
import type { ProjectsBody } from '@muster/protocol';
import { readBuildVariables } from '@muster/artifacts/builds/build-variables';
import type { CommandContext } from '@muster/cli-base/connection/context';

/** The variables on which the units of a commit depend. */
export interface CommitVariables {
  /** The names that Compose files take from musterctl's environment. */
  readonly compose: readonly string[];
  /** The `variables:` of the build, which come from `musterctl env`. */
  readonly build: readonly string[];
}

/** Returns a hash of the current values, or null if there are no such variables. */
export async function fingerprintVariables(
  { client, environment }: Pick<CommandContext, 'environment'> & { readonly client: ApiClient },
  project: string,
  { compose, build }: CommitVariables,
): Promise<string | null> {
  if (compose.length + build.length === 0) return null;
  const { fingerprint } = await readBuildVariables(client, project, build);
  return hash('sha256', JSON.stringify([fingerprint, compose.map((name) => environment[name])]));
}

/**
 * Whether the project's current revision undoes this commit. With a changed variable, the commit has
 * units that the cluster has never seen, but a new password must not bring a bad version back.
 */
export async function isCommitUndone(
  client: Pick<ApiClient, 'revisions'>,
  { project, restores, origin, follows }: ProjectsBody['projects'][number],
  commit: string,
): Promise<boolean> {
  if (restores === null) return false;
  const { revisions } = await client.revisions(project);
  const undone = revisions.findLast((each) => each.restores === null);
  if (undone?.origin.commit === undefined || undone.origin.commit === origin.commit) return false;
  // A later commit that has changed nothing in the project has no revision of its own.
  const hasSameUnits = follows?.commit === commit && follows.revision === undone.number;
  return hasSameUnits || commit.startsWith(undone.origin.commit);
}
