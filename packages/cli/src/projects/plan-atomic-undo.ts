import type { ApiClient } from '@muster/client';
import { templateOf, unitFactsOf } from '@muster/core';
import type { ProjectApplyRequest, ProjectPlanBody, RolloutBody } from '@muster/protocol';
import { CommandFailedError } from '../args/errors.ts';
import { shortNameList } from '../output/fold-names.ts';
import type { PlanWithLocations } from './located-plan.ts';

/** The `apply --atomic` whose rollout is stuck. */
interface StuckApply {
  readonly programName: string;
  readonly client: ApiClient;
  readonly request: Pick<ProjectApplyRequest, 'units'>;
  readonly plan: Pick<PlanWithLocations, 'changes'>;
}

/**
 * Plans the undo of a stuck revision. It prunes only if that destroys nothing but units that this
 * apply has created.
 * @throws {CommandFailedError} if there is nothing to return to, or that could harm a unit's data
 */
export async function planAtomicUndo(
  apply: StuckApply,
  { project, number, completed }: RolloutBody,
): Promise<{ request: ProjectApplyRequest; plan: ProjectPlanBody }> {
  const { client, programName } = apply;
  if (completed.length === 0)
    throw new CommandFailedError('there is no completed revision. Correct it, and apply again');
  const created = new Set(
    apply.plan.changes.filter(({ action }) => action === 'create').map(({ unit }) => unit),
  );
  const plain = { undo: 0, base: number };
  const pruning = { ...plain, prune: true, most: created.size };
  const pruned = await client.planProject(project, pruning);
  const mayPrune = pruned.changes.every(
    ({ action, unit }) =>
      action !== 'destroy' || (created.has(unit) && !forbidsRollback(apply, unit)),
  );
  const plan = mayPrune ? pruned : await client.planProject(project, plain);
  const downgraded = plan.changes
    .filter(({ options }) => options.some(({ needsRestart }) => needsRestart))
    .map(({ unit }) => unit)
    .filter((unit) => forbidsRollback(apply, unit));
  if (downgraded.length === 0) return { request: mayPrune ? pruning : plain, plan };
  throw new CommandFailedError(
    `Rollback= does not allow downgrading ${shortNameList(downgraded)}. Correct the revision, or: ${programName} rollout undo ${project}`,
  );
}

/** Whether the applied file has `Rollback=no`, or keeps data that it may have converted. */
function forbidsRollback({ request: { units = [] } }: StuckApply, unit: string): boolean {
  const fileOf = (name: string | null) => units.find((each) => each.name === name)?.file;
  const facts = unitFactsOf(unit, fileOf(unit) ?? fileOf(templateOf(unit)));
  const { goesBack, refusesRollback = false } = facts.requirements.replacement;
  return refusesRollback || (goesBack === 'never' && !facts.isOneshot);
}
