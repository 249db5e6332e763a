import type { ApiClient } from '@muster/client';
import { escapeControls, messageOf } from '@muster/core';
import { withHostNames } from '@muster/cli-base/output/machine-label';
import type { Terminal } from '@muster/cli-base/output/terminal';

/**
 * Cancels the builds of a destroyed project, whose caches each machine then removes by itself. The
 * project is gone by now, so a failure is only a warning.
 * @returns the number of builds
 */
export async function cancelBuilds(
  client: ApiClient,
  terminal: Terminal,
  project: string,
): Promise<number> {
  const warn = (why: string): void =>
    terminal.printError(escapeControls(`warning: a build of ${project} may go on: ${why}`));
  const answer = await client.cancelBuilds(project).catch((error) => warn(messageOf(error)));
  const [silent] = answer?.unreachable ?? [];
  if (silent !== undefined) warn(withHostNames(`machine ${silent} does not answer`));
  return answer?.canceled ?? 0;
}
