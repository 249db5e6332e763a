import { nullOnErrorCode } from '@muster/client';
import { CommandFailedError } from '../args/errors.ts';
import type { Terminal } from '../output/terminal.ts';
import type { Environment } from './environment.ts';

interface ClusterLists {
  limits(): Promise<{ readonly limits: readonly { readonly project: string }[] }>;
  credentials(): Promise<{ readonly credentials: readonly { readonly name: string }[] }>;
}

/**
 * Checks that an environment has the protections that production has outside of its files.
 * @throws {CommandFailedError} if production has limits and the environment has none
 */
export async function checkEnvironmentInCluster(
  client: ClusterLists,
  terminal: Terminal,
  { name, prefix, production: { project, hosts } }: Environment,
): Promise<void> {
  const { limits = [] } = (await client.limits().catch(nullOnErrorCode('older-version'))) ?? {};
  const hasLimits = (each: string | null): boolean => limits.some((row) => row.project === each);
  if (hasLimits(project) && !hasLimits(prefix + project)) {
    throw new CommandFailedError(
      `${project} has limits, and without them ${prefix}${project} would run outside of the sandbox: first run "musterctl limits set ${prefix}${project}"`,
    );
  }
  if (hosts.size === 0) return;
  const stored = new Set((await client.credentials()).credentials.map((each) => each.name));
  for (const host of hosts) {
    if (!stored.has(`route-haproxy.${host}`) || stored.has(`route-haproxy.${name}.${host}`))
      continue;
    terminal.printError(
      `warning: the directives in route-haproxy.${host}, such as a password, do not apply to the hosts of ${name}`,
    );
  }
}
