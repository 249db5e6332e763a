import { nullOnErrorCode } from '@muster/client';
import type { ApiClient } from '@muster/client';
import { selectVariables } from '@muster/core';
import { CommandFailedError } from '@muster/cli-base/args/errors';

/** The variables of `musterctl env` as they concern a build. musterctl never sees their values. */
export interface BuildVariables {
  readonly passed: readonly string[];
  readonly hidden: readonly string[];
  /** Changes with the values of the passed ones. Null if there are none. */
  readonly fingerprint: string | null;
}

export const noVariables: BuildVariables = { passed: [], hidden: [], fingerprint: null };

/** @param patterns - the `variables:` of muster.yaml */
export async function readBuildVariables(
  client: ApiClient,
  project: string,
  patterns: readonly string[],
): Promise<BuildVariables> {
  if (patterns.length === 0) return noVariables;
  const answer = await client
    .variables(project, { fingerprint: patterns.join(',') })
    .catch(nullOnErrorCode('not-found'));

  const names = answer?.variables.map(({ name }) => name) ?? [];
  const passed = selectVariables(names, patterns);
  if (passed.length === 0) return noVariables;
  if (answer?.fingerprint === undefined) {
    throw new CommandFailedError(
      `musterd is too old to pass ${passed.join(', ')} to a build: upgrade the servers first`,
    );
  }

  const hidden = names.filter((name) => !passed.includes(name));
  return { passed, hidden, fingerprint: answer.fingerprint };
}
