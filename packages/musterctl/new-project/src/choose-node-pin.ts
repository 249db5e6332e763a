import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { posix } from 'node:path';
import validRange from 'semver/ranges/valid.js';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { readIfPresent, readPackageJson } from './application-files.ts';
import type { PackageJson } from './application-files.ts';
import { downloadNodePin } from './download-node-pin.ts';
import {
  findPinnedPackages,
  isPastEndOfLife,
  knownNodePin,
  nodeVersionOf,
  replacePin,
} from './node-pin.ts';
import type { NodePin } from './node-pin.ts';
import { isWantedVersion, parseNodeVersion } from './node-version.ts';
import { fieldOf, readToml, stringsOf } from './parse-files.ts';
import { findWorkspace } from './workspace.ts';

interface WantedNode {
  readonly range: string;
  /** The file or option that asks for it. */
  readonly origin: string;
}

/** The names that nvm, asdf and mise accept in place of a version. */
const aliases = new Map([
  ['lts/gallium', '16'],
  ['lts/hydrogen', '18'],
  ['lts/iron', '20'],
  ['lts/jod', '22'],
  ['lts/krypton', '24'],
  ['lts/lithium', '26'],
  ['lts/*', '26'],
  ['lts', '26'],
  ['node', '26'],
  ['stable', '26'],
  ['latest', '26'],
]);

const readLines = (path: string): string => readIfPresent(path)?.replace(/#.*/g, '') ?? '';

/** A tool of mise has a version, a table with one, or a list of these whose first is the default. */
function readMise(path: string): string | undefined {
  const tools = fieldOf(readToml(path), 'tools');
  const [node] = [fieldOf(tools, 'node') ?? fieldOf(tools, 'nodejs')].flat();
  return stringsOf(fieldOf(node, 'version') ?? node)[0];
}

/** The files of version managers, in the order of preference, each with its reader. */
const versionFiles: [file: string, read: (path: string) => string | undefined][] = [
  ['.nvmrc', readLines],
  ['.node-version', readLines],
  ['.tool-versions', (path) => /^node(?:js)?[ \t]+(\S+)/m.exec(readLines(path))?.[1]],
  ['mise.toml', readMise],
  ['.mise.toml', readMise],
];

const manifestFields: ((manifest: PackageJson) => unknown)[] = [
  ({ volta }) => fieldOf(volta, 'node'),
  ({ devEngines }) => {
    const runtimes = [fieldOf(devEngines, 'runtime')].flat();
    const node = runtimes.find((each) => fieldOf(each, 'name') === 'node');
    return fieldOf(node, 'version');
  },
  ({ engines }) => engines?.['node'],
];

/** Returns the Node.js that the application in the working directory asks for, if any. */
export function readWantedNode(): WantedNode | null {
  const folders = [...new Set(['.', findWorkspace()?.top ?? '.'])];
  for (const [file, read] of versionFiles) {
    for (const origin of folders.map((folder) => posix.join(folder, file))) {
      const text = read(origin)?.trim().toLowerCase();
      if (text) return { range: parseNodeVersion(text) ?? aliases.get(text) ?? text, origin };
    }
  }
  for (const read of manifestFields) {
    for (const folder of folders) {
      const range = read(readPackageJson(folder));
      if (typeof range !== 'string') continue;
      const origin = posix.join(folder, 'package.json');
      return { range: aliases.get(range.toLowerCase()) ?? range, origin };
    }
  }
  return null;
}

/**
 * Chooses the runtime of a new project. It downloads only if no built-in release fits.
 * @param option - the value of `--node`
 */
export async function chooseNodePin(
  option: string | undefined,
  terminal: Terminal,
): Promise<{ pin: NodePin; notes: string[] }> {
  const wanted = option === undefined ? readWantedNode() : { range: option, origin: '--node' };
  const { range = '*', origin } = wanted ?? {};
  const isOfVersionFile = versionFiles.some(([file]) => origin?.endsWith(file));
  const understood = isOfVersionFile && range !== '*' ? parseNodeVersion(range) : validRange(range);
  if (understood === null) {
    throw new CommandFailedError(
      `${origin} has ${JSON.stringify(range)}, which cannot be read as versions of Node.js: correct it, or give one with --node`,
    );
  }

  let pin = knownNodePin(range);
  if (pin === null) {
    terminal.printError(
      `${origin} asks for Node.js ${range}, which is downloaded for its checksums. "--node 26" needs no download.`,
    );
    pin = await downloadNodePin(range, [], terminal);
  }

  const version = nodeVersionOf(pin) ?? '';
  const why = origin === undefined ? 'the default' : `as ${origin} asks`;
  const note = `The project brings Node.js ${version}, ${why}. OS updates do not patch it, but "musterctl new node --update" does.`;
  return { pin, notes: [note, ...versionWarnings(version)] };
}

/**
 * Moves the pin in the folder `units` to the newest release of its major version, or of `option`.
 * @returns the lines to print
 */
export async function updateNodePin(
  option: string | undefined,
  terminal: Terminal,
): Promise<string[]> {
  const files = readFilesWithPins();
  const old = files.flatMap(([, text]) => findPinnedPackages(text));
  const majors = new Set(old.flatMap((each) => nodeVersionOf([each])?.split('.', 1) ?? []));
  const [major] = majors;
  if (major === undefined) {
    throw new CommandFailedError(
      'no file in "units" pins a Node.js: run this beside the folder that "musterctl new node" wrote',
    );
  }
  if (majors.size > 1 && option === undefined) {
    throw new CommandFailedError(
      `the files in "units" pin Node.js ${[...majors].join(' and ')}: choose one for all with --node`,
    );
  }

  const pin = await downloadNodePin(option ?? major, old, terminal);
  const changed = files.filter(([, text]) => replacePin(text, pin) !== text);
  for (const [path, text] of changed) writeText(path, replacePin(text, pin));

  const version = nodeVersionOf(pin) ?? '';
  const runtime = `Node.js ${version} and npm ${pin.at(-1)?.version}`;
  if (changed.length === 0) return [`${runtime} are up to date.`, ...versionWarnings(version)];
  return [
    `Pinned ${runtime}, in place of Node.js ${nodeVersionOf(old)}:`,
    ...changed.map(([path]) => `  ${path}`),
    'Deploy that with "musterctl apply units".',
    ...versionWarnings(version),
  ];
}

function versionWarnings(version: string): string[] {
  const warnings: string[] = [];
  const wanted = readWantedNode();
  if (wanted && !isWantedVersion(version, wanted.range))
    warnings.push(`Warning: ${wanted.origin} asks for Node.js ${wanted.range}, not ${version}.`);
  if (isPastEndOfLife(version)) {
    warnings.push(
      `Warning: Node.js ${version} gets no more security fixes. Move on with "musterctl new node --update --node 26".`,
    );
  }
  return warnings;
}

function readFilesWithPins(): [path: string, text: string][] {
  if (!existsSync('units')) return [];
  return readdirSync('units', { recursive: true, encoding: 'utf8' })
    .filter((name) => /\.(?:service|conf|ya?ml)$/.test(name))
    .map((name) => `units/${name.replaceAll('\\', '/')}`)
    .toSorted()
    .map((path) => [path, readIfPresent(path) ?? '']);
}

function writeText(path: string, text: string): void {
  try {
    writeFileSync(path, text);
  } catch (cause) {
    const message = `cannot write ${path} (${describeFsError(cause).text}): correct that, and run this again`;
    throw new CommandFailedError(message, { cause });
  }
}
