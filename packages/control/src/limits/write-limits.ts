import { isDeepStrictEqual } from 'node:util';
import { hasProjectPrefix } from '@muster/core/confinement/ownership';
import { unitOwnedDirectories } from '@muster/core/confinement/sandbox';
import { isGeneratedBackupSecret } from '@muster/core/data/backup-secret';
import type { AccessRegistry } from '@muster/core/interfaces/access';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { ProjectLimitsWrite } from '@muster/core/interfaces/projects';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { StoredLimits } from '@muster/core/model/limits';
import { derivePreviewLimits, previewPoolOf, previewsInPool } from '@muster/core/projects/previews';
import { isRestorePending } from '@muster/core/recovery/restore';
import { ConflictError } from '@muster/core/runtime/errors';
import { shortList } from '@muster/core/text/first-few';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { LimitsRequest, LimitsWrittenBody } from '@muster/protocol/bodies';
import { shortTokenId } from '@muster/trust/tokens';
import type { WriteContext } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';
import { retryOnConflict, viewCatchUpTimeoutMs } from '../common/retry.ts';
import { assertLimitsRemovable, decideProjectLimits, assertNoOverlap } from './decide-limits.ts';
import { assertPreviewNameFree, previewRefusal } from './preview-rules.ts';
import { renderLimits } from './render-limits.ts';

/** An attempt is repeated only after another write has succeeded, so this is no busy loop. */
const maxAttempts = 20;

/** @throws {MusterError} if the limits are invalid, or claim resources that others use */
export async function setLimits(
  { units, origin, clock }: Pick<WriteContext, 'units' | 'origin' | 'clock'>,
  project: string,
  request: LimitsRequest,
): Promise<LimitsWrittenBody> {
  const written = await write(units, project, (snapshot) => {
    const { limits, warnings } = decideProjectLimits(snapshot, project, request);
    assertNoStorageKeys(snapshot, project);
    for (const preview of previewsInPool(snapshot, project)) {
      const pool = { ...limits, origin, modRevision: 0 };
      assertNoOverlap(snapshot, derivePreviewLimits(snapshot, pool, preview.project));
    }
    const stored = snapshot.limits.get(project);
    const createdAt =
      stored?.createdAt ?? leftoverTime(snapshot, project, stored?.origin.at ?? clock.now());
    return { limits: { ...limits, origin, createdAt }, warnings };
  });
  for (const preview of previewsInPool((await units.cluster()).snapshot(), project))
    if (!preview.isBeingRemoved) await storePreviewLimits(units, preview.project);
  return written;
}

/** Gives a preview the limits of its pool, unless it has them. Does nothing for other projects. */
export async function storePreviewLimits(units: UnitRegistry, project: string): Promise<void> {
  const decide = (snapshot: ClusterSnapshot): StoredLimits => {
    const limits = checkedPreviewLimits(snapshot, project);
    const refusal = previewRefusal(snapshot, limits);
    if (refusal !== null) throw new RequestError('refused', refusal);
    return limits;
  };
  const current = (await units.cluster()).snapshot();
  if (previewPoolOf(current, project) === null) return;
  if (isDeepStrictEqual(decide(current), current.limits.get(project))) return;
  await write(units, project, (snapshot) => ({ limits: decide(snapshot), warnings: [] }));
}

/** A preview without limits gets some, because it may have secrets, or data that a restore has left. */
export async function markPreviewForRemoval(units: UnitRegistry, project: string): Promise<void> {
  await write(units, project, (snapshot) => {
    const limits = snapshot.limits.get(project) ?? {
      ...checkedPreviewLimits(snapshot, project),
      ports: [],
    };
    return { limits: { ...limits, isBeingRemoved: true }, warnings: [] };
  });
}

export async function removePreviewLimits(units: UnitRegistry, project: string): Promise<void> {
  await write(units, project, ({ limits, projects }) => {
    if (!limits.get(project)?.isBeingRemoved || projects.has(project))
      throw new ConflictError(`${project} is being changed by others, try again`);
    return { limits: null, warnings: [] };
  });
}

/** @throws {MusterError} if a new preview would claim the names, ports or hosts of others */
export function checkedPreviewLimits(snapshot: ClusterSnapshot, project: string): StoredLimits {
  const pool = previewPoolOf(snapshot, project);
  if (pool === null) throw new ConflictError(`${project} is no longer a preview`);
  const limits = derivePreviewLimits(snapshot, pool, project);
  if (snapshot.limits.has(project)) return limits;
  assertPreviewNameFree(snapshot, project);
  assertNoOverlap(snapshot, limits);
  assertNoStorageKeys(snapshot, project);
  return limits;
}

function assertNoStorageKeys({ credentials }: ClusterSnapshot, project: string): void {
  for (const [name, credential] of credentials) {
    if (!hasProjectPrefix(project, name) || !isGeneratedBackupSecret(credential)) continue;
    const message = `the deployers of ${project} could read the keys of the backup storage in ${name}: first run "musterctl secret remove ${name}"`;
    throw new RequestError('refused', message);
  }
}

/** Dates limits that 0.3.0 stored without `createdAt`, before an apply can name another directory. */
export async function dateOlderLimits(units: UnitRegistry, project: string): Promise<void> {
  const { limits, restore } = (await units.cluster()).snapshot();
  const isDue = limits.has(project) && limits.get(project)?.createdAt === undefined;
  if (!isDue || isRestorePending(restore)) return;
  await write(units, project, (snapshot) => {
    const stored = snapshot.limits.get(project);
    if (stored === undefined)
      throw new ConflictError(`the limits of ${project} are gone, try again`);
    const createdAt = stored.createdAt ?? leftoverTime(snapshot, project, stored.origin.at ?? 0);
    return { limits: { ...stored, createdAt }, warnings: [] };
  });
}

/** Returns `time`, or 0 if the project has used a directory with its bare name, which is its own. */
function leftoverTime(snapshot: ClusterSnapshot, project: string, time: number): number {
  const { projectRevisions, files, pins } = snapshot;
  const named = [...(projectRevisions.get(project)?.values() ?? [])]
    .flatMap(({ units }) => [...units])
    .flatMap(([name, { hash }]) =>
      unitOwnedDirectories(name, tryParseUnitFile(files.get(hash)) ?? { options: [] }),
    );
  const left = [...pins.values()].flatMap((pin) => (pin.project === project && pin.data) || []);
  const bare = new RegExp(`^/var/\\w+/${project}(?![\\w.-])`);
  return [...named, ...left].some((path) => bare.test(path)) ? 0 : time;
}

/** Refuses if the project has deployers. One that is added concurrently cannot apply anyway. */
export async function removeLimits(
  { units, clock }: WriteContext,
  project: string,
  access: AccessRegistry | undefined,
): Promise<LimitsWrittenBody> {
  const [holders = [], tokens = []] = await Promise.all([access?.holders(), access?.tokens()]);
  const deployers = [...holders.filter(({ revoked }) => revoked === undefined), ...tokens].filter(
    (each) => each.project === project && each.expiresAt > clock.now(),
  );
  return write(units, project, (snapshot) => {
    assertLimitsRemovable(snapshot, project);
    const [first] = deployers;
    if (first === undefined) return { limits: null, warnings: [] };
    const names = new Set(deployers.flatMap(({ name }) => name ?? []));
    const verb =
      'hash' in first
        ? `token revoke ${shortTokenId(first.hash)}`
        : `certificate revoke ${first.name}`;
    const message = `project ${project} has deployers or tokens for them (${shortList([...names])}): revoke each, as with "musterctl ${verb}"`;
    throw new RequestError('in-use', message);
  });
}

/** The transaction fails if an apply of the project, other limits or a claim of hosts come first. */
async function write(
  units: UnitRegistry,
  project: string,
  decide: (
    snapshot: ClusterSnapshot,
  ) => Pick<ProjectLimitsWrite, 'limits'> & { warnings: string[] },
): Promise<LimitsWrittenBody> {
  const view = await units.cluster();
  // No single key shows the last submit or a removal, so only a full refresh is sure to see them.
  await view.refresh(viewCatchUpTimeoutMs);
  const body = await retryOnConflict(async () => {
    const lastClaim = await units.lastClaim();
    const changed = await units.projects.modRevision(project);
    const snapshot = await view.atLeast(Math.max(1, changed), viewCatchUpTimeoutMs);
    const { limits, warnings } = decide(snapshot);
    const expect = {
      lastClaim,
      limits: snapshot.limits.get(project)?.modRevision ?? 0,
      project: snapshot.projects.get(project)?.modRevision ?? 0,
    };
    const revision = await units.projects.writeLimits({ project, limits, expect });
    if (revision === null) return null;
    const after = await view.atLeast(revision, viewCatchUpTimeoutMs);
    return { revision, limits: limits && renderLimits(after, limits), warnings };
  }, maxAttempts);
  if (body !== null) return body;
  throw new ConflictError(`project ${project} is being changed by others, try again`);
}
