import { Argument, InvalidArgumentError } from 'commander';
import type { Command } from 'commander';
import { accessRoles, allProjects, isMachineRole } from '@muster/core/model/access';
import type { AccessRole } from '@muster/core/model/access';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { parseTimeSpan } from '@muster/core/text/time-span';
import type { TokenInfoBody } from '@muster/protocol/bodies';
import { apiPort } from '@muster/trust/names';
import { idOfToken, describeRole } from '@muster/trust/tokens';
import { UsageError } from '@muster/cli-base/args/errors';
import { parseProjectName } from '@muster/cli-base/args/option-values';
import type { CommandContext } from '@muster/cli-base/connection/context';
import type { EndpointOptions } from '@muster/cli-base/connection/endpoint-option';
import { chosenLogin } from '@muster/cli-base/connection/logins';
import { shellQuote } from '@muster/cli-base/connection/ssh-arguments';
import { textFormatOption } from '@muster/cli-base/output/print-data';
import { formatTable } from '@muster/cli-base/output/table';
import { formatLocalDateTime } from '@muster/cli-base/output/time-text';

interface CreateOptions extends EndpointOptions {
  readonly project?: string;
  readonly logs?: true;
  /** The lifetime of the token, in seconds. */
  readonly valid?: number;
}

export function defineTokenVerb(token: Command, context: CommandContext): void {
  const { connect, printResult } = context;
  token.description('manage tokens for join and login');
  token
    .command('create')
    .description('create a token for join or login')
    .addArgument(new Argument('<role>', 'the role that the token gives').choices(accessRoles))
    .argument('[name]', 'the name of the admin, deployer or reader')
    .option(
      '--project <name>',
      "the project of a deployer, or of a reader's logs",
      parseProjectName,
    )
    .option('--logs', 'let a reader read the logs of all units, or of one --project')
    .option('--valid <time>', 'its lifetime, such as 30min or 7d (default: 24h)', parseValid)
    .addOption(textFormatOption())
    .action((role: AccessRole, name: string | undefined, _, command: Command) =>
      create(context, command.optsWithGlobals(), { role, ...(name === undefined ? {} : { name }) }),
    );
  token
    .command('list')
    .description('list the valid tokens')
    .addOption(textFormatOption())
    .action(async () => {
      const { tokens } = await connect().tokens();
      const header = ['ID', 'ROLE', 'NAME', 'UNTIL', 'CREATED BY'];
      await printResult(tokens, () => formatTable(header, tokens.map(cellsOf), false));
    });
  token
    .command('revoke')
    .description('revoke a token')
    .argument('<token>', 'its id, or the whole token')
    .addOption(textFormatOption())
    .action(async (text: string) => {
      const revoked = await connect().revokeToken(idIn(text));
      const line = `Token ${revoked.id} is revoked. Certificates that came from it stay valid.`;
      await printResult(revoked, line);
    });
}

async function create(
  { connect, environment, printResult }: CommandContext,
  { valid, project, logs, ...options }: CreateOptions,
  wanted: { readonly role: AccessRole; readonly name?: string },
): Promise<void> {
  const { role, name } = wanted;
  if (isMachineRole(role) !== (name === undefined)) {
    throw new UsageError(
      name === undefined
        ? `name the person or program that will use it: token create ${role} NAME`
        : `a token for ${role}s takes no name: any number of machines can use it`,
    );
  }
  if (logs && role !== 'reader')
    throw new UsageError(`a token for ${role}s takes no --logs: that option is for readers`);
  if (!logs && (role === 'deployer') !== (project !== undefined)) {
    throw new UsageError(
      project === undefined
        ? `name the project: token create deployer ${name} --project PROJECT`
        : `a token for ${role}s takes no --project: only deployers are bound to one, and readers with --logs`,
    );
  }
  const request = {
    ...wanted,
    ...(logs ? { logs: project ?? allProjects } : project !== undefined && { project }),
    ...(valid === undefined ? {} : { validSeconds: valid }),
  };
  const created = await connect().createToken(request);
  const { token, expiresAt, servers = [] } = created;
  const hosts = servers.map((url) => new URL(url).host.replace(new RegExp(`:${apiPort}$`), ''));
  const [verb, who] = name === undefined ? ['join', `each new ${role}`] : ['login', name];
  const [tunnel] = verb === 'login' ? (chosenLogin(options, environment)?.tunnels ?? []) : [];
  await printResult(created, () => [
    `Before ${formatLocalDateTime(expiresAt)}, let ${who} run:`,
    `  musterctl ${verb} ${shellQuote(hosts.join(','))} ${token}`,
    ...(tunnel === undefined
      ? []
      : [
          `Your own login goes through ssh, so ${who} may have to add: --tunnel ${shellQuote(tunnel.host.shown)}`,
        ]),
  ]);
}

function cellsOf({ id, name, expiresAt, createdBy, ...rights }: TokenInfoBody): string[] {
  return [id, describeRole(rights), name ?? '-', formatLocalDateTime(expiresAt), createdBy];
}

/** Extracts the token's id. The secret must not be sent, as request paths go to the audit log. */
function idIn(text: string): string {
  try {
    return /^[\da-f]{12}$/.test(text) ? text : idOfToken(text);
  } catch (cause) {
    if (!(cause instanceof InvalidInputError)) throw cause;
    throw new UsageError('this is neither a whole token nor an id from "musterctl token list"');
  }
}

function parseValid(text: string): number {
  const seconds = Math.round((parseTimeSpan(text) ?? 0) / 1000);
  if (seconds >= 1 && seconds <= 3653 * 24 * 3600) return seconds;
  throw new InvalidArgumentError('It must be a time such as 30min or 7d, ten years at most.');
}
