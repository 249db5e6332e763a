import { ApiError } from '@muster/client/api-error';
import { escapeControls } from '@muster/core/text/printable';
import { isUnitGlob } from '@muster/project-files/directory/file-names';
import type { Command } from 'commander';
import { alreadyReportedError, UsageError } from '@muster/cli-base/args/errors';
import { parseProjectName } from '@muster/cli-base/args/option-values';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { confirm, yesOption } from '@muster/cli-base/output/confirm';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import { shortNameList } from '@muster/cli-base/output/fold-names';
import { printData } from '@muster/cli-base/output/print-data';
import {
  createUnitReporter,
  waitTimeoutMs,
  withUnitWaitOptions,
} from '@muster/cli-base/progress/change-options';
import type { UnitWaitOptions } from '@muster/cli-base/progress/change-options';
import { applyProject } from '@muster/deploy/projects/apply-project';
import { printNextSyncNotes } from '@muster/deploy/projects/follow-notes';
import { nullLineMapper } from '@muster/deploy/projects/located-plan';
import {
  resolveUnitArguments,
  splitWaitedAndTriggered,
  throwOnConflicts,
} from '../../units/change-units.ts';
import { restoreHoldNotice } from '@muster/cli-base/progress/wait-for-hold';
import { printLeftoverDataNotice, printManualChangeNotice } from '../../units/notices.ts';
import type { SelectableUnit } from '../../units/select-units.ts';
import { waitForUnits } from '../../units/wait-for-units.ts';

interface Options extends UnitWaitOptions, ConfirmOptions {
  readonly project?: string;
  readonly forgetRuns?: boolean;
}

export function defineDestroyVerb(verb: Command, context: CommandContext): void {
  withUnitWaitOptions(verb)
    .description('stop units and remove them from the cluster')
    .argument('[unit...]', 'names or patterns of units')
    .option(
      '--project <name>',
      'destroy all units of this project and its history; asks first',
      parseProjectName,
    )
    .option(
      '--forget-runs',
      'with --project: let its jobs with Once=yes run again if it is created again',
    )
    .addOption(yesOption())
    .action((args: string[], options: Options) => {
      if (options.project !== undefined) {
        if (args.length > 0) throw new UsageError('name either units or --project, not both');
        return destroyProject(context, options.project, options);
      }
      if (options.forgetRuns === true)
        throw new UsageError('--forget-runs has an effect with --project only');
      if (args.length > 0) return destroyUnits(context, args, options);
      throw new UsageError("missing required argument 'unit'");
    });
}

async function destroyProject(
  context: CommandContext,
  project: string,
  options: Options,
): Promise<void> {
  const { output, forgetRuns } = options;
  if (output === 'name') throw new UsageError('with --project, -o must be text, json or yaml');
  const limitMs = waitTimeoutMs(options);
  const limit = limitMs === null ? {} : { timeout: limitMs / 1000 };
  const request = { destroy: true, ...(forgetRuns === true && { forgetRuns }) };
  const change = { project, request, locator: nullLineMapper };
  const { cancelBuilds, emptyCaches } = await import('@muster/artifacts/builds/remove-builds');
  const { terminal } = context;
  const cancel = (): Promise<number> => cancelBuilds(context.connect(), terminal, project);
  try {
    await applyProject(context, change, { ...options, ...limit, output });
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== 'not-found') throw error;
    if ((await cancel()) === 0) throw error;
    const canceled = `${project} had no units. Its first build is canceled.`;
    if (output === 'text') return terminal.print(escapeControls(canceled));
    return printData(terminal, output, { result: 'done', plan: null, rollout: null });
  }
  await cancel();
  await emptyCaches(context.connect(), terminal, project);
}

/** Returns a question if `mustAsk` is set or a sticky unit runs, and otherwise null. */
async function questionBeforeDestroy(
  { connect, programName }: CommandContext,
  units: readonly SelectableUnit[],
  mustAsk: boolean,
): Promise<string | null> {
  const question = `Destroy ${shortNameList(units.map(({ name }) => name))}?`;
  const launched = units.filter(({ desiredState }) => desiredState === 'launched');
  const mayBeSticky = launched.length > 0 && programName === 'musterctl';
  const pins = mayBeSticky ? await connect().pins() : null;
  const withData = new Set(pins?.map(({ unit }) => unit));
  const sticky = launched.map(({ name }) => name).filter((name) => withData.has(name));
  if (sticky.length > 0) {
    const verb = sticky.length === 1 ? 'is' : 'are';
    return `${shortNameList(sticky)} ${verb} running with data, which will stay on disk. ${question}`;
  }
  return mustAsk ? question : null;
}

async function destroyUnits(
  context: CommandContext,
  args: string[],
  options: Options,
): Promise<void> {
  const { terminal, programName } = context;
  const client = context.connect();
  const reporter = await createUnitReporter(context, options);
  const { units, problems } = await resolveUnitArguments(context, reporter, args, 'destroy');
  const names = units.map(({ name }) => name);
  const projects = units.flatMap(({ project }) => project ?? []);
  const change = { kind: 'destroy-units', projects, destroyed: names } as const;
  const isFollowed = projects.length > 0 && (await printNextSyncNotes(context, change));
  // Ask only on a terminal, so that scripts still work.
  if (terminal.canPrompt && options.yes !== true) {
    const mustAsk = isFollowed || (args.some(isUnitGlob) && units.length > 1);
    const question = await questionBeforeDestroy(context, units, mustAsk);
    if (question !== null) await confirm(terminal, options, question);
  }
  const destroyed = names.length === 0 ? null : await client.destroyUnits(names);
  const { revision = 0, units: results = [], isHeld: isSchedulingPaused } = destroyed ?? {};
  if (!isFollowed) printManualChangeNotice(context, results);
  const ended = new Map(results.map(({ name, result }) => [name, result]));
  const sticky = results.filter(({ isSticky }) => isSticky === true).map(({ name }) => name);
  if (sticky.length > 0) {
    // The units are destroyed by now, so a failed read must not end the command.
    printLeftoverDataNotice(context, await client.pins().catch(() => null), sticky);
  }
  const { waited, triggered } = splitWaitedAndTriggered(
    units.map((unit) => ({ ...unit, result: ended.get(unit.name) ?? 'absent' })),
    programName,
    () => options.block && !isSchedulingPaused,
  );
  for (const unit of triggered) reporter.triggered(unit, 'destroy');
  if (isSchedulingPaused) terminal.printError(restoreHoldNotice);
  const wait = { units: waited, afterRevision: revision, limitMs: waitTimeoutMs(options) };
  await waitForUnits(context, reporter, { ...wait, until: 'absent' });
  throwOnConflicts(results);
  if (problems > 0) {
    throw alreadyReportedError(programName, `${problems} of the arguments could not be done`);
  }
}
