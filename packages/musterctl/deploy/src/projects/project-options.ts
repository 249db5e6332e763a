import type { EnvironmentOptions } from '@muster/project-files/environments/environment';
import type { Command } from 'commander';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import { pickDefined } from '@muster/protocol/schemas/transition';
import { UsageError } from '@muster/cli-base/args/errors';
import { parseCount, parseProjectName } from '@muster/cli-base/args/option-values';
import { withEnvironmentOptions } from '@muster/artifacts/environments/environment-options';
import { yesOption } from '@muster/cli-base/output/confirm';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import { textFormatOption } from '@muster/cli-base/output/print-data';
import type { OutputOptions } from '@muster/cli-base/output/print-data';
import type { WaitOptions } from '@muster/cli-base/progress/poll-operation';

export interface PlanOptions extends OutputOptions, EnvironmentOptions {
  /** If absent, the units without data that the last revision had are destroyed. */
  readonly prune?: boolean;
  readonly most?: number;
  readonly reset?: boolean;
  readonly force?: boolean;
  readonly pull?: boolean;
  /** Set by `apply`. Other commands only look for the results of earlier builds. */
  readonly mayBuild?: boolean;
  /** Set by `apply`. In a plan, a package that the cluster can download gets a placeholder. */
  readonly mayDownload?: boolean;
  readonly rebuild?: boolean;
  readonly full?: boolean;
  readonly writeUnits?: boolean;
  /** If false, the plan has no values and no diffs. If absent, a log gets only harmless values. */
  readonly diff?: boolean;
  /** If absent, a failed revision is undone, except where a repair by hand lets it go on. */
  readonly atomic?: boolean;
}

export interface ApplyOptions extends PlanOptions, ConfirmOptions, WaitOptions {
  /** The id of the plan that the user has agreed to. */
  readonly plan?: string;
}

export function withDirectoryArguments(command: Command): Command {
  return withEnvironmentOptions(command)
    .argument(
      '<directory...>',
      'directories of unit files, or Compose files; later ones are overlays on the first',
    )
    .option('--pull', 'pin each image to the digest that its tag has in the registry now')
    .option('--rebuild', 'build again, although the cluster has a build of these sources')
    .option('--project <name>', 'the project (default: from muster.yaml)', parseProjectName);
}

export function withPlanOptions(command: Command): Command {
  return command
    .option('--prune', 'also destroy unwanted units with data, or that were left earlier')
    .option('--no-prune', 'keep the units that are no longer wanted')
    .option('--most <n>', 'allow destroying n units (default: half of all, or 2)', parseCount)
    .option('--adopt', 'take over units that belong to no project, or to another one')
    .option('--reset', 'also revert what was changed by hand')
    .option('--force', 'accept likely mistakes, such as a misspelt option')
    .option('-l, --full', 'show each unit of the plan, and whole values')
    .option('--diff', 'show variables, commands and lines of files in a pipe or in CI too')
    .option('--no-diff', 'show no values of options and no lines of files, as for a public log')
    .addOption(textFormatOption());
}

export function withAtomicOptions(command: Command): Command {
  return command
    .option('--atomic', 'also roll back after a failed job, an unset secret or a lack of room')
    .option('--no-atomic', 'leave a failed revision in place');
}

export function withApplyOptions(command: Command): Command {
  return withPlanOptions(command)
    .addOption(yesOption())
    .option('--plan <id>', 'do not ask, but refuse unless the plan has this id')
    .option('--no-block', 'do not wait for the rollout');
}

/**
 * Returns the part of a request that the options stand for.
 * @param overlays - the names of the overlays and profiles that the units are read with
 * @throws {UsageError}
 */
export function projectRequestFlags(
  options: PlanOptions,
  overlays: readonly string[] = [],
): ProjectApplyRequest {
  const { prune, adopt = false, reset = false, force, most } = options;
  if (most !== undefined && prune === false)
    throw new UsageError('--most has no effect with --no-prune');
  const given = pickDefined(options, ['prune', 'most', 'atomic']);
  return { ...given, adopt, reset, ...(force && { force }), defaults: { overlays } };
}
