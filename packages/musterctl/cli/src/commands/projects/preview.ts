import type { Command } from 'commander';
import type { ApiClient } from '@muster/client/client';
import { hostInEnvironment } from '@muster/core/model/route';
import { previewPoolName } from '@muster/core/projects/previews';
import { closestWordWithin } from '@muster/core/text/suggestions';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { parseProjectName } from '@muster/cli-base/args/option-values';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { confirm, yesOption } from '@muster/cli-base/output/confirm';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import { textFormatOption } from '@muster/cli-base/output/print-data';
import { formatLocalDateTime } from '@muster/cli-base/output/time-text';
import { limitsRequestOf, printLimitsWarnings, withLimitOptions } from './limits.ts';
import type { LimitOptions } from './limits.ts';

const tokenSeconds = 90 * 24 * 3600;

export function definePreviewVerb(preview: Command, context: CommandContext): void {
  preview.description('allow and remove previews of pull requests');
  withLimitOptions(preview.command('enable'))
    .description("give a project's previews a common quota and a deployer")
    .argument('<project>', 'the name of production', parseProjectName)
    .action((project: string, options: LimitOptions) => enable(context, project, options));
  preview
    .command('remove')
    .description('remove a preview with its data, secrets and certificates')
    .argument('<preview>', 'its name, such as pr7-shop', parseProjectName)
    .addOption(yesOption())
    .addOption(textFormatOption())
    .action(async (project: string, options: ConfirmOptions) => {
      await confirm(context.terminal, options, `Remove ${project} and delete its data?`);
      const body = await context.connect().removePreview(project);
      await context.printResult(
        body,
        body.existed === false
          ? `There is no preview ${project}. "musterctl limits" lists the previews.`
          : `Preview ${project} is gone, with its data, secrets and certificates.`,
      );
    });
}

async function enable(
  context: CommandContext,
  project: string,
  options: LimitOptions,
): Promise<void> {
  const client = context.connect();
  if (options.force !== true) await assertProjectIsKnown(client, project);
  const pool = previewPoolName(project);
  const request = { ...(await defaultsOf(client, project)), ...limitsRequestOf(options) };
  const written = await client.setLimits(pool, { ...request, previews: true });
  const deployer = { role: 'deployer', name: pool, project: pool } as const;
  const { token, expiresAt } = await client.createToken({
    ...deployer,
    validSeconds: tokenSeconds,
  });

  const hosts = written.limits?.previewHosts
    ?.map((host) => hostInEnvironment('pr7', host))
    .join(', ');
  await context.printResult({ ...written, token, expiresAt }, () => [
    `The previews of ${project} share the limits ${pool}.`,
    `"apply --env pr7" deploys pr7-${project}, ${hosts ? `at ${hosts}` : 'which can have no Route= until you give --hosts'}.`,
    `The token of their deployer is valid until ${formatLocalDateTime(expiresAt)}:`,
    `  ${token}`,
  ]);
  printLimitsWarnings(context, written);
}

async function assertProjectIsKnown(client: ApiClient, project: string): Promise<void> {
  const [{ projects }, { limits }] = await Promise.all([client.projects(), client.limits()]);
  const known = [...projects, ...limits].map((each) => each.project);
  if (known.includes(project) || known.includes(previewPoolName(project))) return;
  const near = closestWordWithin(project, known, 2);
  const hint = near === null ? '.' : `; did you mean ${near}?`;
  throw new CommandFailedError(
    `there is no project ${project}${hint} To allow previews before its first apply, add --force`,
  );
}

/** At first, previews are isolated, and get production's hosts, machines and denied addresses. */
async function defaultsOf(client: ApiClient, project: string) {
  const { limits } = await client.limits();
  if (limits.some((each) => each.project === previewPoolName(project))) return {};
  const production = limits.find((each) => each.project === project);
  if (production !== undefined) {
    const { hosts, machines, denyAddresses } = production;
    return { connect: [], hosts, machines, denyAddresses };
  }
  const { routes } = await client.routes();
  const hosts = routes.filter((each) => each.project === project).map(({ host }) => host);
  return { connect: [], hosts };
}
