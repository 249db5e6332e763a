import type { Command } from 'commander';
import { exitStatus, ExitStatusError, CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { labelAndEscape } from '@muster/cli-base/output/machine-label';
import { printData } from '@muster/cli-base/output/print-data';
import { stuckRolloutMessage } from '@muster/deploy/projects/failure-logs';
import { fetchPlan, printPlan, printPlanRefusals } from '@muster/deploy/projects/plan-project';
import { readDesiredProject } from '@muster/deploy/projects/project-change';
import { withDirectoryArguments, withPlanOptions } from '@muster/deploy/projects/project-options';
import type { PlanOptions } from '@muster/deploy/projects/project-options';
import { withReaderFallback } from '@muster/deploy/projects/reader-client';

interface Options extends PlanOptions {
  readonly exitCode?: boolean;
}

const hiddenFilesWarning =
  'warning: this login cannot read the deployed containers, so the plan may show changes that an apply would not make, and miss a loss of volumes';

export function definePlanVerb(verb: Command, context: CommandContext): void {
  const { terminal, programName } = context;
  withPlanOptions(withDirectoryArguments(verb))
    .description('show what apply would change')
    .option('--write-units', 'write the units of a Compose project beside its file')
    .option('--atomic', 'warn if a failure of the revision could not be rolled back')
    .option('--no-atomic', 'do not warn of that (default)')
    .option(
      '--exit-code',
      'exit with status 4 if there is something to do, or the rollout is stuck',
    )
    .action(async (directories: string[], options: Options) => {
      let hasHiddenFiles = false;
      const connect = () => withReaderFallback(context.connect(), () => (hasHiddenFiles = true));
      const change = await readDesiredProject({ ...context, connect }, directories, options);
      const client = connect();
      const planned = await fetchPlan(terminal, client, change, options);
      const { refusals, hasChanges, base, revision } = planned.plan;
      if (options.output === 'text') printPlan(terminal, planned, options);
      else await printData(terminal, options.output, planned.plan);
      if (hasHiddenFiles && base > 0) terminal.printError(hiddenFilesWarning);
      printPlanRefusals(terminal, planned);
      if (refusals.length > 0) throw new CommandFailedError('an apply would be refused');
      // Even without changes the rollout may be stuck, with its units rolled back, so check it.
      const rollout =
        hasChanges || base === 0 ? null : await client.rollout(change.project, revision);
      const isStuck = rollout?.state === 'stuck';
      if (isStuck) {
        const text = stuckRolloutMessage(rollout, programName, false);
        terminal.printError(`warning: ${labelAndEscape(text, planned.machineOf)}`);
      }
      if ((hasChanges || isStuck) && options.exitCode === true)
        throw new ExitStatusError(exitStatus.needsAttention);
    });
}
