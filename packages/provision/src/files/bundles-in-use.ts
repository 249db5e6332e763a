import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { bundlesNamedIn } from '@muster/core/files/bundle-lines';
import { bundleImageRepository } from '@muster/core/files/bundle-mounts';
import type { AgentRegistry } from '@muster/core/interfaces/agent-registry';
import type { AssignmentDiskStore } from '@muster/core/interfaces/local-state';
import type { Digest } from '@muster/core/model/bundle';
import { fallbackOnErrorCodes } from '@muster/core/runtime/errors';

/** Returns the bundles that the assignments in etcd or in the disk cache name. Throws if unsure. */
export async function assignedBundles(
  registry: Pick<AgentRegistry, 'snapshot' | 'unitFiles'>,
  onDisk: Pick<AssignmentDiskStore, 'load'>,
): Promise<Digest[]> {
  const { assignments, unreadable } = registry.snapshot();
  if (unreadable.length > 0) throw new Error(`the assignment of ${unreadable[0]} does not parse`);
  const texts = await registry.unitFiles(assignments.map(({ hash }) => hash));
  const lost = assignments.find(({ hash }) => !texts.has(hash));
  if (lost !== undefined) throw new Error(`etcd does not have the file of ${lost.unit}`);
  const cached = (await onDisk.load())?.files.values() ?? [];
  return [...texts.values(), ...cached].flatMap(bundlesNamedIn);
}

const bundleInUse = new RegExp(
  `(?<=/)[0-9a-f]{64}(?=/tree)|(?<=${bundleImageRepository}:)[0-9a-f]{64}`,
  'g',
);

/** Returns the digests of the bundles whose store path or container image appears in a text. */
export function bundleDigestsInText(text: string): Digest[] {
  return [...new Set(text.match(bundleInUse))];
}

/** Returns the bundles that the unit files in `directory` refer to. */
export async function installedBundles(directory: string): Promise<Digest[]> {
  const noneIfMissing = fallbackOnErrorCodes(['ENOENT'], []);
  const entries = await readdir(directory, { withFileTypes: true }).catch(noneIfMissing);
  const paths = entries.filter((entry) => entry.isFile()).map(({ name }) => join(directory, name));
  return findIn(paths, ['ENOENT']);
}

/**
 * Returns the bundles that any process has mounted. The root of a mount is relative to its file
 * system, so only the end of the path is compared. A process may have ended (ENOENT, ESRCH), be a
 * zombie (EINVAL), or belong to another user, who cannot enter this musterd's store (EACCES,
 * EPERM).
 */
export async function mountedBundles(proc = '/proc'): Promise<Digest[]> {
  const found = new Set<Digest>();
  const seen = new Set<string>();
  // List the processes twice, because one may pass its mounts to a child and exit in between.
  for (let round = 0; round < 2; round += 1) {
    const pids = (await readdir(proc)).filter((name) => /^\d+$/.test(name) && !seen.has(name));
    for (const pid of pids) seen.add(pid);
    const paths = pids.map((pid) => join(proc, pid, 'mountinfo'));
    const expected = ['ENOENT', 'ESRCH', 'EINVAL', 'EACCES', 'EPERM'];
    for (const digest of await findIn(paths, expected)) found.add(digest);
  }
  if (seen.size === 0) throw new Error(`${proc} shows no processes`);
  return [...found];
}

async function findIn(paths: readonly string[], expected: readonly string[]): Promise<Digest[]> {
  const found = new Set<Digest>();
  for (const path of paths) {
    const text = await readFile(path, 'latin1').catch(fallbackOnErrorCodes(expected, ''));
    for (const digest of bundleDigestsInText(text)) found.add(digest);
  }
  return [...found];
}
