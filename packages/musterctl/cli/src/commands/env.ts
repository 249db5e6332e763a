import { isUtf8 } from 'node:buffer';
import type { Command } from 'commander';
import { projectNamePattern } from '@muster/core/model/project';
import { previewPoolName } from '@muster/core/projects/previews';
import { pointsToLocalMachine, variableProblem } from '@muster/core/projects/project-variables';
import { escapeControls } from '@muster/core/text/printable';
import { encryptionToolOf } from '@muster/core/unit-file/encrypted-variables';
import type { VariablesPatch, VariablesWrittenBody } from '@muster/protocol/bodies';
import { UsageError } from '@muster/cli-base/args/errors';
import { readSecret } from '@muster/cli-base/args/read-secret';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { parseEnvironmentName } from '@muster/artifacts/environments/environment-options';
import { readDotenv } from '@muster/artifacts/environments/read-dotenv';
import { printList, withListOptions } from '../lists/list.ts';
import type { Columns, ListOptions } from '../lists/list.ts';
import { textFormatOption } from '@muster/cli-base/output/print-data';
import type { WaitOptions } from '@muster/cli-base/progress/poll-operation';
import { followCredentialValue } from './credential.ts';

interface ProjectOptions {
  readonly env?: string;
}

interface ChangeOptions extends ProjectOptions, WaitOptions {
  readonly restart: boolean;
  readonly force?: boolean;
  readonly discardPrevious?: boolean;
}

type Variables = VariablesPatch['variables'];

const fields = ['name'];
const columns: Columns<{ readonly name: string }> = {
  cells: { name: ({ name }) => name },
  normal: fields,
  wide: fields,
  nameOf: ({ name }) => name,
};

export function defineEnvVerb(env: Command, context: CommandContext): void {
  env.description('manage the environment variables of a project');
  withListOptions(withProject(env.command('list')), fields)
    .description('list the variables, without their values')
    .action(async (project: string, options: ListOptions & ProjectOptions) => {
      const { variables, warnings } = await context
        .connect()
        .variables(projectOf(project, options));
      warn(context, warnings);
      await printList(context, columns, options, variables);
    });
  withChangeOptions(env.command('set'))
    .description('set variables, and restart the units that load them')
    .argument('<variables...>', 'NAME=VALUE, or one NAME whose value comes from standard input')
    .action(async (project: string, words: string[], options: ChangeOptions) =>
      change(context, options, projectOf(project, options), {
        variables: await readAssignments(context, words),
      }),
    );
  withChangeOptions(env.command('unset'))
    .description('remove variables, and restart the units that load them')
    .argument('<names...>', 'names of variables')
    .action((project: string, names: string[], options: ChangeOptions) => {
      const variables = checked(names.map((name) => ({ name, value: null })));
      return change(context, options, projectOf(project, options), { variables });
    });
  withChangeOptions(env.command('import'))
    .description('set the variables of a .env file, and keep all others')
    .argument('[file]', 'a file in the syntax of dotenv (default: standard input)')
    .option('--force', 'accept values that are still encrypted')
    .action(async (project: string, file: string | undefined, options: ChangeOptions) =>
      change(context, options, projectOf(project, options), {
        variables: await readImport(context, options, file),
        isImport: true,
      }),
    );
}

function withProject(command: Command): Command {
  return command
    .argument('<project>', 'name of a project')
    .option(
      '--env <name>',
      'the environment, such as staging (default: production)',
      parseEnvironmentName,
    );
}

function withChangeOptions(command: Command): Command {
  return withProject(command)
    .option('--no-restart', 'units get the change at their next start')
    .option('--no-block', 'do not wait for the restarts')
    .option('--discard-previous', 'do not keep the present values for a rollback, as after a leak')
    .addOption(textFormatOption());
}

/** The error does not quote the word, which is `NAME=VALUE` if the project was forgotten. */
function projectOf(word: string, { env }: ProjectOptions): string {
  if (projectNamePattern.test(word)) return env === undefined ? word : `${env}-${word}`;
  throw new UsageError('the first argument must be the name of a project, with a-z, 0-9 and "-"');
}

function checked(variables: Variables): Variables {
  for (const [index, { name, value }] of variables.entries()) {
    const problem = variableProblem(name, value ?? '');
    if (problem !== null) throw new UsageError(`variable ${index + 1} ${problem}`);
  }
  return variables;
}

async function readAssignments(context: CommandContext, words: string[]): Promise<Variables> {
  const variables = words.map((word) => {
    const [name = '', ...parts] = word.split('=');
    return { name, value: parts.length === 0 ? null : parts.join('=') };
  });
  const name = variables.find(({ value }) => value === null)?.name;
  if (name !== undefined && words.length > 1)
    throw new UsageError(
      'write each variable as NAME=VALUE, or give one NAME to be asked for its value',
    );
  checked(variables);
  if (name === undefined) return variables;
  const bytes = await readSecret(name, '-');
  if (!isUtf8(bytes))
    throw new UsageError(`the value of ${name} is not UTF-8: encode it, for example in base64`);
  const value = bytes.toString();
  // If the program that feeds the pipe fails, its empty output must not erase a password.
  if (value.trim() === '')
    throw new UsageError(
      `the value of ${name} is empty, and was not stored: write ${name}= if you mean it`,
    );
  if (/^.*\r?\n$/.test(value))
    warn(context, [`${name} ends with a line break: to avoid that, pipe it from "printf %s"`]);
  return checked([{ name, value }]);
}

async function readImport(
  context: CommandContext,
  { force }: ChangeOptions,
  file = '-',
): Promise<Variables> {
  if (file === '-' && process.stdin.isTTY)
    throw new UsageError('name the file to import, such as .env');
  const content = await readSecret('.env', file, 'the list of variables');
  const source = file === '-' ? 'standard input' : escapeControls(file);
  const tool = encryptionToolOf(content);
  if (tool !== null && force !== true)
    throw new UsageError(
      `${source} is still encrypted with ${tool}: decrypt it, or say --force\nNothing was imported.`,
    );

  const { variables, warnings, refusal } = readDotenv(content);
  if (refusal !== undefined)
    throw new UsageError(
      `line ${refusal.line} of ${source} ${refusal.problem}\nNothing was imported.`,
    );
  if (variables.size === 0) throw new UsageError(`${source} has no variables`);
  warn(context, warnings);
  return [...variables].map(([name, value]) => ({ name, value }));
}

async function change(
  context: CommandContext,
  options: ChangeOptions,
  project: string,
  patch: VariablesPatch,
): Promise<void> {
  const how = { restart: options.restart, keepPrevious: options.discardPrevious !== true };
  const written = await context.connect().changeVariables(project, { ...patch, ...how });
  for (const line of describeChange(project, patch, written)) context.printText(line);
  if (written.hasUnits) return followCredentialValue(context, options, written);
  warn(context, written.warnings);
  await context.printResult(
    written,
    project.startsWith(previewPoolName(''))
      ? `The variables are kept in the secret ${written.name}.`
      : `${project} is not deployed yet. Its variables are kept in the secret ${written.name}.`,
  );
}

function describeChange(
  project: string,
  { variables, isImport }: VariablesPatch,
  { added, changed, removed, skipped }: VariablesWrittenBody,
): string[] {
  const missing = variables
    .filter(({ name, value }) => value === null && !removed.includes(name))
    .map(({ name }) => name);
  const local = variables
    .filter(
      ({ name, value }) => isImport && !skipped.includes(name) && pointsToLocalMachine(value ?? ''),
    )
    .map(({ name }) => name);
  const line = (label: string, names: readonly string[], ...notes: string[]): string[] =>
    names.length === 0
      ? []
      : [`${label}: ${names.join(', ')}`, ...notes.map((note) => `  ${note}`)];
  return [
    ...line('Added', added),
    ...line('Changed', changed),
    ...line('Removed', removed),
    ...line('Not set', missing),
    ...line(
      'Left out',
      skipped,
      `These keep their values for production. To override one: musterctl env set ${project} NAME`,
    ),
    ...line(
      'Pointing to the local machine',
      local,
      '"new --with" overrides the variables of its databases, such as DATABASE_URL and DB_HOST. Change any other address with "musterctl env set".',
    ),
  ];
}

function warn({ terminal }: CommandContext, warnings: readonly string[]): void {
  for (const warning of warnings) terminal.printError(`warning: ${escapeControls(warning)}`);
}
