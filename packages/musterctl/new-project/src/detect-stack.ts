import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { dockerfileNames } from '@muster/artifacts/compose/build-context';
import { UsageError } from '@muster/cli-base/args/errors';
import { askForChoice } from '@muster/cli-base/output/confirm';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { readEnabledUnits } from '@muster/project-files/directory/read-enabled-units';
import { readPackageJson } from './application-files.ts';
import { dockerfileCommands, findDockerfile } from './find-dockerfile.ts';
import { findNodeFramework, findPythonFramework } from './find-framework.ts';
import { readProcfile } from './procfile.ts';
import { readPythonPackages } from './python-requirements.ts';
import { stackNames } from './stack-templates.ts';
import {
  isDevelopmentServer,
  mainFileCommand,
  ownStartCommands,
  programsOf,
} from './start-command.ts';
import { subfolderCommands } from './units-folder.ts';

export interface DetectedStack {
  /** One of `stackNames`, or `units` for a folder of unit files. */
  readonly stack: string;
  /** Such as `Astro` or `a Dockerfile`. */
  readonly what: string;
  readonly evidence: string;
  /** Whether the stack needs `--build`, if it is named, to mean the same. */
  readonly needsBuildOption?: boolean;
}

/**
 * Finds the stack of the working directory. If several fit, it asks on a terminal.
 * @throws {UsageError} if none fits, or if several do and none is chosen
 */
export async function detectStack(
  hasStartOption: boolean,
  terminal: Terminal,
): Promise<DetectedStack> {
  const found = findStacks(hasStartOption);
  if (found[0] === undefined) throw new UsageError(nothingFoundMessage());
  if (found.length === 1) return found[0];

  const choices = found.map(({ stack, what, evidence, needsBuildOption }) => {
    const command = `musterctl new ${stack}${needsBuildOption ? ' --build' : ''}`;
    return `${command.padEnd(29)} ${what}: ${evidence}`;
  });
  const chosen = terminal.canPrompt && found[await askForChoice('Several stacks fit:', choices)];
  if (chosen) return chosen;
  throw new UsageError(
    `several stacks fit, so run one of these with your options:\n  ${choices.join('\n  ')}`,
  );
}

function findStacks(hasStartOption: boolean): DetectedStack[] {
  const programs = [
    findPython(),
    findNode(),
    byFile('binary', 'a Go module', ['go.mod'], true),
    byFile('php', 'PHP', ['index.php', 'public/index.php']),
  ].filter((each) => each !== undefined);
  const python = readPythonPackages()?.file;
  // Without these signs, only --start says that the folder has a program.
  const others = hasStartOption
    ? [
        byFile('node', 'Node.js', ['package.json']),
        byFile('python', 'Python', python ? [python] : []),
      ]
    : [byFile('static', 'a static site', ['dist/index.html', 'index.html'])];
  const units = { stack: 'units', what: 'unit files', evidence: 'this folder has some' };
  const found = [
    ...(programs.length > 0 ? programs : others),
    byFile('container', 'a container', dockerfileNames),
    readEnabledUnits() === null ? undefined : units,
  ].filter((each) => each !== undefined);
  // A Dockerfile in a subfolder is too weak a sign to compete with another stack.
  const dockerfile = found.length === 0 ? findDockerfile() : undefined;
  if (dockerfile === undefined) return found;
  return [{ stack: 'container', what: 'a container', evidence: `there is ${dockerfile}` }];
}

function byFile(
  stack: string,
  what: string,
  files: readonly string[],
  needsBuildOption = false,
): DetectedStack | undefined {
  const file = files.find((path) => existsSync(path));
  return file ? { stack, what, evidence: `there is ${file}`, needsBuildOption } : undefined;
}

function findPython(): DetectedStack | undefined {
  const framework = findPythonFramework();
  if (framework)
    return { stack: framework.stack, what: framework.name, evidence: framework.evidence };

  const file = readPythonPackages()?.file;
  if (file === undefined || !readProcfile().has('web')) return undefined;
  return { stack: 'python', what: 'Python', evidence: `there are ${file} and a Procfile` };
}

/** Many applications in other languages have a package.json for their tools, which starts nothing. */
function findNode(): DetectedStack | undefined {
  if (!existsSync('package.json')) return undefined;
  const manifest = readPackageJson();
  const framework = findNodeFramework();
  const own = ownStartCommands(manifest).filter(
    ({ origin }) => origin !== 'the Procfile' || !hasOtherLanguage(),
  );

  if (framework === undefined) {
    const origin = (own[0] ?? mainFileCommand())?.origin;
    if (origin === undefined) return undefined;
    return { stack: 'node', what: 'Node.js', evidence: `there are package.json and ${origin}` };
  }

  const { stack, name: what, evidence } = framework;
  const server = own.find(({ command }) => !isDevelopmentServer(command, manifest));
  // These serve only what the build has written, as the templates `nextjs` and `static` do.
  const isStock = (step: string): boolean =>
    /^(?:next start|serve|http-server|gatsby serve)\b|\.next\/standalone\/server\.js/.test(step);
  const steps = server ? programsOf(server.command, manifest) : [];
  const hasOwnServer = stack === 'nextjs' ? !steps.some(isStock) : !steps.every(isStock);
  if (stack === 'node' || !server || !hasOwnServer)
    return { stack, what, evidence, needsBuildOption: stack === 'static' };
  return { stack: 'node', what, evidence: `${evidence}, and ${server.origin} has its server` };
}

function hasOtherLanguage(): boolean {
  const files = ['go.mod', 'Gemfile', 'composer.json', 'mix.exs', 'pom.xml'];
  return readPythonPackages() !== undefined || files.some((file) => existsSync(file));
}

export function nothingFoundMessage(): string {
  const applications = applicationFolders().map((folder) => `(cd ${folder} && musterctl new)`);
  const commands = [...dockerfileCommands(), ...applications, ...subfolderCommands()];
  return [
    'this folder has no unit files, and no application that muster knows.',
    `Give its command with --start, add a Dockerfile, or name a stack, as in "musterctl new node": ${stackNames.join(', ')}`,
    ...(commands.length === 0 ? [] : ['For what is in the subfolders, run:']),
    ...commands.map((command) => `  ${command}`),
  ].join('\n');
}

/** Returns the folders, at most two levels down, that seem to have an application. */
function applicationFolders(): string[] {
  const below = (folder: string): string[] =>
    readdirSync(folder, { withFileTypes: true })
      .filter((entry) => entry.isDirectory() && /^(?!node_modules$)\w[\w.-]*$/.test(entry.name))
      .map((entry) => join(folder, entry.name));
  const markers = ['go.mod', 'manage.py', 'requirements.txt', 'pyproject.toml', ...dockerfileNames];
  const hasApplication = (folder: string): boolean =>
    markers.some((file) => existsSync(join(folder, file))) ||
    readPackageJson(folder).scripts?.['start'] !== undefined ||
    findNodeFramework(folder) !== undefined;

  try {
    return below('.').flatMap((each) =>
      hasApplication(each) ? each : below(each).filter(hasApplication),
    );
  } catch {
    // The list is only a hint, which must not replace the error with one about a subfolder.
    return [];
  }
}
