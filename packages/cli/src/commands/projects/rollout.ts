import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { UsageError } from '../../args/errors.ts';
import { parseProject } from '../../args/option-values.ts';
import { assertCurrent, explainOldVersion } from '../../connection/api-errors.ts';
import type { Context } from '../../connection/context.ts';
import { machineLabels } from '../../output/machine-label.ts';
import { dataOption, printData } from '../../output/print-data.ts';
import type { DataOptions } from '../../output/print-data.ts';
import type { Terminal } from '../../output/terminal.ts';
import { applyProject } from '../../projects/apply-project.ts';
import { FailedRuns } from '../../projects/failed-runs.ts';
import { withoutFiles } from '../../projects/located-plan.ts';
import { requestFlags, withApplyOptions } from '../../projects/project-options.ts';
import type { ApplyOptions } from '../../projects/project-options.ts';
import { retryRollout } from '../../projects/retry-rollout.ts';
import type { RetryOptions } from '../../projects/retry-rollout.ts';
import { historyLines, projectLines, rolloutLines } from '../../projects/rollout-lines.ts';
import type { RolloutStyle } from '../../projects/rollout-lines.ts';

interface ShowOptions extends DataOptions {
  readonly full?: boolean;
}

export function addRollout(program: Command, context: Context): void {
  const { terminal } = context;
  const rollout = program.command('rollout').description('show, undo or retry what was applied');
  rollout
    .command('show', { isDefault: true })
    .description('show how far the projects are, or the units of one')
    .argument('[project]', 'name of a project', parseProject)
    .option('-l, --full', 'show each unit, also of a large rollout')
    .addOption(dataOption())
    .action(async (project: string | undefined, options: ShowOptions) => {
      if (project === undefined) await showProjects(context, options);
      else await showRollout(context, project, options);
      assertCurrent(context);
    });
  rollout
    .command('history')
    .description('list the revisions of a project')
    .argument('<project>', 'name of a project', parseProject)
    .addOption(dataOption())
    .action(async (project: string, { output }: DataOptions) => {
      const body = await context.connect().revisions(project).catch(explainOldVersion);
      if (output === 'text') terminal.print(historyLines(body, styleOf(terminal)).join('\n'));
      else await printData(terminal, output, body.revisions);
      assertCurrent(context);
    });
  withApplyOptions(rollout.command('undo'))
    .description('bring back the units of an earlier revision')
    .argument('<project>', 'name of a project', parseProject)
    .argument('[revision]', 'default: the last completed one before the present', parseRevision)
    .action((project: string, revision: number | undefined, options: ApplyOptions) => {
      const request = { undo: revision ?? 0, ...requestFlags(options) };
      const change = { project, request, locator: withoutFiles };
      return applyProject(context, change, options);
    });
  rollout
    .command('retry')
    .description('try a change again that has failed')
    .argument('[name]', 'name of a project, a unit or a template')
    .usage('[options] <name>')
    .addOption(new Option('-l, --full').hideHelp())
    .option('--no-block', 'do not wait for the rollout')
    .addOption(dataOption())
    .action((name: string | undefined, options: RetryOptions & ShowOptions) =>
      name === undefined ? showRetry(context, options) : retryRollout(context, name, options),
    );
}

/** Treats `rollout retry` without a name as `rollout show retry`, if such a project exists. */
async function showRetry(context: Context, options: ShowOptions): Promise<void> {
  const client = context.connect();
  const { projects } = await client.projects().catch(explainOldVersion);
  if (!projects.some(({ project }) => project === 'retry'))
    throw new UsageError("missing required argument 'name'");
  await showRollout(context, 'retry', options);
  assertCurrent(context);
}

async function showProjects(context: Context, { output }: ShowOptions): Promise<void> {
  const { terminal, programName, connect } = context;
  const { projects } = await connect().projects().catch(explainOldVersion);
  if (output !== 'text') return printData(terminal, output, projects);
  if (projects.length > 0) terminal.print(projectLines(projects, styleOf(terminal)).join('\n'));
  else terminal.printError(`There are no projects: \`${programName} apply DIRECTORY\` makes one.`);
}

async function showRollout(
  { terminal, connect }: Context,
  project: string,
  { output, full = false }: ShowOptions,
): Promise<void> {
  const client = connect();
  const body = await client.rollout(project).catch(explainOldVersion);
  const runs = new FailedRuns(client);
  if (output !== 'text') return printData(terminal, output, await runs.added(body));
  const machineOf = machineLabels(await client.machines(), false);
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
