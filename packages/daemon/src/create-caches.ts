import { statfs } from 'node:fs/promises';
import type { Digest } from '@muster/core/model/bundle';
import { reserveOfDisk } from '@muster/core/options/capacity';
import { projectQuotaUsage, withUsageOfPool } from '@muster/control/limits/quota';
import { MachineCaches } from '@muster/provision/caches/machine-caches';
import type { PreviewRoom } from '@muster/provision/caches/machine-caches';
import { assignedBundles, installedBundles } from '@muster/provision/files/bundles-in-use';
import { listStoredBundles } from '@muster/provision/files/store-files';
import { defaultUnitDirectory } from '@muster/systemd/files/locations';
import type { Podman } from '@muster/systemd/podman/podman';
import { openAssignmentFile } from './create-offline-start.ts';
import type { DaemonContext } from './daemon-context.ts';

export function createCaches(context: DaemonContext, podman: Podman): MachineCaches {
  const { config, running, registry, clock, log } = context;
  const cache = config.agent.manager === 'system' ? '/var/cache' : null;
  return new MachineCaches({
    roots: { cache, state: config.state },
    diskOf: async (path) => {
      const { blocks, bavail, bsize } = await statfs(path);
      return { bytes: blocks * bsize, freeBytes: bavail * bsize };
    },
    reserveBytes: (bytes) => reserveOfDisk(running.machine.capacity, bytes),
    projectExists: (project) => registry.units.projects.exists(project),
    previewRooms: (projects) => readPreviewRooms(context, projects),
    removeImages: (which) => removeImages(context, podman, which),
    clock,
    log: log.child({ component: 'caches' }),
  });
}

async function readPreviewRooms({ registry }: DaemonContext, projects: readonly string[]) {
  const limits = await registry.units.projects.limits();
  const rooms = new Map<string, PreviewRoom>();
  for (const project of projects) {
    const { pool, diskBytes } = limits.get(project) ?? {};
    if (pool === undefined || diskBytes === undefined) continue;
    const snapshot = (await registry.units.cluster()).snapshot();
    const used = withUsageOfPool(snapshot, { project, pool }, projectQuotaUsage(snapshot, project));
    rooms.set(project, { pool, bytes: diskBytes - used.diskBytes });
  }
  return rooms;
}

/** An image that was loaded from a bundle is loaded again if a unit returns to that bundle. */
async function removeImages(context: DaemonContext, podman: Podman, which: 'expired' | 'unused') {
  const { config, registry, env } = context;
  const isKept = async (digest: Digest): Promise<boolean> =>
    [
      ...(await assignedBundles(registry.agent, openAssignmentFile(context))),
      ...(await installedBundles(defaultUnitDirectory(config.agent.manager, env))),
      ...(which === 'expired' ? await listStoredBundles(config.state) : []),
    ].includes(digest);
  await podman.removeLoadedImages(isKept);
  if (which === 'unused') await podman.pulled?.removeUnusedNow();
}
