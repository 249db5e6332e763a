import type { ClusterSnapshot, UnitRegistry } from '@muster/core';
import { hasProjectPrefix } from '@muster/core/confinement';
import type { CredentialWrittenBody } from '@muster/protocol/schemas/discovery-schemas';
import { projectOwnsUnitName } from '../access/deployer-rights.ts';
import type { WriteBudget } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import { viewCatchUpMs } from '../http/retry.ts';
import { unitsByCredential } from './credential-uses.ts';
import { setCredential } from './write-credential.ts';
import type { SetCredentialRequest } from './write-credential.ts';

const maxCredentials = 32;

/**
 * Like `setCredential`, with a deployer's limit on the number. etcd cannot compare a count, so a
 * new credential is removed again if concurrent requests have exceeded it. A crash may leave it.
 */
export async function setCredentialAsDeployer(
  registry: UnitRegistry,
  project: string,
  write: SetCredentialRequest,
  budget?: WriteBudget,
): Promise<CredentialWrittenBody> {
  const { name } = write;
  const view = await registry.cluster();
  const before = view.snapshot();
  assertCredentialUsedOnlyByProject(before, project, name);
  if (!before.credentials.has(name) && isFull(before, project, name)) throw tooMany(project);
  const written = await setCredential(registry, write, budget);
  if (written.result !== 'created') return written;
  if (!isFull(await view.atLeast(written.revision, viewCatchUpMs), project, name)) return written;
  // Retry the removal, because another request may have changed the credential by now.
  for (
    let left = await registry.credentials.record(name);
    left !== null;
    left = await registry.credentials.record(name)
  ) {
    if ((await registry.credentials.remove(name, left.modRevision)) !== null) break;
  }
  throw tooMany(project);
}

/**
 * Refuses if a unit outside the project names the credential. Through `EnvironmentFile=`, the
 * deployer's value could run code with that unit's rights.
 */
export function assertCredentialUsedOnlyByProject(
  snapshot: ClusterSnapshot,
  project: string,
  name: string,
): void {
  const users = [...(unitsByCredential(snapshot).get(name) ?? [])];
  const other = users.find((unit) => !projectOwnsUnitName(snapshot, project, unit));
  if (other === undefined) return;
  const message = `${other} names ${name} and is not in project ${project}, so this needs an admin`;
  throw new HttpError(403, 'forbidden', message);
}

function isFull({ credentials }: ClusterSnapshot, project: string, wanted: string): boolean {
  const others = [...credentials.keys()].filter(
    (name) => name !== wanted && hasProjectPrefix(project, name),
  );
  return others.length >= maxCredentials;
}

function tooMany(project: string): HttpError {
  const message = `project ${project} can have ${maxCredentials} credentials: remove one, or put several values into one`;
  return new HttpError(409, 'conflict', message);
}
