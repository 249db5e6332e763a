import { manualPage } from '@muster/core/runtime/manual';
import type { CommandContext } from '@muster/cli-base/connection/context';

/**
 * Says what the selected cluster lacks for a new application.
 * @param packages - the Debian packages that the application needs
 */
export async function setupNotes(
  { connect }: CommandContext,
  packages: readonly string[],
): Promise<string[]> {
  const cluster = await readCluster(connect).catch(() => null);
  const missing = packages.filter((name) => !cluster?.packages.includes(name));
  const install = missing.length === 0 ? '' : ` --install ${missing.join(',')}`;
  const command = `musterctl setup HOST...${install}`;
  // `new` also works before there is a cluster, and without a connection.
  if (cluster === null) return [`If the cluster is not set up for it yet: ${command}`];
  return [
    ...(missing.length === 0 ? [] : [`Unless the machines have these packages: ${command}`]),
    ...(cluster.hasProxy
      ? []
      : [`The cluster has no proxy yet: see ${manualPage('docs/guides/https.md')}`]),
  ];
}

async function readCluster(connect: CommandContext['connect']) {
  const client = connect({ isBrief: true });
  const [{ policy }, { proxyUnit }] = await Promise.all([client.cluster(), client.routes()]);
  return { packages: policy.packages ?? [], hasProxy: proxyUnit !== null };
}
