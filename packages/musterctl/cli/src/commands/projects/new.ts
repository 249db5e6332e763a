import { relative, sep } from 'node:path';
import { Argument, InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { UsageError } from '@muster/cli-base/args/errors';
import { parseProjectName } from '@muster/cli-base/args/option-values';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { withEnvironmentOptions } from '@muster/artifacts/environments/environment-options';
import { parseNodeVersion } from '@muster/new-project/node-version';
import { databaseNames, stackNames } from '@muster/new-project/stack-templates';
import type { DatabaseName } from '@muster/new-project/stack-templates';
import { withSyncOptions } from '@muster/deploy/sync/sync-options';
import type { NewOptions } from './run-new.ts';

export function defineNewVerb(verb: Command, context: CommandContext): void {
  verb
    .description('make a project of the application or the unit files in this folder')
    .addArgument(
      new Argument(
        '[stack]',
        'the kind of application, units, postgres, or sync (default: what the files show)',
      ).choices([...stackNames, 'units', 'postgres', 'sync']),
    )
    .argument('[url]', 'for sync: the repository to follow, as for git clone')
    .option('--project <name>', "the project (default: this folder's name)", parseProjectName)
    .option('--host <name>', 'the host name of its route (default: PROJECT.localhost)')
    .addOption(
      new Option('--with <database>', 'add a database server; can be repeated')
        .choices(databaseNames)
        .argParser(addDatabases),
    )
    .option('--start <command>', 'the shell command of the web server', parseCommand)
    .option(
      '--migrate <command>',
      'run this shell command once before each new version',
      parseCommand,
    )
    .option(
      '--worker <command>',
      'keep this shell command running as a background worker; can be repeated',
      addCommand,
    )
    .option(
      '--cron <line>',
      "run a job on a schedule, as in '0 3 * * * node report.js'; can be repeated",
      addCommand,
    )
    .option('--check <path>', 'the path of the health check, if / redirects', parseCheckPath)
    .option(
      '--db-variable <name=value>',
      "add a variable with PostgreSQL's {host}, {port} or {password}; can be repeated",
      addDatabaseVariable,
    )
    .option(
      '--node <version>',
      'the Node.js to pin (default: that of .nvmrc or engines, or 26)',
      parseNode,
    )
    .option('--dockerfile <path>', 'for container: the Dockerfile to build', parseDockerfilePath)
    .option('--build', 'let a machine build a static site or a Go module')
    .option('--no-build', 'send this folder as it is, for the runtime that the machines have')
    .option('--force', 'go on if the units probably cannot serve, or a change does not merge')
    .option(
      '--update',
      'follow the application and renew its Node.js, or renew "postgres" or "sync"',
    );
  addSyncOptions(verb).action(async (stack?: string, url?: string) => {
    const options = verb.optsWithGlobals<NewOptions>();
    if (stack !== 'sync') refuseSyncArguments(verb, url);
    // The help and the completion define all verbs, and should not wait for the parsers of this one.
    const { runNew } = await import('./run-new.ts');
    const lines = await runNew(stack, { ...options, ...(url && { url }) }, context);
    context.terminal.print(lines.join('\n'));
  });
}

const syncHeading = 'Options for sync:';

function addSyncOptions(verb: Command): Command {
  return withEnvironmentOptions(withSyncOptions(verb.optionsGroup(syncHeading)))
    .option('--token', 'log in over https with a token, which you store as a secret')
    .option('--reset', 'let each sync revert what was changed by hand')
    .option('-y, --yes', "accept the git host's keys without asking");
}

function refuseSyncArguments(verb: Command, url: string | undefined): void {
  const given = verb.options.find(
    (option) => option.helpGroupHeading === syncHeading && option.attributeName() in verb.opts(),
  );
  if (given !== undefined) throw new UsageError(`${given.long} is only for "new sync"`);
  if (url !== undefined) throw new UsageError('too many arguments: only "new sync" takes a URL');
}

function addDatabases(value: string, earlier: readonly DatabaseName[] = []): DatabaseName[] {
  // The names of Debian's packages count too, because "setup --install" takes those.
  const words = value
    .split(',')
    .map((word) => word.replace(/(?<=^postgres)ql$|(?<=^redis)-server$/, ''));
  if (!words.every((word) => databaseNames.some((name) => name === word)))
    throw new InvalidArgumentError(`Allowed choices are ${databaseNames.join(', ')}.`);
  return databaseNames.filter((name) => words.includes(name) || earlier.includes(name));
}

function parseCommand(value: string): string {
  if (/^\s*[^\s-]/.test(value)) return value.trim();
  throw new InvalidArgumentError("It needs a command, such as 'node migrate.js'.");
}

function parseNode(value: string): string {
  const version = parseNodeVersion(value);
  if (version !== null) return version;
  throw new InvalidArgumentError('It needs a version, such as 22 or 22.11.0.');
}

/** Returns the path from this folder, with slashes. */
function parseDockerfilePath(value: string): string {
  const path = relative('.', value).replaceAll(sep, '/');
  if (/^(?!\.\.\/)[\w./-]+$/.test(path)) return path;
  throw new InvalidArgumentError(
    'It needs a file below this folder, without spaces in its path, such as docker/Dockerfile.',
  );
}

function addCommand(value: string, earlier: readonly string[] = []): string[] {
  return [...earlier, parseCommand(value)];
}

/** Returns the value of `Check=`, in which a single `%` would begin a specifier. */
function parseCheckPath(value: string): string {
  if (/^\/(?:[\w/.~!$&()*+,;=:@?-]|%[\da-f]{2})*$/i.test(value)) return value.replaceAll('%', '%%');
  throw new InvalidArgumentError('It needs a percent-encoded path, such as /up or /a%20b.');
}

/** Returns the lines for `GenerateSecret=`. Their values need no quotes in an environment file. */
function addDatabaseVariable(value: string, earlier: readonly string[] = []): string[] {
  if (!/^[a-z_]\w*=(?:[\w/.~&+,;=:@?-]|\{(?:host|port|password)\})+$/i.test(value))
    throw new InvalidArgumentError(
      "It needs NAME=VALUE without spaces or quotes, such as 'JDBC_URL=jdbc:postgresql://{host}:{port}/app'.",
    );
  if (/^(?:DATABASE_URL|PORT|PATH)=/.test(value))
    throw new InvalidArgumentError('The database itself reads this variable, so choose another.');
  return [...earlier, value.replaceAll('{password}', '{random}')];
}
