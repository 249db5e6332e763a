import { escapeControls } from '@muster/core/text/printable';
import type { ProjectPlanBody, PlannedUnitChangeBody } from '@muster/protocol/bodies';
import { groupInOrder, shortNameList } from '@muster/cli-base/output/fold-names';

/** How the cluster differs from a commit that an earlier sync has applied. */
export interface Drift {
  /**
   * Why the cluster differs:
   * - `undo`: a revision was undone. Syncs respect that, or they would reapply a bad commit.
   * - `by-hand`: another revision was applied, or units were changed manually.
   * - `lost-files`: the cluster has lost a file bundle, which only an apply builds again.
   * - `left`: the only difference is units that the commit lacks and that were not pruned.
   */
  readonly cause: 'undo' | 'by-hand' | 'lost-files' | 'left';
  readonly units: readonly { readonly unit: string; readonly difference: string }[];
}

/**
 * Returns the drift, or null if the cluster matches the commit or a rollout is making it match.
 * @param plan - the plan for the units of the commit, without `prune`, `adopt` and `reset`
 * @param isUndo - whether the current revision is an undo. Earlier ones are in `plan.wasUndone`.
 */
export function detectDrift(plan: ProjectPlanBody, isUndo: boolean): Drift | null {
  // A plan without changes still lists the pending steps of the current rollout. Ignore those.
  const changes = plan.changes.filter(
    ({ action }) => plan.hasChanges || action === 'keep' || action === 'leave',
  );
  const units = changes.map((change) => ({
    unit: change.unit,
    difference: change.byHand ?? differenceOf(change, plan.base),
  }));
  if (plan.rebuildsLostFiles) return { cause: 'lost-files', units };
  if (plan.hasChanges) return { cause: isUndo || plan.wasUndone ? 'undo' : 'by-hand', units };
  if (changes.length === 0) return null;
  return { cause: changes.some(({ action }) => action === 'keep') ? 'by-hand' : 'left', units };
}

function differenceOf({ action }: PlannedUnitChangeBody, revision: number): string {
  const isInCommit = action === 'create' || action === 'update';
  return isInCommit ? `different in revision ${revision}` : 'not in the commit';
}

/** Returns a line for each kind of difference, and the remedy. */
export function driftLines({ cause, units }: Drift): string[] {
  const lines = groupInOrder(units, ({ difference }) => difference).map((group) =>
    escapeControls(`  ${shortNameList(group.map(({ unit }) => unit))}: ${group[0].difference}`),
  );
  const remedy =
    cause === 'left'
      ? '`sync --reset --prune` destroys these units.'
      : '`sync --reset` reverts what was changed by hand.';
  return [...lines, remedy];
}
