import type { Command } from 'commander';
import { exitStatus, OperationError, UnitStatusError } from '../../args/errors.ts';
import type { Context } from '../../connection/context.ts';
import { printData } from '../../output/print-data.ts';
import { directoryChange } from '../../projects/directory-change.ts';
import { fetchPlan, printPlan, printRefusals } from '../../projects/plan-project.ts';
import { withDirectories, withPlanOptions } from '../../projects/project-options.ts';
import type { PlanOptions } from '../../projects/project-options.ts';

interface Options extends PlanOptions {
  readonly exitCode?: boolean;
}

export function addPlan(program: Command, context: Context): void {
  const { terminal } = context;
  withPlanOptions(withDirectories(program.command('plan')))
    .description('show what apply would change')
    .option('--exit-code', 'end with status 4 if there is something to do')
    .action(async (directories: string[], options: Options) => {
      const change = await directoryChange(context, directories, options);
      const planned = await fetchPlan(terminal, context.connect(), change);
      const { refusals, hasChanges } = planned.plan;
      if (options.output === 'text') printPlan(terminal, planned, options);
      else await printData(terminal, options.output, planned.plan);
      printRefusals(terminal, planned);
      if (refusals.length > 0) throw new OperationError('an apply would be refused');
      if (hasChanges && options.exitCode === true) throw new UnitStatusError(exitStatus.hasChanges);
    });
}
