import path from 'node:path';
import { unitNameOf } from '@muster/project-files/directory/file-names';
import type { Command } from 'commander';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { UsageError } from '@muster/cli-base/args/errors';
import { parseCount } from '@muster/cli-base/args/option-values';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { confirm, yesOption } from '@muster/cli-base/output/confirm';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import {
  createUnitReporter,
  waitTimeoutMs,
  withUnitWaitOptions,
} from '@muster/cli-base/progress/change-options';
import { splitWaitedAndTriggered, throwOnConflicts } from '../../units/change-units.ts';
import { fetchUnitOrTemplate } from '../../units/group-names.ts';
import {
  printLeftoverDataNotice,
  printManualChangeNotice,
  rollingWaitField,
} from '../../units/notices.ts';
import { printPlacementDryRun } from '../../units/placement-dry-run.ts';
import { planScale } from '../../units/plan-scale.ts';
import type { ScalePlan } from '../../units/plan-scale.ts';
import { submitUnits } from '../../units/submit-units.ts';
import type { LoadOrStartOptions } from '../../units/submit-units.ts';
import { shortInstanceArgument } from '../../units/template-hint.ts';
import { waitForUnits } from '../../units/wait-for-units.ts';

interface Options extends LoadOrStartOptions, ConfirmOptions {
  readonly dryRun?: boolean;
}

export function defineScaleVerb(verb: Command, context: CommandContext): void {
  withUnitWaitOptions(verb)
    .description('set the number of instances of a template')
    .argument('<template>', 'its name, such as web or web@, or its file')
    .argument('<count>', 'the number of instances', parseCount)
    .addOption(yesOption())
    .option('--dry-run', 'only show which instances would be started where, and which destroyed')
    .action((template: string, count: number, options: Options) =>
      scale(context, template, count, options),
    );
}

async function scale(
  context: CommandContext,
  template: string,
  count: number,
  options: Options,
): Promise<void> {
  const name = await templateNameOf(context, template);
  if (!parseUnitName(name).isTemplate) {
    const typed = shortInstanceArgument(path.join(path.dirname(template), name), '');
    throw new UsageError(
      `"${template}" is no template; for instances of one, type: ${context.programName} scale ${typed} ${count}`,
    );
  }
  const plan = planScale(name, count, await context.connect().units());
  // Prefix the template's directory, so that the template file is found for each instance.
  const args = plan.start.map((instance) => path.join(path.dirname(template), instance));
  if (args.length + plan.destroy.length === 0) {
    return context.terminal.printError(`${name} has ${count} instances already`);
  }
  if (plan.destroy.length > 0)
    printLeftoverDataNotice(context, await context.connect().pins(), plan.destroy);
  if (options.dryRun === true) {
    const { destroy } = plan;
    return printPlacementDryRun(context, { args, destroy, desiredState: 'launched', options });
  }
  if (plan.destroy.length > 0) {
    const what = plan.destroy.length === 1 ? 'it' : `these ${plan.destroy.length} units`;
    for (const each of plan.destroy) context.terminal.printError(`Unit ${each} is one too many`);
    await confirm(context.terminal, options, `Destroy ${what}?`);
  }
  await carryOut(context, plan, args, options);
}

/** Only a name without `@` and type is looked up, so that other mistakes need no cluster. */
async function templateNameOf({ connect }: CommandContext, word: string): Promise<string> {
  const unit = /[@./]/.test(word) ? null : await fetchUnitOrTemplate(connect(), word);
  return unit?.name ?? unitNameOf(word);
}

/** Sends both requests before it waits: a new instance may need the resources of an old one. */
async function carryOut(
  context: CommandContext,
  plan: ScalePlan,
  args: readonly string[],
  options: Options,
): Promise<void> {
  const client = context.connect();
  const reporter = await createUnitReporter(context, options);
  const limitMs = waitTimeoutMs(options);
  const started =
    args.length === 0
      ? { revision: 0, results: [] }
      : await submitUnits(context, { args, desiredState: 'launched', output: options.output });
  const destroyed =
    plan.destroy.length === 0
      ? { revision: 0, units: [] }
      : await client.destroyUnits(plan.destroy);
  const named = started.results.filter(({ isStoredOnly }) => !isStoredOnly);
  printManualChangeNotice(context, [...named, ...destroyed.units]);
  const up = splitWaitedAndTriggered(named, context.programName, () => options.block);
  for (const unit of up.triggered) reporter.triggered(unit, 'start');
  const gone = destroyed.units.map((unit) => ({ ...unit, isGlobal: false }));
  const down = splitWaitedAndTriggered(gone, context.programName, () => options.block);
  for (const unit of down.triggered) reporter.triggered(unit, 'destroy');
  const removal = { units: down.waited, afterRevision: destroyed.revision, limitMs };
  const begunAt = performance.now();
  await waitForUnits(context, reporter, { ...removal, until: 'absent' });
  const waitedMs = Math.ceil(performance.now() - begunAt);
  const leftMs = limitMs && Math.max(1, limitMs - waitedMs);
  const launch = { units: up.waited, afterRevision: started.revision, limitMs: leftMs };
  const rolling = rollingWaitField(named);
  await waitForUnits(context, reporter, { ...launch, until: 'launched', ...rolling });
  throwOnConflicts([...started.results, ...destroyed.units]);
}
