import { hash } from 'node:crypto';
import type { ApiClient } from '@muster/client/client';
import { readBuildVariables } from '@muster/builds/build-variables';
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
