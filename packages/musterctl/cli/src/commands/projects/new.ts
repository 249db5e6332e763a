import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { describeFsError, readEnabledUnits } from '@muster/project-files';
import { Argument, InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { reservedNameProblem } from '@muster/core';
import { exactHostProblem } from '@muster/core/routes';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import { parseProjectName } from '@muster/cli-base/args/option-values';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { withEnvironmentOptions } from '@muster/artifacts/environments/environment-options';
import type { Terminal } from '@muster/cli-base/output/terminal';
import {
  chooseNodePin,
  parseNodeVersion,
  updateNodePin,
} from '@muster/new-project/choose-node-pin';
import { createPostgresFolder, updatePostgresFolder } from '@muster/new-project/postgres-folder';
import { readApplication } from '@muster/new-project/read-application';
import { setupNotes } from '@muster/new-project/setup-notes';
import {
  buildParts,
  databaseNames,
  fillStackTemplate,
  stackNames,
  templateFileMode,
} from '@muster/new-project/stack-templates';
import type { DatabaseName, StackTemplate } from '@muster/new-project/stack-templates';
import {
  assertNoSettings,
  subfolderCommands,
  writeUnitsProject,
} from '@muster/new-project/units-folder';
import type { NewSyncOptions } from '@muster/deploy/sync/sync-folder';
import { withSyncOptions } from '@muster/deploy/sync/sync-options';

interface NewOptions extends NewSyncOptions {
  readonly project?: string;
  readonly host?: string;
  readonly with?: readonly DatabaseName[];
  readonly migrate?: string;
  readonly worker?: readonly string[];
  readonly check?: string;
  readonly dbVariable?: readonly string[];
  /** False after `--no-build`. */
  readonly build: boolean;
  readonly node?: string;
  readonly update?: boolean;
}

export function defineNewVerb(verb: Command, context: CommandContext): void {
  verb
    .description('make a project of the application or the unit files in this folder')
    .addArgument(
      new Argument(
        '[stack]',
        'the kind of application, units (the default), postgres, or sync',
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
    .option(
      '--migrate <command>',
      'run this shell command once before each new version',
      parseCommand,
    )
    .option('--worker <command>', 'keep this shell command running; can be repeated', addWorker)
    .option('--check <path>', 'the path of the health check, if / redirects', parseCheckPath)
    .option(
      '--db-variable <name=value>',
      "add a variable with PostgreSQL's {host}, {port} or {password}; can be repeated",
      addDatabaseVariable,
    )
    .option(
      '--node <version>',
      'the Node.js to pin (default: that of .nvmrc or engines, or 24)',
      parseNode,
    )
    .option('--no-build', 'send this folder as it is, for the runtime that the machines have')
    .option(
      '--update',
      'move the pinned Node.js to its newest release, or renew "postgres" or "sync"',
    );
  addSyncOptions(verb).action(async (stack: string = 'units', url?: string) => {
    const options = verb.optsWithGlobals<NewOptions>();
    if (stack !== 'sync') refuseSyncArguments(verb, url);
    const lines = await write(stack, { ...options, ...(url && { url }) }, context);
    context.terminal.print(lines.join('\n'));
  });
}

const syncHeading = 'Options for sync:';

function addSyncOptions(verb: Command): Command {
  return withEnvironmentOptions(withSyncOptions(verb.optionsGroup(syncHeading)))
    .option('--token', 'log in over https with a token, which you store as a secret')
    .option('--reset', 'let each sync undo what was changed by hand')
    .option('-y, --yes', "accept the git host's keys without asking");
}

function refuseSyncArguments(verb: Command, url: string | undefined): void {
  const given = verb.options.find(
    (option) => option.helpGroupHeading === syncHeading && option.attributeName() in verb.opts(),
  );
  if (given !== undefined) throw new UsageError(`${given.long} is only for "new sync"`);
  if (url !== undefined) throw new UsageError('too many arguments: only "new sync" takes a URL');
}

async function writeSync(options: NewOptions, terminal: Terminal): Promise<string[]> {
  const { project: _project, url, ...others } = options;
  const given = givenApplicationOption(others);
  if (given !== undefined)
    throw new UsageError(`${given} is for applications, so leave it out of "new sync"`);
  if (url === undefined)
    throw new UsageError('name the repository, as in "new sync git@example.org:team/shop.git"');
  const { addSyncUnits } = await import('@muster/deploy/sync/sync-folder');
  return addSyncUnits(url, options, terminal);
}

async function write(
  stack: string,
  options: NewOptions,
  context: CommandContext,
): Promise<string[]> {
  const { terminal } = context;
  if (!options.build && !(stack in buildParts))
    throw new UsageError(`--no-build is only for ${Object.keys(buildParts).join(', ')}`);
  if (options.node !== undefined && !pinsNode(stack, options))
    throw new UsageError('--node is only for node and nextjs, without --no-build');

  if (stack === 'postgres') return writePostgres(options);
  if (stack === 'sync') return writeSync(options, terminal);
  if (stack === 'units' && !options.update) return writeUnits(options);
  if (!options.update) return writeStack(stack, options, context);

  if (!pinsNode(stack, options))
    throw new UsageError('--update is only for node, nextjs, postgres and sync');
  const given = givenApplicationOption(options);
  if (given !== undefined)
    throw new UsageError(`--update changes only the version of Node.js, so leave out ${given}`);
  return updateNodePin(options.node, terminal);
}

function writeUnits(options: NewOptions): string[] {
  assertNoSettings();
  const folder = readEnabledUnits();
  if (folder === null) {
    const commands = subfolderCommands().map((command) => `\n  ${command}`);
    const below =
      commands.length === 0 ? '' : `\nFor the units in subfolders, run:${commands.join('')}`;
    throw new UsageError(
      `this folder has no unit files. For an application, name its stack, as in "musterctl new node": ${stackNames.join(', ')}${below}`,
    );
  }

  const { project: _project, ...others } = options;
  const given = givenApplicationOption(others);
  if (given !== undefined)
    throw new UsageError(`${given} is for applications, so leave it out, or name a stack`);
  return writeUnitsProject(folder, chooseNames(options).project);
}

function pinsNode(stack: string, { build }: NewOptions): boolean {
  return build && (stack === 'node' || stack === 'nextjs');
}

async function writeStack(
  stack: string,
  options: NewOptions,
  context: CommandContext,
): Promise<string[]> {
  const { terminal } = context;
  const { project, host } = chooseNames(options);
  const { with: databases = [], migrate, worker: workers = [], dbVariable = [] } = options;
  const hasPostgres = databases.includes('postgres');
  if (databases.length + workers.length > 0 || migrate !== undefined)
    assertTakesParts(stack, project);
  if (dbVariable.length > 0 && !hasPostgres)
    throw new UsageError('--db-variable needs --with postgres');

  const build = options.build && stack in buildParts;
  const node = pinsNode(stack, options) ? await chooseNodePin(options.node, terminal) : undefined;
  const choices = { project, hasPostgres, migrate, workers, build, nodePin: node?.pin };
  const application = readApplication(stack, choices);
  const values = {
    ...application.values,
    build,
    hasEnvFile: existsSync('.env'),
    hasDist: existsSync(stack === 'binary' ? `dist/${project}` : 'dist'),
    check: options.check ?? (stack === 'django' ? '/admin/login/' : '/'),
    databaseVariables: dbVariable
      .map((variable) => `GenerateSecret=${project}-db-url ${variable}`)
      .join('\n'),
    databaseFlags: dbVariable.map((variable) => ` --env=${variable.split('=')[0]}`).join(''),
  };
  const template = fillStackTemplate({ ...application, stack, project, host, databases, values });

  const { written, steps } = writeTemplate(template);
  steps.unshift(...(node?.notes ?? []));
  steps.push(...new Set(application.warnings.map((warning) => `Warning: ${warning}`)));
  const notes = [...template.notes.split('\n').filter(Boolean), ...steps];
  const setup = await setupNotes(context, template.packages);
  return [
    `Wrote the project ${project} for https://${host}/:`,
    ...written.map((path) => `  ${path}`),
    '',
    notes.length === 0
      ? 'Deploy it with "musterctl apply units".'
      : 'Check these, and then run "musterctl apply units":',
    ...notes.map((note) => `- ${note}`),
    ...(setup.length === 0 ? [] : ['', ...setup]),
  ];
}

const applicationOptions = new Map([
  ['project', '--project'],
  ['host', '--host'],
  ['with', '--with'],
  ['migrate', '--migrate'],
  ['worker', '--worker'],
  ['check', '--check'],
  ['dbVariable', '--db-variable'],
]);

function givenApplicationOption(options: NewOptions): string | undefined {
  return [...applicationOptions].find(([name]) => name in options)?.[1];
}

function writePostgres(options: NewOptions): string[] {
  const given = givenApplicationOption(options);
  if (given !== undefined)
    throw new UsageError(`${given} is for applications, so leave it out of "new postgres"`);
  return options.update ? updatePostgresFolder(new Date()) : createPostgresFolder();
}

/** @throws {UsageError} if the cluster would refuse the names */
function chooseNames(options: NewOptions): { project: string; host: string } {
  const folder = basename(process.cwd()).toLowerCase();
  const project = options.project ?? folder.match(/[a-z0-9]+/g)?.join('-') ?? '';
  if (!/^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/.test(project)) {
    throw new UsageError(
      `"${options.project ?? folder}" cannot name the project: give --project up to 63 of a-z, 0-9 and inner dashes`,
    );
  }
  if (reservedNameProblem(`${project}-web.service`) !== null) {
    throw new UsageError(
      `names that begin with ${project}- belong to systemd or muster: choose another with --project`,
    );
  }
  const host = options.host ?? `${project}.localhost`;
  const problem = exactHostProblem(host);
  if (problem !== null) throw new UsageError(`--host ${host} ${problem}`);
  return { project, host };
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

function addWorker(value: string, earlier: readonly string[] = []): string[] {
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

/** The name of a database's unit is a DNS label, and a part of the path of its socket. */
const maxProjectWithDatabase = 50;

function assertTakesParts(stack: string, project: string): void {
  if (stack === 'static')
    throw new UsageError(
      'a static site runs no program, so it takes no --with, --migrate or --worker',
    );
  if (project.length > maxProjectWithDatabase)
    throw new UsageError(
      `with a database or a job, --project takes up to ${maxProjectWithDatabase} characters`,
    );
}

/** Writes all files or none, and replaces none. Returns their paths, and what is left to do. */
function writeTemplate({ units, ignore }: StackTemplate): { written: string[]; steps: string[] } {
  let isOwn = false;
  try {
    mkdirSync('units');
    isOwn = true;
    for (const [path, text] of units) {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text, { mode: templateFileMode(text) });
    }
    const written = [...units.keys()];
    if (ignore === undefined) return { written, steps: [] };
    if (writeUnlessPresent('.musterignore', ignore))
      return { written: [...written, '.musterignore'], steps: [] };
    const lines = ignore.trimEnd().replaceAll('\n', ' ');
    return { written, steps: [`Your .musterignore was kept. It should have the lines: ${lines}`] };
  } catch (cause) {
    if (isOwn) rmSync('units', { recursive: true, force: true });
    const { code, text } = describeFsError(cause);
    const message =
      code === 'EEXIST'
        ? '"units" exists already, and nothing was written: move it away, or use another folder'
        : `cannot write into ${process.cwd()}: ${text}`;
    throw new CommandFailedError(message, { cause });
  }
}

function writeUnlessPresent(path: string, text: string): boolean {
  try {
    writeFileSync(path, text, { flag: 'wx' });
    return true;
  } catch (error) {
    if (describeFsError(error).code === 'EEXIST') return false;
    throw error;
  }
}
