import type { ApiClient } from '@muster/client/client';
import {
  atomicUndoRefusal,
  planAtomicUndo,
  reversedChanges,
} from '@muster/core/projects/atomic-undo';
import type { AtomicRevision } from '@muster/core/projects/atomic-undo';
import type { ProjectApplyRequest, RolloutBody } from '@muster/protocol/bodies';
import { shortNameList } from '@muster/cli-base/output/fold-names';
import type { PlanWithLocations } from './located-plan.ts';

interface AtomicApply {
  readonly client: ApiClient;
  readonly project: string;
  readonly request: Pick<ProjectApplyRequest, 'units'>;
  readonly plan: Pick<PlanWithLocations, 'changes'>;
}

function revisionOf({ request: { units = [] }, plan: { changes } }: AtomicApply): AtomicRevision {
  const files = new Map(units.map(({ name, file }) => [name, file]));
  return {
    fileOf: (name) => files.get(name),
    created: new Set(changes.filter(({ action }) => action === 'create').map(({ unit }) => unit)),
    listNames: shortNameList,
  };
}

/** Says why the undo would be refused once the whole plan is carried out, or returns null. */
export async function foreseeUndoRefusal(
  apply: AtomicApply & { readonly plan: PlanWithLocations },
): Promise<string | null> {
  const { client, project, plan } = apply;
  const completed = plan.base === 0 ? [] : (await client.rollout(project, plan.revision)).completed;
  if (completed.length === 0) return 'there is no completed revision';
  // The undo would also take back the unfinished revisions before this one.
  const earlier = completed.includes(plan.base)
    ? null
    : await client.planProject(project, { undo: 0 }).catch(() => null);
  const revision = revisionOf(apply);
  const changes = [...reversedChanges(revision, plan.changes), ...(earlier?.changes ?? [])];
  return atomicUndoRefusal(revision, changes);
}

/** Returns the request with which the leader would undo the apply, or null if it would refuse. */
export async function undoRequestOf(apply: AtomicApply, rollout: RolloutBody) {
  const { client, project } = apply;
  const planned = await planAtomicUndo(revisionOf(apply), rollout, (request) =>
    client.planProject(project, request),
  );
  return 'refusal' in planned ? null : planned.request;
}

/** Returns the units that the apply has created, and that the undo to `restores` has left. */
export async function unitsLeftByUndo(apply: AtomicApply, restores: number): Promise<string[]> {
  const { created } = revisionOf(apply);
  if (created.size === 0) return [];
  const { changes } = await apply.client.planProject(apply.project, { undo: restores });
  const left = changes.filter(({ unit, action }) => action === 'leave' && created.has(unit));
  return left.map(({ unit }) => unit);
}
