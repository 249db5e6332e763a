import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Digest } from '@muster/core/model/bundle';
import { manualPage } from '@muster/core/runtime/manual';
import { shortList } from '@muster/core/text/first-few';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { machinesOfGroup } from '@muster/core/updates/package-rollout';
import type { ControlContext } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';
import { tryMachinesInOrder } from '../files/ask-machines.ts';
import { machinesWithBundle } from '../files/holders.ts';

type Context = ControlContext & { readonly signal: AbortSignal };

/**
 * Refuses the upgrade of a group to the next release if that would break what its machines run.
 * @throws {RequestError}
 */
export async function assertProjectsSurviveUpgrade(
  context: Context,
  group: string,
  release: string,
): Promise<void> {
  const snapshot = (await context.units.cluster()).snapshot();
  const stored = snapshot.packageUpdates.get(group);
  // A repeated command begins nothing, and the machines may have this release by now.
  if (stored?.upgrade !== undefined && stored.release === release) return;
  const all = machinesOfGroup(snapshot, group);
  // An earlier attempt may have upgraded some machines already.
  const machines = all.filter(
    ({ system }) => !all.some((other) => Number(other.system?.version) < Number(system?.version)),
  );
  const databases = machines
    .flatMap(({ system }) => system?.oldDatabases ?? [])
    .flatMap(({ unit }) => (snapshot.units.has(unit) ? unit : []));
  if (databases.length > 0) {
    const message = `the next release may remove the old PostgreSQL of ${shortList(databases)}: upgrade that first, as \`musterctl status\` shows, or add --force`;
    throw new RequestError('refused', message);
  }

  const ids = machines.map(({ id }) => id);
  const broken = new Set<string>();
  for (const [digest, users] of usersByBundle(snapshot, ids)) {
    if (await hasPythonEnvironment(context, snapshot, digest))
      for (const user of users) broken.add(user);
  }
  if (broken.size === 0) return;
  const message = `the next release has another Python, which would break the virtual environment of ${shortList([...broken].sort())}. Ship Python with it first, or add --force. See "A new release of the system" in ${manualPage('docs/reference/builds.md', { withPath: true })}`;
  throw new RequestError('refused', message);
}

/** Returns the projects on these machines, and the units that have none, by their bundles. */
function usersByBundle(snapshot: ClusterSnapshot, machines: readonly string[]) {
  const found = new Map<Digest, Set<string>>();
  for (const copies of snapshot.assignments.values()) {
    for (const { unit, machine, hash } of copies.values()) {
      if (!machines.includes(machine)) continue;
      const user = snapshot.units.get(unit)?.project?.name ?? templateOrName(unit);
      for (const { digest } of unitFactsIn(snapshot, unit, hash).bundles)
        found.getOrInsertComputed(digest, () => new Set()).add(user);
    }
  }
  return found;
}

async function hasPythonEnvironment(
  context: Context,
  snapshot: ClusterSnapshot,
  digest: Digest,
): Promise<boolean> {
  const message = `cannot tell whether the files ${digest.slice(0, 12)} depend on the release, because they cannot be read: try again, or add --force`;
  const missing = new RequestError('not-now', message);
  const { entries } = await tryMachinesInOrder(
    context,
    machinesWithBundle(snapshot, digest),
    {
      here: async (store) => (await store.manifest(digest)) ?? Promise.reject(missing),
      there: (client) => client.bundleManifest(digest, context.signal),
    },
    missing,
  );
  return entries.some(({ path }) => /(?:^|\/)pyvenv\.cfg$/.test(path));
}
