import type { ApiClient } from '@muster/client/client';
import { atomicUndoRefusal, reversedChanges } from '@muster/core/projects/atomic-undo';
import type { AtomicRevision } from '@muster/core/projects/atomic-undo';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import { shortNameList } from '@muster/cli-base/output/fold-names';
import type { PlanWithLocations } from './located-plan.ts';

interface AtomicApply {
  readonly client: ApiClient;
  readonly project: string;
  readonly request: Pick<ProjectApplyRequest, 'units'>;
  readonly plan: Pick<PlanWithLocations, 'changes'>;
}

function revisionOf({ request: { units = [] } }: AtomicApply): AtomicRevision {
  const files = new Map(units.map(({ name, file }) => [name, file]));
  return { fileOf: (name) => files.get(name), listNames: shortNameList };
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

/** Returns the units that the apply has created, and that the undo to `restores` has left. */
export async function unitsLeftByUndo(apply: AtomicApply, restores: number): Promise<string[]> {
  const added = apply.plan.changes.filter(({ action }) => action === 'create');
  const created = new Set(added.map(({ unit }) => unit));
  if (created.size === 0) return [];
  const { changes } = await apply.client.planProject(apply.project, { undo: restores });
  const left = changes.filter(({ unit, action }) => action === 'leave' && created.has(unit));
  return left.map(({ unit }) => unit);
}
