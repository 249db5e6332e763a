import { existsSync } from 'node:fs';
import { UsageError } from '@muster/cli-base/args/errors';
import type { Terminal } from '@muster/cli-base/output/terminal';
import type { ApplicationRequest, Choices } from './application-files.ts';
import { parseCronLine } from './cron-line.ts';
import { isWorkerType, readProcfile } from './procfile.ts';
import { readApplication } from './read-application.ts';
import type { TemplateRequest } from './stack-templates.ts';

export interface ApplicationProject {
  /** Everything that `fillStackTemplate` needs, as plain data. */
  readonly template: TemplateRequest;
  /** What was chosen and why, and the warnings. */
  readonly notes: readonly string[];
  /** See `Application.losses`. They are among the warnings too. */
  readonly losses: readonly string[];
  /** The Debian packages for `setup --install`. */
  readonly packages: readonly string[];
}

const databasePackages = { postgres: 'postgresql', redis: 'redis-server' };

/** The name of a database's unit is a DNS label, and a part of the path of its socket. */
const maxProjectWithDatabase = 50;

/** Reads the application in the working directory, and decides what its units are. It writes nothing. */
export async function planApplicationProject(
  request: ApplicationRequest,
  terminal: Terminal,
): Promise<ApplicationProject> {
  const { stack, project, host, databases, databaseVariables } = request;
  const { choices, notes } = addProcfile(request);
  assertTakesParts(choices);
  const application = await readApplication(choices, terminal);
  const { toExecLine, losses = [] } = application;

  const values = {
    root: '..',
    member: '',
    build: request.build,
    backup: true,
    hasEnvFile: existsSync('.env'),
    migrate: choices.migrate && toExecLine(choices.migrate),
    databaseVariables: databaseVariables
      .map((variable) => `GenerateSecret=${project}-db-url ${variable}`)
      .join('\n'),
    databaseFlags: databaseVariables.map((each) => ` --env=${each.split('=')[0]}`).join(''),
    ...application.values,
    check: request.check ?? application.values['check'] ?? '/',
  };
  const workers = choices.workers.map(toExecLine);
  const jobs = choices.jobs.map((job) => ({ ...job, command: toExecLine(job.command) }));
  const warnings = new Set(
    [...application.warnings, ...losses].map((warning) => `Warning: ${warning}`),
  );
  return {
    template: { stack, project, host, databases, parts: application.parts, values, workers, jobs },
    notes: [...application.notes, ...notes, ...exampleNotes(project), ...warnings],
    losses,
    packages: [...application.packages, ...databases.map((name) => databasePackages[name])],
  };
}

/** A fresh clone has no .env, so only its example shows that the program needs variables. */
function exampleNotes(project: string): string[] {
  const example = ['.env.example', '.env.template', '.env.sample'].find((name) => existsSync(name));
  if (example === undefined || existsSync('.env')) return [];
  return [`${example} lists variables. Set the needed ones: musterctl env set ${project} NAME`];
}

/** The options replace the Procfile's `release`, and add to its workers. */
function addProcfile(request: ApplicationRequest): { choices: Choices; notes: string[] } {
  const procfile = request.stack === 'static' ? new Map<string, string>() : readProcfile();
  const notes: string[] = [];
  const workers: string[] = [];
  let { migrate } = request;

  for (const [type, command] of procfile) {
    if (type === 'release' && migrate === undefined) {
      migrate = command;
      notes.push(`The migration is "release" of the Procfile: ${command}`);
    } else if (isWorkerType(type)) {
      workers.push(command);
      notes.push(`A background worker runs "${type}" of the Procfile: ${command}`);
    } else if (type !== 'web' && type !== 'release' && !request.workers.includes(command)) {
      notes.push(`Nothing runs "${type}" of the Procfile. If it is needed, add it with --worker.`);
    }
  }

  const choices = {
    ...request,
    hasPostgres: request.databases.includes('postgres'),
    migrate,
    workers: [...workers.filter((each) => !request.workers.includes(each)), ...request.workers],
    jobs: request.cronLines.map(parseCronLine),
  };
  return { choices, notes };
}

function assertTakesParts(choices: Choices): void {
  const { stack, project, databases, workers, jobs, migrate } = choices;
  if (choices.databaseVariables.length > 0 && !choices.hasPostgres)
    throw new UsageError('--db-variable needs --with postgres');
  if (choices.start !== undefined && ['static', 'php', 'container'].includes(stack))
    throw new UsageError(`the stack ${stack} has its own server, so it takes no --start`);
  if (databases.length + workers.length + jobs.length === 0 && migrate === undefined) return;

  if (stack === 'static')
    throw new UsageError(
      'a static site runs no program, so it takes no --with, --migrate, --worker or --cron',
    );
  if (project.length > maxProjectWithDatabase)
    throw new UsageError(
      `with a database or a job, --project takes up to ${maxProjectWithDatabase} characters`,
    );
}
