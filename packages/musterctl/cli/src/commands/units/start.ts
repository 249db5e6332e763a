import type { Command } from 'commander';
import type { CommandContext } from '@muster/cli-base/connection/context';
import {
  createUnitReporter,
  withReportFormatOption,
  withUnitWaitOptions,
} from '@muster/cli-base/progress/change-options';
import type { UnitReportOptions } from '@muster/cli-base/progress/change-options';
import { throwOnConflicts } from '../../units/change-units.ts';
import { printPlacementDryRun } from '../../units/placement-dry-run.ts';
import { loadOrStartUnits, submitUnits } from '../../units/submit-units.ts';
import type { LoadOrStartOptions } from '../../units/submit-units.ts';

const rollingHelp = 'with --replace: restart instances as a rolling update';

export function defineStartVerb(verb: Command, context: CommandContext): void {
  withStoreOptions(withUnitWaitOptions(verb))
    .description('run units in the cluster')
    .argument('<unit...>', 'unit files, directories of them, or names of units')
    .option('--rolling', rollingHelp)
    .option('--dry-run', 'only show where the units would go')
    .action((args: string[], options: LoadOrStartOptions & { readonly dryRun?: boolean }) => {
      const plan = { args, desiredState: 'launched', options } as const;
      if (options.dryRun === true) return printPlacementDryRun(context, plan);
      return loadOrStartUnits(context, plan);
    });
}

export function defineLoadVerb(verb: Command, context: CommandContext): void {
  withStoreOptions(withUnitWaitOptions(verb))
    .description('give units to machines without starting them')
    .argument('<unit...>', 'unit files, directories of them, or names of units')
    .action((args: string[], options: LoadOrStartOptions) =>
      loadOrStartUnits(context, { args, desiredState: 'loaded', options }),
    );
}

export function defineSubmitVerb(verb: Command, context: CommandContext): void {
  withStoreOptions(withReportFormatOption(verb))
    .description('store unit files in the cluster without starting them')
    .argument('<unit...>', 'unit files, or directories of them')
    .option('--rolling', rollingHelp)
    .action(async (args: string[], options: UnitReportOptions & { readonly rolling?: boolean }) => {
      const reporter = await createUnitReporter(context, options);
      const { results } = await submitUnits(context, { ...options, args, desiredState: null });
      for (const unit of results) reporter.stored(unit, { isOnly: true });
      throwOnConflicts(results);
    });
}

function withStoreOptions(verb: Command): Command {
  return verb
    .option('--replace', 'replace a different file of the same name in the cluster')
    .option('--force', "accept likely mistakes, such as another project's volume");
}
