import { isAbsolute, relative } from 'node:path';
import { bundlesNamedIn } from '@muster/core/files/bundle-lines';
import { groupBy } from '@muster/core/runtime/group-by';
import { serializeUnitFile } from '@muster/core/unit-file/parser';
import { reservedNameProblem } from '@muster/core/unit-file/reserved-names';
import { checkUnitName } from '@muster/core/unit-file/unit-name';
import type { OptionWithLocation } from '@muster/project-files/directory/merge-options';
import type { DirectoryProblem, FileLocation } from '@muster/project-files/directory/problems';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import type { Environment } from '@muster/project-files/environments/environment';
import { isNamedAfterPath } from '@muster/project-files/environments/read-production';
import { optionKey, unitListOption } from '@muster/project-files/environments/rename-option';
import {
  effectiveOptions,
  expandUnitSpecifiers,
  fixedPortsOf,
  hostPathsOf,
} from '@muster/project-files/environments/unit-resources';
import { libraryTest } from '@muster/files/sources/content-checks';
import type { XFilesDigestWriter } from '../files/files-resolver.ts';
import { displayPath } from '../files/local-bundle.ts';
import type { LocalBundle } from '../files/local-bundle.ts';
import {
  describeMention,
  findProductionMentions,
  indexOfWord,
  isSharedPath,
  otherPathRemedy,
} from './production-mentions.ts';

type Ports = Parameters<typeof findProductionMentions>[2];
type Finding = readonly [place: FileLocation, message: string];

interface ScannedFile {
  readonly type: 'file';
  readonly path: string;
  readonly size: number;
  readonly read: () => Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
}

export type ScannedEntry =
  ScannedFile | { readonly type: 'link'; readonly path: string; readonly target: string };

/** The files below a path, which are searched for the names of production. */
export interface ScannedFiles {
  readonly path: string;
  readonly entries: readonly ScannedEntry[];
}

/**
 * Returns the lines of renamed units, and of the files that they ship, that would touch production.
 * @param binder - reads the files that the units ship
 * @param built - the sources of `build:`, which are checked in place of its output
 */
export async function findEnvironmentProblems(
  environment: Environment,
  units: readonly DirectoryUnit[],
  binder: XFilesDigestWriter,
  built: { bundle: LocalBundle; units: readonly DirectoryUnit[] } | null = null,
): Promise<DirectoryProblem[]> {
  const all = new Set(units.flatMap(fixedPortsOf));
  const findings: Finding[] = [];
  const portsByBundle = new Map<string, number[]>();
  for (const unit of units) {
    const own = fixedPortsOf(unit);
    findings.push(...unitFindings(unit, environment, { all, own: new Set(own) }));
    const digests = bundlesNamedIn(serializeUnitFile(await binder.unit(unit)));
    if (built?.units.includes(unit)) digests.push(built.bundle.manifest.digest);
    for (const digest of digests) {
      const ofOthers = portsByBundle.get(digest) ?? own;
      const common = own.filter((port) => ofOthers.includes(port));
      portsByBundle.set(digest, common);
    }
  }
  for (const bundle of [...binder.bundles.values(), ...(built === null ? [] : [built.bundle])]) {
    const own = new Set(portsByBundle.get(bundle.manifest.digest));
    if (bundle.path === undefined) continue;
    const files = { path: bundle.path, entries: scannedEntriesOf(bundle) };
    findings.push(...(await fileFindings(files, environment, { all, own })));
  }
  return asProblems(findings);
}

/** Checks the files from which an image is built, because its layers cannot be read. */
export async function findImageContextProblems(
  environment: Environment,
  units: readonly DirectoryUnit[],
  context: ScannedFiles,
): Promise<DirectoryProblem[]> {
  // Inside a container, the ports of localhost are its own.
  const ports = { all: new Set(units.flatMap(fixedPortsOf)), own: environment.production.ports };
  return asProblems(await fileFindings(context, environment, ports));
}

/** A line is reported once, although several checks and all instances of a template find it. */
function asProblems(findings: readonly Finding[]): DirectoryProblem[] {
  const byLine = groupBy(findings, ([{ path, line }]) => `${path}:${line}`);
  return [...byLine.values()].map(([[{ path, line }, message]]) => ({
    kind: 'invalid',
    path,
    line,
    message,
  }));
}

function unitFindings(unit: DirectoryUnit, environment: Environment, ports: Ports): Finding[] {
  const { name, production } = environment;
  const wrongName = isNamedAfterPath(unit.name)
    ? 'an environment cannot rename a mount or swap unit: link this file to /dev/null in an overlay'
    : checkUnitName(unit.name);
  if (wrongName !== null) return [[{ path: unit.path, line: null }, wrongName]];
  const options = effectiveOptions(unit);
  const ofLines = options.flatMap((written) => {
    const option = { ...written, value: expandUnitSpecifiers(unit.name, written.value) };
    const messages = [
      unsupportedLine(option, options, environment) ?? [],
      foreignUnits(option, environment),
      mentionsInLine(option, environment, ports),
    ];
    return messages.flat().map((message): Finding => [option, message]);
  });
  const ofPaths = hostPathsOf(unit).flatMap(([path, option]): Finding[] => {
    const isOwn = path.split(/[^a-z0-9]/).includes(name) && !production.paths.has(path);
    if (isOwn || isSharedPath(path, environment)) return [];
    const problem = `${path} may be production's`;
    return [
      [option, describeMention({ name: path, problem, remedy: otherPathRemedy(environment) })],
    ];
  });
  return [...ofLines, ...ofPaths];
}

const maxUserNameLength = 31;

function unsupportedLine(
  option: OptionWithLocation,
  all: readonly OptionWithLocation[],
  { name: environment, prefix, shared }: Environment,
): string | null {
  const { name, value } = option;
  if (optionKey(option) === 'X-Fleet Proxy')
    return 'a cluster has one proxy for all environments: put this unit into a project of its own';
  if (name === 'ImportCredential' && !shared.has(`credential:${value}`))
    return `an environment cannot rename this secret: use LoadCredential=, or say --share credential:${value}`;
  if (name === 'User' && value.startsWith(prefix) && value.length > maxUserNameLength)
    return `the user ${value} has more than ${maxUserNameLength} characters: shorten its name, or that of the environment`;
  if (!name.startsWith('Exec')) return null;
  const hasFlag = all.some((each) => /--env[\s=]/.test(each.value));
  if (/\bmusterctl\s.*\b(?:sync|apply|deploy)\b/.test(value) && !hasFlag)
    return `this command would deploy production: add --env ${environment} in an overlay, or link the unit to /dev/null there`;
  const isNamed = new RegExp(`\\s(?:-p|--project-name)[\\s=]+(?:${prefix}|..MUSTER_PREFIX)`).test(
    value,
  );
  if (/\b(?:docker|podman)[\s-]compose\b/.test(value) && !isNamed)
    return "Compose would take production's containers: add --project-name %p";
  return null;
}

/** With these options, a unit starts, stops or displaces the unit that it names. */
const controllingOption =
  /^(?:Unit (?:Conflicts|OnSuccess|Upholds|Propagates\w+)|Install RequiredBy|\w+ (?:Unit|Service|Sockets)|X-Fleet Replaces)$/;

function foreignUnits(option: OptionWithLocation, environment: Environment): string[] {
  const { prefix, shared, production } = environment;
  const key = optionKey(option);
  if (!unitListOption.test(key)) return [];
  return option.value
    .split(/[\s"]+/)
    .filter((name) => name !== '' && !name.startsWith(prefix) && !shared.has(name))
    .filter((name) => reservedNameProblem(name) === null)
    .filter((name) => production.names.has(name) || controllingOption.test(key))
    .map((name) => {
      const problem = `${option.name}= acts on ${name}, which is outside of the environment`;
      return describeMention({ name, problem, remedy: 'replace this file in an overlay' });
    });
}

/** These options are prose, or have paths in a container. `hostPathsOf` checks their sources. */
const unscannedOption = /^(?:Description|Documentation|Volume|Mount|Files|Assets|Tree|Route\w*)$/;

const variable = '${MUSTER_PREFIX}';

function mentionsInLine(option: OptionWithLocation, environment: Environment, ports: Ports) {
  const { name, value } = option;
  if (unscannedOption.test(name)) return [];
  const text = name === 'PodmanArgs' ? `podman ${value}` : value;
  const mentions = findProductionMentions(text, environment, ports).map((mention) =>
    // systemd expands variables only in commands.
    /^(?:Exec|PodmanArgs|Check)/.test(name)
      ? mention
      : {
          ...mention,
          remedy: `in an overlay, ${mention.remedy.replace(variable, environment.prefix)}`,
        },
  );
  const hosts = [...environment.production.hosts]
    .filter((host) => host.includes('.') && !environment.shared.has(host))
    .filter((host) => indexOfWord(value, host, /[\w.@-]/) >= 0)
    .map((host) => ({
      name: host,
      problem: `${host} belongs to production`,
      remedy: "in an overlay, write the environment's host",
    }));
  return [...mentions, ...hosts].map(describeMention);
}

const maxScannedBytes = 32 * 1024 ** 2;
const maxFindingsPerBundle = 20;

/** Scans the text files and links of a local source. Downloads and libraries are left out. */
export function scannedEntriesOf(bundle: LocalBundle): ScannedEntry[] {
  return bundle.manifest.entries.flatMap((entry): ScannedEntry | [] => {
    if (entry.type === 'folder') return [];
    return entry.type === 'link' ? entry : { ...entry, read: () => bundle.read(entry) };
  });
}

async function fileFindings(
  { path, entries }: ScannedFiles,
  environment: Environment,
  ports: Ports,
): Promise<Finding[]> {
  const top = isAbsolute(path) ? relative('.', path) || '.' : path;
  const findings: Finding[] = [];
  const isInLibrary = libraryTest(entries);
  for (const entry of entries) {
    if (isInLibrary(entry.path) || entry.path.endsWith('.md')) continue;
    const text = entry.type === 'link' ? entry.target : await readCode(entry);
    for (const mention of findProductionMentions(text, environment, ports)) {
      const line = entry.type === 'link' ? null : text.slice(0, mention.index).split('\n').length;
      const remedy = `${remedyInFile(entry.path, mention.remedy)}, or ship another file in an overlay`;
      findings.push([
        { path: displayPath(top, entry.path), line },
        describeMention({ ...mention, remedy }),
      ]);
    }
    if (findings.length >= maxFindingsPerBundle) break;
  }
  return findings;
}

const hasBlockComments = /\.(?:php|[cm]?[jt]sx?|s?css|java|kt|go|rs|cs|c|cpp|h|sql)$/;
const isOtherSource = /\.(?:py|rb|pl|exs?|lua)$/;

function remedyInFile(path: string, remedy: string): string {
  // Production does not have the variable, and `set -u` would end a script there.
  if (!hasBlockComments.test(path) && !isOtherSource.test(path))
    return `in a script ${remedy.replace(variable, '${MUSTER_PREFIX-}')}`;
  if (!remedy.includes(variable)) return remedy;
  return 'put the value of the environment variable MUSTER_PREFIX before the name';
}

/** Returns a file's text with its comment lines emptied, or '' for a binary or very large file. */
async function readCode(file: ScannedFile): Promise<string> {
  if (file.size > maxScannedBytes) return '';
  let text = '';
  for await (const piece of file.read()) {
    if (piece.includes(0)) return '';
    text += Buffer.from(piece).toString('latin1');
  }
  // Only a comment that begins its line counts, because strings often have "/*" or "//" in them.
  const comment = hasBlockComments.test(file.path)
    ? /^[ \t]*(?:(?:#|\/\/).*|\/\*[^]*?(?:\*\/|(?![^])))/gm
    : /^[ \t]*(?:#|\/\/).*/gm;
  return text.replace(comment, (found) => found.replace(/[^\n]+/g, ''));
}
