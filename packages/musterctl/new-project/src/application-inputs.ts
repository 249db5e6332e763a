import { posix } from 'node:path';
import { messageOf, tryOrNull } from '@muster/core/runtime/errors';
import { decodeLeniently } from '@muster/core/text/decode-text';
import { escapeControls } from '@muster/core/text/printable';
import type { FileSystemReader } from '@muster/project-files/directory/file-tree';
import { hasNpmToken } from '@muster/files/sources/content-checks';

/** The file in `units` that says what `new` has made the units from. */
export const recordFileName = '.musterctl-new.json';

/** What `new` has copied from the application, by the name that a warning gives it. Null if absent. */
export type ApplicationInputs = Readonly<Record<string, string | null>>;

export const procfileWebInput = '"web" of the Procfile';
export const procfileOthersInput = 'the Procfile';
export const nodeInput = 'the version of Node.js';
export const packageManagerInput = 'the package manager';

export function scriptInput(name: string): string {
  return `"scripts.${name}" of package.json`;
}

const maxFileBytes = 1024 * 1024;

/** Returns a function that reads a file of the folder, or returns null if there is none. */
export function folderReader(
  tree: FileSystemReader,
  folder: string,
): (name: string) => string | null {
  const names = new Set(tree.list(folder).map(({ name }) => name));
  return (name) =>
    names.has(name) ? decodeLeniently(tree.read(`${folder}/${name}`, maxFileBytes)) : null;
}

function trimmedLines(text: string | null): string[] {
  const lines = (text ?? '').split('\n').map((line) => line.trim());
  return lines.filter((line) => line !== '' && !line.startsWith('#'));
}

function parseManifest(text: string | null) {
  const manifest = tryOrNull(() => JSON.parse(text ?? '{}'));
  if (manifest === null) throw new Error('package.json is not valid JSON');
  return manifest;
}

/**
 * Reads the inputs that the application has. Under `sync` its files are untrusted, so they are only
 * read through `tree`, and only compared.
 * @param folders - the application's folder, and then the root of its workspace, if it has one
 */
export function readApplicationInputs(
  tree: FileSystemReader,
  folders: readonly [string, ...string[]],
): Map<string, string> {
  const inputs: [string, string][] = [
    ...readCommandInputs(folderReader(tree, folders[0])),
    [nodeInput, folders.flatMap((each) => nodeWishes(folderReader(tree, each))).join('\n')],
    [packageManagerInput, packageManagerFiles(tree, folders.at(-1) ?? folders[0]).join(' ')],
  ];
  return new Map(inputs.filter(([, value]) => value !== ''));
}

/** Reads the inputs that are commands, from the Procfile and package.json. */
export function readCommandInputs(read: (name: string) => string | null): Map<string, string> {
  const procfile = trimmedLines(read('Procfile'));
  const isWeb = (line: string): boolean => /^web\s*:/.test(line);
  const scripts = Object.entries(parseManifest(read('package.json')).scripts ?? {});
  const inputs: [string, string][] = [
    [procfileWebInput, procfile.filter(isWeb).join('\n')],
    [procfileOthersInput, procfile.filter((line) => !isWeb(line)).join('\n')],
    ...scripts.map(([name, text]): [string, string] => [scriptInput(name), JSON.stringify(text)]),
  ];
  return new Map(inputs.filter(([, value]) => value !== ''));
}

function packageManagerFiles(tree: FileSystemReader, folder: string): string[] {
  const names = tree.list(folder).map(({ name }) => name);
  return names
    .filter((name) => /^(?:package-lock|pnpm-lock|yarn\.lock|bun\.lock)/.test(name))
    .sort();
}

/** Returns a line for each place that names a Node.js, which begins with the file and a colon. */
function nodeWishes(read: (name: string) => string | null): string[] {
  const { engines, devEngines, volta } = parseManifest(read('package.json'));
  const linesIn = (name: string, pattern: RegExp): string[] =>
    trimmedLines(read(name)).flatMap((line) => (pattern.test(line) ? `${name}: ${line}` : []));
  return [
    ...['.nvmrc', '.node-version'].flatMap((name) => linesIn(name, /./)),
    ...['.tool-versions', 'mise.toml', '.mise.toml'].flatMap((name) => linesIn(name, /^"?node/)),
    ...[engines?.node, devEngines?.runtime, volta?.node].flatMap((wish) =>
      wish === undefined ? [] : `package.json: ${JSON.stringify(wish)}`,
    ),
  ];
}

/** Returns the application's folder and the root of its workspace, as seen from its units. */
export function applicationFolders(units: string, root: unknown): [string, ...string[]] {
  const isAbove = typeof root === 'string' && /^\.\.(?:\/\.\.)+$/.test(root);
  return isAbove ? [`${units}/..`, `${units}/${root}`] : [`${units}/..`];
}

function changedInputs(
  recorded: ApplicationInputs,
  current: ReadonlyMap<string, string>,
): string[] {
  return Object.keys(recorded).filter((name) => recorded[name] !== (current.get(name) ?? null));
}

export function updateRemedy(directory: string): string {
  const application = posix.join(directory.replaceAll('\\', '/'), '..');
  return `run "musterctl new --update"${application === '.' ? '' : ` in ${application}`}`;
}

/** Warns of changes to an application that the units in the directories have not followed. */
export function staleUnitsWarnings(
  directories: readonly string[],
  tree: FileSystemReader,
): string[] {
  return directories
    .flatMap((directory) => {
      try {
        return staleInputWarnings(directory, tree, updateRemedy(directory));
      } catch (error) {
        return `cannot tell whether ${directory} still fits its application: ${messageOf(error)}`;
      }
    })
    .map((warning) => escapeControls(`warning: ${warning}`));
}

const maxWarnings = 10;

function staleInputWarnings(directory: string, tree: FileSystemReader, remedy: string): string[] {
  const text = folderReader(tree, directory)(recordFileName);
  const record = text === null ? {} : tryOrNull(() => JSON.parse(text));
  if (record === null) throw new Error(`${recordFileName} is not valid JSON`);
  const folders = applicationFolders(directory, record.template?.values?.root);

  const warnings: string[] = [];
  if (withholdsNpmrc(tree, directory, folders.at(-1) ?? folders[0])) {
    warnings.push(
      `the build does not get .npmrc, because .musterignore names it: ${remedy}, or write /.npmrc there to keep it so`,
    );
  }
  if (text === null) return warnings;

  const current = readApplicationInputs(tree, folders);
  for (const name of changedInputs(record.inputs ?? {}, current).slice(0, maxWarnings)) {
    const files = name === nodeInput ? filesThatDiffer(record.inputs[name], current.get(name)) : '';
    const what = `${name.slice(0, 100)}${files && ` in ${files}`}`;
    warnings.push(`${what} has changed, but the units have not followed: ${remedy}`);
  }
  return warnings;
}

function filesThatDiffer(recorded: unknown, current = ''): string {
  const before = new Set(trimmedLines(typeof recorded === 'string' ? recorded : ''));
  const after = new Set(trimmedLines(current));
  const lines = [...before, ...after].filter((line) => before.has(line) !== after.has(line));
  return [...new Set(lines.map((line) => line.split(':', 1)[0]))].join(' and ').slice(0, 100);
}

/** A .musterignore that 0.6.0 has stored lists `.npmrc`, even if there was no such file yet. */
function withholdsNpmrc(tree: FileSystemReader, directory: string, root: string): boolean {
  const scripts = tryOrNull(() => tree.list(`${directory}/scripts`));
  if (!scripts?.some(({ name }) => name === 'build-node.sh')) return false;
  const read = folderReader(tree, root);
  if (!trimmedLines(read('.musterignore')).includes('.npmrc')) return false;
  const npmrc = read('.npmrc');
  return npmrc !== null && !hasNpmToken('.npmrc', Buffer.from(npmrc));
}
