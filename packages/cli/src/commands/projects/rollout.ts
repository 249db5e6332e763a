import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { UsageError } from '../../args/errors.ts';
import { parseProjectName } from '../../args/option-values.ts';
import { assertNotStale, throwUpgradeHint } from '../../connection/api-errors.ts';
import type { Context } from '../../connection/context.ts';
import { machineLabeler } from '../../output/machine-label.ts';
import { formatOption, printData } from '../../output/print-data.ts';
import type { OutputOptions } from '../../output/print-data.ts';
import type { Terminal } from '../../output/terminal.ts';
import { applyProject } from '../../projects/apply-project.ts';
import { FailureLogCache } from '../../projects/failure-logs.ts';
import { nullLocator } from '../../projects/located-plan.ts';
import { projectRequestFlags, withApplyOptions } from '../../projects/project-options.ts';
import type { ApplyOptions } from '../../projects/project-options.ts';
import { retryRollout } from '../../projects/retry-rollout.ts';
import type { RetryOptions } from '../../projects/retry-rollout.ts';
import {
  projectTableLines,
  revisionHistoryLines,
  rolloutLines,
} from '../../projects/rollout-lines.ts';
import type { RolloutStyle } from '../../projects/rollout-lines.ts';

interface ShowOptions extends OutputOptions {
  readonly full?: boolean;
}

export function addRolloutCommand(program: Command, context: Context): void {
  const { terminal } = context;
  const rollout = program.command('rollout').description('show, undo or retry what was applied');
  rollout
    .command('show', { isDefault: true })
    .description('show how far the projects are, or the units of one')
    .argument('[project]', 'name of a project', parseProjectName)
    .option('-l, --full', 'show each unit, also of a large rollout')
    .addOption(formatOption())
    .action(async (project: string | undefined, options: ShowOptions) => {
      if (project === undefined) await showProjects(context, options);
      else await showRollout(context, project, options);
      assertNotStale(context);
    });
  rollout
    .command('history')
    .description('list the revisions of a project')
    .argument('<project>', 'name of a project', parseProjectName)
    .addOption(formatOption())
    .action(async (project: string, { output }: OutputOptions) => {
      const body = await context.connect().revisions(project).catch(throwUpgradeHint);
      if (output === 'text')
        terminal.print(revisionHistoryLines(body, styleOf(terminal)).join('\n'));
      else await printData(terminal, output, body.revisions);
      assertNotStale(context);
    });
  withApplyOptions(rollout.command('undo'))
    .description('bring back the units of an earlier revision')
    .argument('<project>', 'name of a project', parseProjectName)
    .argument('[revision]', 'default: the last completed one before the present', parseRevision)
    .action((project: string, revision: number | undefined, options: ApplyOptions) => {
      const request = { undo: revision ?? 0, ...projectRequestFlags(options) };
      const change = { project, request, locator: nullLocator };
      return applyProject(context, change, options);
    });
  rollout
    .command('retry')
    .description('try a change again that has failed')
    .argument('[name]', 'name of a project, a unit or a template')
    .usage('[options] <name>')
    .addOption(new Option('-l, --full').hideHelp())
    .option('--no-block', 'do not wait for the rollout')
    .addOption(formatOption())
    .action((name: string | undefined, options: RetryOptions & ShowOptions) =>
      name === undefined ? showRetry(context, options) : retryRollout(context, name, options),
    );
}

/** Treats `rollout retry` without a name as `rollout show retry`, if such a project exists. */
async function showRetry(context: Context, options: ShowOptions): Promise<void> {
  const client = context.connect();
  const { projects } = await client.projects().catch(throwUpgradeHint);
  if (!projects.some(({ project }) => project === 'retry'))
    throw new UsageError("missing required argument 'name'");
  await showRollout(context, 'retry', options);
  assertNotStale(context);
}

async function showProjects(context: Context, { output }: ShowOptions): Promise<void> {
  const { terminal, programName, connect } = context;
  const { projects } = await connect().projects().catch(throwUpgradeHint);
  if (output !== 'text') return printData(terminal, output, projects);
  if (projects.length > 0)
    terminal.print(projectTableLines(projects, styleOf(terminal)).join('\n'));
  else terminal.printError(`There are no projects: \`${programName} apply DIRECTORY\` makes one.`);
}

async function showRollout(
  { terminal, connect }: Context,
  project: string,
  { output, full = false }: ShowOptions,
): Promise<void> {
  const client = connect();
  const body = await client.rollout(project).catch(throwUpgradeHint);
  const runs = new FailureLogCache(client);
  if (output !== 'text') return printData(terminal, output, await runs.added(body));
  const machineOf = machineLabeler(await client.machines(), false);
  terminal.print(rolloutLines(body, { ...styleOf(terminal), machineOf, isFull: full }).join('\n'));
  const failures = await runs.report(body, machineOf);
  if (failures.length > 0) terminal.print(['', ...failures].join('\n'));
}

function styleOf({ hasColour }: Terminal): RolloutStyle {
  return { hasColour, now: Date.now() };
}

/** @throws {InvalidArgumentError} */
function parseRevision(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It must be the number of a revision: see `rollout history`.');
}
