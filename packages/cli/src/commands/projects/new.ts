import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { describeFsError } from '@muster/project-files';
import { Argument, InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { manualPage, reservedNameProblem } from '@muster/core';
import { routeHostProblem } from '@muster/core/routes';
import { CommandFailedError, UsageError } from '../../args/errors.ts';
import { parseProjectName } from '../../args/option-values.ts';
import type { CommandContext } from '../../connection/context.ts';
import { createPostgresFolder, updatePostgresFolder } from '../../projects/postgres-folder.ts';
import { readApplication } from '../../projects/read-application.ts';
import {
  databaseNames,
  fillStackTemplate,
  stackNames,
  templateFileMode,
} from '../../projects/stack-templates.ts';
import type { DatabaseName, StackTemplate } from '../../projects/stack-templates.ts';

interface NewOptions {
  readonly project?: string;
  readonly host?: string;
  readonly with?: readonly DatabaseName[];
  readonly migrate?: string;
  readonly worker?: readonly string[];
  readonly check?: string;
  readonly dbVariable?: readonly string[];
  readonly update?: boolean;
}

export function defineNewVerb(verb: Command, { terminal }: CommandContext): void {
  verb
    .description('write a folder "units" that deploys the application in this folder')
    .addArgument(
      new Argument('<stack>', 'the kind of application, or postgres').choices([
        ...stackNames,
        'postgres',
      ]),
    )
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
    .option('--update', 'renew the units and scripts in the folder "postgres"')
    .action((stack: string, options: NewOptions) => {
      const lines = stack === 'postgres' ? writePostgres(options) : writeStack(stack, options);
      terminal.print(lines.join('\n'));
    });
}

function writeStack(stack: string, options: NewOptions): string[] {
  if (options.update) throw new UsageError('--update is only for "new postgres"');
  const { project, host } = chooseNames(options);
  const { with: databases = [], migrate, worker: workers = [], dbVariable = [] } = options;
  const hasPostgres = databases.includes('postgres');
  if (databases.length + workers.length > 0 || migrate !== undefined)
    assertTakesParts(stack, project);
  if (dbVariable.length > 0 && !hasPostgres)
    throw new UsageError('--db-variable needs --with postgres');

  const application = readApplication(stack, { project, hasPostgres, migrate, workers });
  const values = {
    ...application.values,
    check: options.check ?? (stack === 'django' ? '/admin/login/' : '/'),
    databaseVariables: dbVariable
      .map((variable) => `GenerateSecret=${project}-db-url ${variable}`)
      .join('\n'),
    databaseFlags: dbVariable.map((variable) => ` --env=${variable.split('=')[0]}`).join(''),
  };
  const template = fillStackTemplate({ ...application, stack, project, host, databases, values });

  const { written, steps } = writeTemplate(template);
  steps.push(...new Set(application.warnings.map((warning) => `Warning: ${warning}`)));
  const install = template.packages && ` --install ${template.packages}`;
  return [
    `Wrote the project ${project} for https://${host}/:`,
    ...written.map((path) => `  ${path}`),
    '',
    'Check these, and then run "musterctl apply units":',
    ...[...template.notes.trimEnd().split('\n'), ...steps].map((step) => `- ${step}`),
    '',
    `If the cluster is not set up for it yet: musterctl setup HOST...${install}`,
    `A cluster that was made by hand also needs a proxy: see ${manualPage('docs/guides/https.md')}`,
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

function writePostgres(options: NewOptions): string[] {
  const given = Object.keys(options).find((name) => applicationOptions.has(name));
  if (given !== undefined)
    throw new UsageError(
      `${applicationOptions.get(given)} is for applications, so leave it out of "new postgres"`,
    );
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
  const problem = routeHostProblem(host);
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
