import type { BuildCaller } from '@muster/protocol/bodies';
import { deployerBudgetsOf } from '../access/hourly-budgets.ts';
import type { ControlContext, ProjectByteBudget } from '../common/context.ts';

/**
 * Returns the budget that a deployer has on this server, and none for an admin.
 * @param context - must be the very object that the handler was given
 */
export function budgetOfCaller(
  context: ControlContext,
  { deployerOf }: BuildCaller,
): ProjectByteBudget | undefined {
  return deployerOf === null ? undefined : deployerBudgetsOf(context).of(deployerOf, false);
}
