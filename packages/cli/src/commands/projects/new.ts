import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname } from 'node:path';
import { describeFsError } from '@muster/project-files';
import { Argument } from 'commander';
import type { Command } from 'commander';
import { manualPage, reservedNameProblem, succeeds } from '@muster/core';
import { routeHostProblem } from '@muster/core/routes';
import { CommandFailedError, UsageError } from '../../args/errors.ts';
import { parseProjectName } from '../../args/option-values.ts';
import type { CommandContext } from '../../connection/context.ts';
import { fillStackTemplate, stackNames } from '../../projects/stack-templates.ts';
import type { StackTemplate } from '../../projects/stack-templates.ts';

interface NewOptions {
  readonly project?: string;
  readonly host?: string;
}

export function defineNewVerb(verb: Command, { terminal }: CommandContext): void {
  verb
    .description('write a folder "units" that deploys the application in this folder')
    .addArgument(new Argument('<stack>', 'the kind of application').choices(stackNames))
    .option('--project <name>', "the project (default: this folder's name)", parseProjectName)
    .option('--host <name>', 'the host name of its route (default: PROJECT.localhost)')
    .action((stack: string, options: NewOptions) => {
      const { project, host } = chooseNames(options);
      const template = fillStackTemplate(stack, project, host);
      const { written, steps } = writeTemplate(template);
      if (stack === 'node' && !hasNodeEntryPoint()) {
        steps.push(
          `"node ." finds neither "main" of package.json nor index.js here. Set ExecStart= in units/${project}-web@.service.`,
        );
      }
      terminal.print(
        [
          `Wrote the project ${project} for https://${host}/:`,
          ...written.map((path) => `  ${path}`),
          '',
          'Before you run "musterctl apply units":',
          ...[...template.notes.trimEnd().split('\n'), ...steps].map((step) => `- ${step}`),
          `- Unless "musterctl setup" has made it, the cluster needs a proxy: see ${manualPage('docs/guides/https.md')}`,
        ].join('\n'),
      );
    });
}

/** @throws {UsageError} if the cluster would refuse the names */
function chooseNames(options: NewOptions): Required<NewOptions> {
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

function hasNodeEntryPoint(): boolean {
  const folder = `${process.cwd()}/`;
  return succeeds(() => createRequire(folder).resolve(folder));
}

/** Writes all files or none, and replaces none. Returns their paths, and what is left to do. */
function writeTemplate({ units, ignore }: StackTemplate): { written: string[]; steps: string[] } {
  let isOwn = false;
  try {
    mkdirSync('units');
    isOwn = true;
    for (const [path, text] of units) {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text);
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
