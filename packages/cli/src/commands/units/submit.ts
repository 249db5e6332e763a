import type { Command } from 'commander';
import { reportConflicts } from '../../units/change-units.ts';
import type { Context } from '../../connection/context.ts';
import { openReporter, withReportOption } from '../../progress/report-option.ts';
import type { ReportOptions } from '../../progress/report-option.ts';
import { submitUnits } from '../../units/submit-units.ts';

interface Options extends ReportOptions {
  readonly replace?: boolean;
  readonly rolling?: boolean;
}

export function addSubmit(program: Command, context: Context): void {
  withReportOption(program.command('submit'))
    .description('store unit files in the cluster without starting them')
    .argument('<unit...>', 'unit files, or directories of them')
    .option('--replace', 'replace a different file of the same name in the cluster')
    .option('--rolling', 'with --replace: restart running instances one after the other')
    .action(async (args: string[], options: Options) => {
      const reporter = await openReporter(context, options);
      const { replace = false, rolling = false } = options;
      const submission = { args, replace, rolling, desiredState: null, output: options.output };
      const { results } = await submitUnits(context, submission);
      for (const unit of results) reporter.stored(unit, { isOnly: true });
      reportConflicts(results);
    });
}
