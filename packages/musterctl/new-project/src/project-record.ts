import { hash } from 'node:crypto';
import { posix } from 'node:path';
import { messageOf, tryOrNull } from '@muster/core/runtime/errors';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { diskFileReader } from '@muster/project-files/directory/disk-tree';
import { readIfPresent, readPackageJson } from './application-files.ts';
import type { ApplicationRequest } from './application-files.ts';
import {
  applicationFolders,
  nodeInput,
  packageManagerInput,
  procfileOthersInput,
  procfileWebInput,
  readApplicationInputs,
  recordFileName,
  scriptInput,
} from './application-inputs.ts';
import type { ApplicationInputs } from './application-inputs.ts';
import { readProcfile } from './procfile.ts';
import { fillStackTemplate } from './stack-templates.ts';
import type { TemplateRequest } from './stack-templates.ts';
import { isDevelopmentServer } from './start-command.ts';

/** What `new` has made the folder `units` from. With it, a later `new` tells edits from its own text. */
export interface ProjectRecord {
  readonly request: ApplicationRequest;
  readonly template: TemplateRequest;
  readonly inputs: ApplicationInputs;
  /** The checksums of the scripts as `new` wrote them, by their paths. */
  readonly scripts: Readonly<Record<string, string>>;
}

export const recordPath = `units/${recordFileName}`;

export const gitAttributesPath = 'units/.gitattributes';
export const gitAttributes =
  '# Scripts with the line ends of Windows cannot run.\n* text=auto eol=lf\n';

export function isScriptPath(path: string): boolean {
  return path.startsWith('units/scripts/');
}

export function ignoreFilePath({ values }: TemplateRequest): string {
  return posix.join('units', String(values['root'] ?? '..'), '.musterignore');
}

/** The checksum does not depend on the line ends, or on the project's name in paths. */
export function scriptChecksum(text: string, project: string): string {
  const paths = new RegExp(`/srv/${project}(?=-node|-npm|/\\.venv)`, 'g');
  return hash('sha256', text.replaceAll('\r\n', '\n').replace(paths, '/srv/my-app'));
}

export function scriptChecksums(template: TemplateRequest): Record<string, string> {
  const scripts = [...fillStackTemplate(template).units].filter(([path]) => isScriptPath(path));
  return Object.fromEntries(
    scripts.map(([path, text]) => [path, scriptChecksum(text, template.project)]),
  );
}

export function formatRecord(record: ProjectRecord): string {
  const about = 'musterctl new keeps this file, to change the units later. Commit it.';
  return `${JSON.stringify({ about, ...record }, null, 2)}\n`;
}

export function readRecord(): ProjectRecord | null {
  const text = readIfPresent(recordPath);
  if (text === null) return null;
  const { request, template, inputs, scripts } = tryOrNull(() => JSON.parse(text)) ?? {};
  const lists = [
    ...['databases', 'databaseVariables', 'workers', 'cronLines'].map((key) => request?.[key]),
    ...['databases', 'parts', 'workers', 'jobs'].map((key) => template?.[key]),
  ];
  const hasNames = [request, template].every((each) => /^[a-z0-9-]+$/.test(each?.project ?? ''));
  const hasRoot = /^\.\.(?:\/\.\.)*$/.test(template?.values?.root);
  if (lists.every(Array.isArray) && hasNames && hasRoot && inputs && scripts)
    return { request, template, inputs, scripts };
  throw new CommandFailedError(
    `${recordPath} is damaged: restore it, or delete it, so that "new" goes by the unit files`,
  );
}

/** Reads the inputs on which the units depend, in the working directory. */
export function readWatchedInputs(
  request: ApplicationRequest,
  template: TemplateRequest,
): ApplicationInputs {
  // Each build chooses the package manager anew, but not which one the units get.
  const shipsManager = String(template.values['buildOptions']).includes('--ship');
  const names = [
    ...(shipsManager ? [packageManagerInput] : []),
    ...(request.start === undefined ? startInputs(request.stack) : []),
    ...(request.stack === 'static' ? [] : [procfileOthersInput]),
    ...(template.parts.includes('node-build') ? [nodeInput, ...calledScripts(template)] : []),
  ];
  // The folder `units` need not exist yet.
  const [own, ...above] = applicationFolders('units', template.values['root']);
  const folders = [posix.normalize(own), ...above.map((each) => posix.normalize(each))] as const;
  try {
    const current = readApplicationInputs(diskFileReader(['.']), folders);
    return Object.fromEntries(names.map((name) => [name, current.get(name) ?? null]));
  } catch (cause) {
    throw new CommandFailedError(`cannot read the application: ${messageOf(cause)}`, { cause });
  }
}

/** Returns the places of the start command, up to the one that it is taken from. */
function startInputs(stack: string): string[] {
  if (['static', 'php', 'container'].includes(stack)) return [];
  if (stack !== 'node' && stack !== 'nextjs') return [procfileWebInput];
  const manifest = readPackageJson();
  const commands = [readProcfile().get('web'), manifest.scripts?.['start:prod']];
  const chosen = commands.findIndex(
    (each) => typeof each === 'string' && !isDevelopmentServer(each, manifest),
  );
  const names = [procfileWebInput, scriptInput('start:prod'), scriptInput('start')];
  return chosen === -1 ? names : names.slice(0, chosen + 1);
}

/** The scripts that the units call decide whether the build can leave out the devDependencies. */
function calledScripts({ values, workers, jobs }: TemplateRequest): string[] {
  if (!values['omitDev']) return [];
  const lines = [values['start'], values['migrate'], ...workers, ...jobs.map((job) => job.command)];
  const words = new Set(lines.join(' ').split(/[\s;&|"]+/));
  const names = Object.keys(readPackageJson().scripts ?? {});
  return names.filter((name) => words.has(name)).map(scriptInput);
}
