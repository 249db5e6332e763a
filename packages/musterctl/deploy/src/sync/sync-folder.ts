import { hash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { posix } from 'node:path';
import { previewPoolName } from '@muster/core/projects/previews';
import { manualPage } from '@muster/core/runtime/manual';
import { escapeControls } from '@muster/core/text/printable';
import { quoteWord } from '@muster/project-files/compose/unit-builder';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { fillTemplateText, readTemplateFolder } from '@muster/new-project/stack-templates';
import { installGitCommand } from './git.ts';
import { sshServerOf, withHostKeys } from './host-keys.ts';
import { tokenOriginOf } from './https-token.ts';
import { passedSyncFlags } from './sync-options.ts';
import type { SyncOptions } from './sync-project.ts';

export interface NewSyncOptions extends Partial<SyncOptions>, ConfirmOptions {
  readonly asDeployer?: string;
  readonly token?: boolean;
  readonly update?: boolean;
}

const folder = 'sync';
const settingsFile = `${folder}/muster.yaml`;
const knownHostsFile = `${folder}/known_hosts`;

/**
 * Adds a job and its timer to the folder "sync". The folder is a project of its own, so that a
 * commit can neither break its sync nor give it more rights. Returns the lines to print.
 */
export async function addSyncUnits(
  url: string,
  options: NewSyncOptions,
  terminal: Terminal,
): Promise<string[]> {
  assertDeployerOfEnvironment(options);
  if (options.token) tokenOriginOf(url);
  else if (options.tokenUser !== undefined) throw new UsageError('--token-user needs --token');
  const server = sshServerOf(url);
  const repository = nameFrom([/([^/:]*?)(?:\.git)?\/*$/.exec(url)?.[1]]).slice(0, 40) || 'git';
  const name = unitNameOf(repository, options);
  // Each repository can have such a folder, and their applies must not prune each other's units.
  const project = readProjectName() ?? nameFrom(['sync', repository]);
  // GitHub accepts a deploy key for only one repository.
  const suffix = `${repository}-${hash('sha256', url).slice(0, 6)}`;
  const key = server !== null && `sync-key-${suffix}`;
  const token = options.token && `sync-token-${suffix}`;
  const words = syncArguments(url, options).map(quoteWord);
  if (token) words.unshift('--token-file=${CREDENTIALS_DIRECTORY}/token');
  const values = { name, key, token, arguments: words.join(' ') };

  const files = new Map([[settingsFile, read(settingsFile) ?? `project: ${project}\n`]]);
  for (const [template, text] of readTemplateFolder(folder)) {
    const path = template.replace('NAME', name);
    const filled = fillTemplateText(text, { project, host: '', values });
    if (!options.update && (read(path) ?? filled) !== filled)
      throw new CommandFailedError(
        `${path} exists with other settings, and nothing was written: --update replaces it. To deploy the directory a second time, add --env NAME`,
      );
    files.set(path, filled);
  }
  if (server !== null) {
    const known = read(knownHostsFile) ?? '';
    files.set(knownHostsFile, await withHostKeys(known, server, terminal, options));
  }

  const written = writeChanged(files);
  if (written.length === 0) return [`The folder "${folder}" is up to date.`];
  return [
    `Wrote these files of the project ${project}:`,
    ...written.map((path) => `  ${path}`),
    '',
    ...(token ? [`Store a token that can read the repository: musterctl secret set ${token}`] : []),
    `Now run "musterctl apply ${folder}"${key ? ', which prints the key to add to the repository' : ''}.`,
    `If the servers lack git: ${installGitCommand}`,
    ...(options.asDeployer === undefined
      ? [
          `Whoever can push will be root on every machine. To avoid that, see ${manualPage('docs/guides/git.md')}`,
        ]
      : []),
  ];
}

/** An environment is a project of its own, which production's deployer may not change. */
function assertDeployerOfEnvironment({ env, asDeployer }: NewSyncOptions): void {
  if (env === undefined || asDeployer === undefined) return;
  if (asDeployer.startsWith(`${env}-`) || asDeployer.startsWith(previewPoolName(''))) return;
  throw new UsageError(
    `a deployer of ${asDeployer} cannot deploy the environment ${env}: say --as-deployer ${env}-${asDeployer}, and give that project limits`,
  );
}

/** The branch is no part of the name, because a project can follow only one. */
function unitNameOf(repository: string, { env, project, path = [] }: NewSyncOptions): string {
  const outside = path.find((each) => /^(?:\/|\.\.(?:\/|$))/.test(posix.normalize(each)));
  if (outside !== undefined)
    throw new UsageError(
      escapeControls(`--path ${outside} must begin at the top of the repository, like "units"`),
    );
  const folders = path.flatMap((each) => each.split('/')).filter((each) => each !== 'units');
  const parts = project === undefined ? [repository, ...folders] : [project];
  return nameFrom(['sync', ...new Set([env, ...parts])]).slice(0, 120);
}

function nameFrom(parts: readonly (string | undefined)[]): string {
  return (
    parts
      .join('-')
      .toLowerCase()
      .match(/[a-z0-9]+/g) ?? []
  ).join('-');
}

function syncArguments(url: string, options: NewSyncOptions): string[] {
  const flags = passedSyncFlags.flatMap(([option, flag]) =>
    [options[option] ?? []].flat().map((value) => {
      if (typeof value !== 'boolean') return `${flag}=${value}`;
      return value ? flag : flag.replace('--', '--no-');
    }),
  );
  return [...flags, '--', url];
}

/** Returns null for a new folder. @throws {CommandFailedError} if it is used for something else */
function readProjectName(): string | null {
  const [, project] = /^\s*project: *["']?([a-z0-9-]+)/m.exec(read(settingsFile) ?? '') ?? [];
  if (project !== undefined) return project;
  const names = existsSync(folder) ? accessing(folder, () => readdirSync(folder)) : [];
  if (names.every((name) => `${folder}/${name}` === knownHostsFile)) return null;
  throw new CommandFailedError(
    `the folder "${folder}" has other files, and nothing was written: run this in another directory, which need not be in the repository`,
  );
}

function writeChanged(files: ReadonlyMap<string, string>): string[] {
  const changed = [...files].filter(([path, text]) => read(path) !== text);
  accessing(folder, () => mkdirSync(folder, { recursive: true }));
  for (const [path, text] of changed) accessing(path, () => writeFileSync(path, text));
  return changed.map(([path]) => path);
}

function read(path: string): string | null {
  if (!existsSync(path)) return null;
  return accessing(path, () => readFileSync(path, 'utf8')).replaceAll('\r\n', '\n');
}

function accessing<T>(path: string, action: () => T): T {
  try {
    return action();
  } catch (cause) {
    throw new CommandFailedError(`cannot use ${path}: ${describeFsError(cause).text}`, { cause });
  }
}
