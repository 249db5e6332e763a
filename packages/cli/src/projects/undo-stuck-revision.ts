import type { ApiClient } from '@muster/client';
import { messageOf, templateOf, unitFactsOf } from '@muster/core';
import type { ProjectApplyRequest, ProjectPlanBody, RolloutBody } from '@muster/protocol';
import { shortNameList } from '../output/fold-names.ts';
import { escapeControls } from '../output/plain-text.ts';
import type { Terminal } from '../output/terminal.ts';
import { FailureLogCache } from './failure-logs.ts';
import { addFileLocations, nullLineMapper } from './located-plan.ts';
import type { PlanWithLocations } from './located-plan.ts';
import type { ApplyOptions } from './project-options.ts';
import { RolloutProgressPrinter } from './rollout-progress.ts';
import { waitForRollout } from './wait-for-rollout.ts';

/** The `apply --atomic` whose rollout is stuck. */
interface StuckApply {
  readonly terminal: Terminal;
  readonly programName: string;
  readonly client: ApiClient;
  readonly project: string;
  readonly machineOf: (id: string) => string;
  readonly request: Pick<ProjectApplyRequest, 'units'>;
  readonly plan: Pick<PlanWithLocations, 'changes'>;
  readonly options: Pick<ApplyOptions, 'output' | 'timeout'>;
}

interface UndoOutcome {
  readonly isUndone: boolean;
  /** Says why the revision has failed, and what became of it. */
  readonly message: string;
}

/** Returns a project to its last completed revision, unless that could harm a unit's data. */
export async function undoStuckRevision(
  apply: StuckApply,
  { project, number, why, completed }: RolloutBody,
): Promise<UndoOutcome> {
  const failure = `revision ${number} of ${project} has failed${why === null ? '' : `: ${why}`}`;
  const { isUndone, message } =
    completed.length === 0
      ? notUndone('there is no completed revision to return to. Correct it, and apply again')
      : await undo(apply, number).catch((error: unknown) => ({
          isUndone: false,
          message: `The undo has failed too: ${messageOf(error)}`,
        }));
  return { isUndone, message: `${failure}. ${message}` };
}

function notUndone(reason: string): UndoOutcome {
  return { isUndone: false, message: `It is not undone, because ${reason}` };
}

async function undo(apply: StuckApply, failed: number): Promise<UndoOutcome> {
  const { client, terminal, project, programName, machineOf, options } = apply;
  const { request, plan } = await planUndo(apply, failed);
  const downgraded = plan.changes
    .filter((change) => change.options.some(({ needsRestart }) => needsRestart))
    .map(({ unit }) => unit)
    .filter((unit) => forbidsRollback(apply, unit));
  if (downgraded.length > 0) {
    return notUndone(
      `that would downgrade ${shortNameList(downgraded)}, which Rollback= does not allow. Correct it, or: ${programName} rollout undo ${project}`,
    );
  }
  if (plan.refusals.length > 0) return notUndone(plan.refusals.join('; '));
  terminal.printError(`Revision ${failed} has failed. Returning to revision ${plan.restores}.`);
  const applied = await client.applyProject(project, { ...request, plan: plan.id });
  for (const warning of applied.warnings ?? [])
    terminal.printError(escapeControls(`warning: ${warning}`));
  const located = addFileLocations(plan, nullLineMapper);
  const progress =
    options.output === 'text'
      ? new RolloutProgressPrinter(terminal, located, machineOf, new FailureLogCache(client))
      : null;
  const wait = { ...applied, isDestroying: false, timeout: options.timeout, progress };
  const { result, rollout } = await waitForRollout(client, wait).finally(() => progress?.close());
  if (result !== 'done') {
    const why = rollout?.why == null ? '' : ` (${rollout.why})`;
    const message = `Its undo is stored, but not done${why}: see \`${programName} rollout ${project}\``;
    return { isUndone: false, message };
  }
  progress?.showDestroyed();
  const left = plan.changes.filter(({ action }) => action === 'leave').map(({ unit }) => unit);
  const note = left.length === 0 ? '' : `, and these units are left over: ${shortNameList(left)}`;
  return { isUndone: true, message: `The units of revision ${plan.restores} are back${note}` };
}

/** Plans the undo. It prunes only if that destroys nothing but units that this apply has created. */
async function planUndo(
  apply: StuckApply,
  base: number,
): Promise<{ request: ProjectApplyRequest; plan: ProjectPlanBody }> {
  const { client, project } = apply;
  const created = new Set(
    apply.plan.changes.filter(({ action }) => action === 'create').map(({ unit }) => unit),
  );
  const request = { undo: 0, base };
  const pruning = { ...request, prune: true, most: created.size };
  const plan = await client.planProject(project, pruning);
  const isHarmless = plan.changes.every(
    ({ action, unit }) =>
      action !== 'destroy' || (created.has(unit) && !forbidsRollback(apply, unit)),
  );
  if (isHarmless) return { request: pruning, plan };
  return { request, plan: await client.planProject(project, request) };
}

/** Whether the applied file has `Rollback=no`, or keeps data that it may have converted. */
function forbidsRollback({ request: { units = [] } }: StuckApply, unit: string): boolean {
  const fileOf = (name: string | null) => units.find((each) => each.name === name)?.file;
  const facts = unitFactsOf(unit, fileOf(unit) ?? fileOf(templateOf(unit)));
  const { goesBack, refusesRollback = false } = facts.requirements.replacement;
  return refusesRollback || (goesBack === 'never' && !facts.isOneshot);
}
