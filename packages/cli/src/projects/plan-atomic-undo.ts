import type { ApiClient } from '@muster/client';
import { templateOf, unitFactsOf } from '@muster/core';
import type { UnitFacts } from '@muster/core';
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

interface AtomicUndo {
  readonly request: ProjectApplyRequest;
  readonly plan: ProjectPlanBody;
  /** The units that the apply has created, and that the undo does not destroy. */
  readonly remaining: readonly string[];
}

/** Whether a stuck rollout has a unit that failed or cannot run. Otherwise it only waits. */
export function hasFailedUnit({ stuckAt, units }: RolloutBody): boolean {
  const { state, failure } = units.find(({ unit }) => unit === stuckAt?.unit) ?? {};
  return state === 'failed' || state === 'blocked' || failure !== undefined;
}

/**
 * Plans the undo of a stuck revision. It prunes only if that destroys nothing but units that this
 * apply has created.
 * @throws {CommandFailedError} if there is nothing to return to, or that could harm data
 */
export async function planAtomicUndo(
  apply: StuckApply,
  { project, number, completed }: RolloutBody,
): Promise<AtomicUndo> {
  const { client, programName } = apply;
  if (completed.length === 0)
    throw new CommandFailedError('there is no completed revision. Correct it, and apply again');
  const created = new Set(
    apply.plan.changes.filter(({ action }) => action === 'create').map(({ unit }) => unit),
  );
  const plain = { undo: 0, base: number };
  const pruning = { ...plain, prune: true, most: created.size };
  const pruned = await client.planProject(project, pruning);
  const dropped = pruned.changes
    .filter(({ action }) => action === 'destroy')
    .map(({ unit }) => unit);
  const mayPrune = dropped.every((unit) => created.has(unit) && !forbidsRollback(apply, unit));
  const plan = mayPrune ? pruned : await client.planProject(project, plain);
  const refuse = (why: string): never => {
    throw new CommandFailedError(
      `${why}. Correct the revision, or: ${programName} rollout undo ${project}`,
    );
  };
  const restarted = plan.changes.filter(({ options }) => options.some((each) => each.needsRestart));
  const unknown = restarted
    .filter(({ unit, action }) => action !== 'create' && appliedFactsOf(apply, unit) === null)
    .map(({ unit }) => unit);
  if (unknown.length > 0)
    refuse(`it would downgrade ${shortNameList(unknown)}, which this apply did not include`);
  const downgraded = restarted
    .map(({ unit }) => unit)
    .filter((unit) => forbidsRollback(apply, unit));
  if (downgraded.length > 0)
    refuse(`Rollback= does not allow downgrading ${shortNameList(downgraded)}`);
  const jobs = restarted
    .filter(({ unit, to }) => to === 'launched' && appliedFactsOf(apply, unit)?.isOneshot === true)
    .map(({ unit }) => unit);
  if (jobs.length > 0) refuse(`it would run the old version of ${shortNameList(jobs)} again`);
  if (mayPrune) return { request: pruning, plan, remaining: [] };
  return { request: plain, plan, remaining: dropped.filter((unit) => created.has(unit)) };
}

/** Returns the facts of the file that this apply has for a unit. Null if it has none. */
function appliedFactsOf({ request: { units = [] } }: StuckApply, unit: string): UnitFacts | null {
  const fileOf = (name: string | null) => units.find((each) => each.name === name)?.file;
  const file = fileOf(unit) ?? fileOf(templateOf(unit));
  return file === undefined ? null : unitFactsOf(unit, file);
}

/** Whether the applied file has `Rollback=no`, or keeps data that it may have converted. */
function forbidsRollback(apply: StuckApply, unit: string): boolean {
  const facts = appliedFactsOf(apply, unit);
  if (facts === null) return false;
  const { goesBack, refusesRollback = false } = facts.requirements.replacement;
  return refusesRollback || (goesBack === 'never' && !facts.isOneshot);
}
