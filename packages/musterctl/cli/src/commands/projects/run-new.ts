import { statSync } from 'node:fs';
import { basename } from 'node:path';
import { readEnabledUnits } from '@muster/project-files/directory/read-enabled-units';
import { exactHostProblem } from '@muster/core/model/route';
import { tryOrNull } from '@muster/core/runtime/errors';
import { reservedNameProblem } from '@muster/core/unit-file/reserved-names';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import type { Terminal } from '@muster/cli-base/output/terminal';
import type { ApplicationRequest } from '@muster/new-project/application-files';
import {
  addToApplicationProject,
  findExistingRequest,
  updateApplicationProject,
} from '@muster/new-project/change-application-project';
import { updateNodePin } from '@muster/new-project/choose-node-pin';
import { detectStack, nothingFoundMessage } from '@muster/new-project/detect-stack';
import { findDockerfile } from '@muster/new-project/find-dockerfile';
import { createPostgresFolder, updatePostgresFolder } from '@muster/new-project/postgres-folder';
import type { DatabaseName } from '@muster/new-project/stack-templates';
import { assertNoSettings, writeUnitsProject } from '@muster/new-project/units-folder';
import {
  assertNoUnitsFolder,
  writeApplicationProject,
} from '@muster/new-project/write-application-project';
import type { NewSyncOptions } from '@muster/deploy/sync/sync-folder';

export interface NewOptions extends NewSyncOptions {
  readonly project?: string;
  readonly host?: string;
  readonly with?: readonly DatabaseName[];
  readonly start?: string;
  readonly migrate?: string;
  readonly worker?: readonly string[];
  readonly cron?: readonly string[];
  readonly check?: string;
  readonly dbVariable?: readonly string[];
  readonly dockerfile?: string;
  readonly build?: boolean;
  readonly force?: boolean;
  readonly node?: string;
  readonly update?: boolean;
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

/** Does what `musterctl new` is asked to do, and returns the lines to print. */
export async function runNew(
  named: string | undefined,
  options: NewOptions,
  context: CommandContext,
): Promise<string[]> {
  const { terminal } = context;
  if (named !== undefined) assertOptionsFit(named, options);
  if (named === 'postgres') return writePostgres(options);
  if (named === 'sync') return writeSync(options, terminal);
  if (options.update) return update(named, options, terminal);
  if (named === 'units') return writeUnits(options);
  const existing = additionOptions.some((name) => name in options) ? findExistingRequest() : null;
  if (existing !== null) return add(existing, named, options, context);
  if (named !== undefined) return writeApplicationProject(requestOf(named, options), context);

  assertNoSettings();
  const { stack, what, evidence, needsBuildOption } = await detectStack(
    'start' in options,
    terminal,
  );
  assertOptionsFit(stack, options);
  if (stack === 'units') return writeUnits(options);
  assertNoUnitsFolder();
  terminal.print(`Found ${what}, for the stack ${stack}: ${evidence}.`);
  const detected = needsBuildOption ? { build: true, ...options } : options;
  return writeApplicationProject({ ...requestOf(stack, detected), isDetected: true }, context);
}

/** The stacks that a machine can build, and whether it does so unless an option says otherwise. */
const buildsByDefault = new Map([
  ['node', true],
  ['nextjs', true],
  ['django', true],
  ['python', true],
  ['static', false],
  ['binary', false],
]);

function assertOptionsFit(stack: string, { build, node, dockerfile }: NewOptions): void {
  if (dockerfile !== undefined && stack !== 'container')
    throw new UsageError('--dockerfile is only for "new container"');
  if (dockerfile !== undefined && !tryOrNull(() => statSync(dockerfile))?.isFile())
    throw new UsageError(`${dockerfile} is not a file: give --dockerfile the path of a Dockerfile`);
  if (build !== undefined && !buildsByDefault.has(stack)) {
    const stacks = [...buildsByDefault.keys()].join(', ');
    throw new UsageError(`--${build ? '' : 'no-'}build is only for ${stacks}`);
  }
  if (node !== undefined && !pinsNode(stack, build))
    throw new UsageError('--node is only for node, nextjs and static, without --no-build');
}

function pinsNode(stack: string, build: boolean | undefined): boolean {
  return build !== false && ['node', 'nextjs', 'static'].includes(stack);
}

async function update(
  named: string | undefined,
  options: NewOptions,
  terminal: Terminal,
): Promise<string[]> {
  const given = givenApplicationOption(options);
  if (given !== undefined)
    throw new UsageError(`--update adds nothing, so leave out ${given}, or run it separately`);
  const existing = findExistingRequest();
  const { node, force = false } = options;
  // "new node --update" is also the command for the Node.js of nextjs and static.
  const isForNode = pinsNode(named ?? 'node', options.build);
  if (existing !== null && (isForNode || named === existing.stack))
    return updateApplicationProject(existing, { node, force }, terminal);
  if (isForNode) return updateNodePin(node, terminal);
  throw new UsageError(
    `--update is only for node, nextjs, postgres and sync, or beside the folder "units" that "new ${named ?? 'node'}" has written`,
  );
}

const additionOptions = ['with', 'start', 'migrate', 'worker', 'cron', 'check', 'dbVariable'];

/** The options that made the folder may be repeated, but cannot change it. */
function add(
  existing: ApplicationRequest,
  stack: string | undefined,
  options: NewOptions,
  context: CommandContext,
): Promise<string[]> {
  const given = { ...options, stack };
  for (const key of ['stack', 'project', 'host', 'build', 'dockerfile'] as const) {
    if (given[key] === undefined || given[key] === existing[key]) continue;
    const has =
      key === 'build'
        ? `${existing.build ? 'with' : 'without'} a build`
        : `with another ${key} (${existing[key] ?? 'the default'})`;
    throw new CommandFailedError(
      `"units" exists already, ${has}, and nothing was written: leave that out to add to it, or move it away`,
    );
  }
  if (options.node !== undefined && options.node !== existing.node)
    throw new UsageError('an addition keeps the Node.js: change it with "new --update --node"');
  const { project, host } = existing;
  const additions = requestOf(existing.stack, { ...options, project, host });
  return addToApplicationProject(existing, additions, context);
}

function writeUnits(options: NewOptions): string[] {
  assertNoSettings();
  const folder = readEnabledUnits();
  if (folder === null) throw new UsageError(nothingFoundMessage());

  const { project: _project, ...others } = options;
  const given = givenApplicationOption(others);
  if (given !== undefined)
    throw new UsageError(`${given} is for applications, so leave it out, or name a stack`);
  return writeUnitsProject(folder, chooseNames(options).project);
}

function requestOf(stack: string, options: NewOptions): ApplicationRequest {
  const { start, migrate, check, node, dockerfile } = options;
  return {
    stack,
    ...chooseNames(options),
    databases: options.with ?? [],
    databaseVariables: options.dbVariable ?? [],
    start,
    migrate,
    workers: options.worker ?? [],
    cronLines: options.cron ?? [],
    check,
    build: options.build ?? buildsByDefault.get(stack) ?? false,
    dockerfile: stack === 'container' ? (dockerfile ?? findDockerfile()) : undefined,
    node,
    force: options.force ?? false,
  };
}

const applicationOptions = new Map([
  ['project', '--project'],
  ['host', '--host'],
  ['with', '--with'],
  ['start', '--start'],
  ['migrate', '--migrate'],
  ['worker', '--worker'],
  ['cron', '--cron'],
  ['check', '--check'],
  ['dbVariable', '--db-variable'],
  ['dockerfile', '--dockerfile'],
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
