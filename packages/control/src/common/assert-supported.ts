import { featuresOfUnitFile, machinesTooOldFor, unitFactsOf } from '@muster/core';
import type { ClusterSnapshot, VersionedFeature, UnitRegistry, UnitWrite } from '@muster/core';
import { routeHostRefs } from '@muster/core/routes';
import { RequestError } from './errors.ts';

/** @throws {RequestError} when a musterd that may become the leader would ignore the request */
export function assertFeatureSupported(
  snapshot: ClusterSnapshot,
  feature: VersionedFeature = 'moves',
): void {
  const problem = olderVersionProblem(snapshot, feature);
  if (problem !== null) throw new RequestError('older-version', problem);
}

type NewFile = readonly [unit: string, text: string | undefined];

/** Returns one option for each feature that the files need. */
function newerOptions(files: readonly NewFile[]): ReadonlyMap<VersionedFeature, string> {
  const phrases = new Map<VersionedFeature, string>();
  for (const [name, text] of files) {
    for (const { feature, phrase } of featuresOfUnitFile(unitFactsOf(name, text), text ?? ''))
      if (!phrases.has(feature)) phrases.set(feature, `${name} ${phrase}`);
  }
  return phrases;
}

/** Returns a message if a musterd is too old for an option of these files, and otherwise null. */
export function unsupportedOptionProblem(
  snapshot: ClusterSnapshot,
  files: readonly NewFile[],
): string | null {
  for (const [feature, phrase] of newerOptions(files)) {
    const problem = olderVersionProblem(snapshot, feature);
    if (problem !== null) return `${phrase}, but ${problem}`;
  }
  return null;
}

/**
 * Throws `older-version` if a musterd is too old for an option. Reads the cluster only if a file has one.
 * @param writes - only those with a new file, because stopping a unit must work in any cluster
 */
export async function assertOptionsSupported(
  registry: UnitRegistry,
  writes: readonly UnitWrite[],
): Promise<void> {
  const files = writes.map(({ name, set }): NewFile => [name, set?.file]);
  if (newerOptions(files).size === 0) return;
  const problem = unsupportedOptionProblem((await registry.cluster()).snapshot(), files);
  if (problem !== null) throw new RequestError('older-version', problem);
}

/** Returns a message that names a musterd too old for the feature, or null if there is none. */
export function olderVersionProblem(
  snapshot: ClusterSnapshot,
  feature: VersionedFeature,
): string | null {
  const [id] = machinesTooOldFor(snapshot, feature);
  if (id === undefined) return null;
  const machine = snapshot.machines.get(id);
  const name = machine === undefined ? id : `${id} (${machine.hostname})`;
  return `the musterd of machine ${name} is too old and would ignore this: upgrade it first`;
}

/** Whether a file of a unit or of a wanted revision has `RouteAuth=` or `RouteAllow=`. */
export function hasAccessRules(snapshot: ClusterSnapshot): boolean {
  const routes = [...routeHostRefs(snapshot).values()].flat();
  return routes.some(({ auth, allow }) => auth !== undefined || allow !== undefined);
}

export function hasIsolatedProject({ limits }: ClusterSnapshot): boolean {
  return [...limits.values()].some(({ connect }) => connect !== undefined);
}
