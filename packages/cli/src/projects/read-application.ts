import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { messageOf, succeeds } from '@muster/core';
import { describeFsError, quoteWord } from '@muster/project-files';
import { CommandFailedError } from '../args/errors.ts';
import { dockerfileNames } from '../compose/build-context.ts';
import { containerCommand, readDockerfile } from './read-dockerfile.ts';
import type { TemplateValues } from './stack-templates.ts';
import { isInVersionRange } from './version-range.ts';

const nodeOfDebian13 = [20, 19, 2];

interface Choices {
  readonly project: string;
  readonly hasPostgres: boolean;
  /** A command for `sh`. */
  readonly migrate: string | undefined;
  /** The commands of the workers, also for `sh`. */
  readonly workers: readonly string[];
}

interface Application {
  readonly values: TemplateValues;
  /** The `ExecStart=` of each worker. */
  readonly workers: readonly string[];
  /** The problems that the user has to solve before the first deploy. */
  readonly warnings: readonly string[];
}

interface PackageJson {
  readonly scripts?: Readonly<Record<string, unknown>>;
  readonly engines?: { readonly node?: unknown };
  readonly devDependencies?: object;
}

/** Reads the values for a stack's template from the working directory. It runs none of its code. */
export function readApplication(stack: string, choices: Choices): Application {
  if (stack === 'node') return readNode(choices);
  if (stack === 'django') return readDjango(choices);
  if (stack === 'container') return readContainer(choices);

  const lineOf = (command: string) =>
    execLine(stack === 'binary' ? withShippedBinary(choices.project, command) : command);
  return {
    values: { migrate: choices.migrate && lineOf(choices.migrate) },
    workers: choices.workers.map(lineOf),
    warnings: stack === 'nextjs' ? engineWarnings(readPackageJson()) : [],
  };
}

function readContainer({ migrate, workers }: Choices): Application {
  const dockerfile = dockerfileNames.find((name) => existsSync(name));
  const { warnings, ...facts } = readDockerfile((dockerfile && readIfPresent(dockerfile)) ?? '');
  const ofImage = dockerfile === undefined ? {} : { dockerfile, setsPort: facts.setsPort };
  return {
    values: { ...ofImage, port: String(facts.port), migrate: migrate && containerCommand(migrate) },
    workers: workers.map(containerCommand),
    warnings: dockerfile === undefined ? [] : warnings,
  };
}

/** The template ships `dist/PROJECT` as `server`, so the command has to call it by that name. */
function withShippedBinary(project: string, command: string): string {
  const localPaths = [`dist/${project}`, `./dist/${project}`];
  return command.replace(/[^\s;&|()'"]+/g, (word) =>
    localPaths.includes(word) ? './server' : word,
  );
}

/** Turns a shell command into a value of `ExecStart=`, which itself ignores the unit's `PATH`. */
function execLine(command: string): string {
  const words = command.split(' ');
  const isPlain = words.every((word) => quoteWord(word) === word);
  return isPlain && words[0] === 'node' ? command : `sh -c ${quoteWord(command)}`;
}

function readIfPresent(path: string): string | null {
  try {
    return readFileSync(path, 'utf8');
  } catch (cause) {
    const { code, text } = describeFsError(cause);
    if (code === 'ENOENT') return null;
    throw new CommandFailedError(`cannot read ${path}: ${text}`, { cause });
  }
}

function readPackageJson(): PackageJson {
  const text = readIfPresent('package.json') ?? '{}';
  try {
    return JSON.parse(text.trim()) ?? {};
  } catch (cause) {
    throw new CommandFailedError(`package.json is not valid JSON: ${messageOf(cause)}`, { cause });
  }
}

function readNode({ project, migrate, workers }: Choices): Application {
  const manifest = readPackageJson();
  const start = startCommand(manifest);
  const warnings = [
    ...engineWarnings(manifest),
    ...[start, migrate, ...workers].flatMap((command) =>
      command ? programWarnings(command, manifest) : [],
    ),
  ];
  if (start === null)
    warnings.push(
      `Neither "scripts.start" nor "main" of package.json says what to run. Set ExecStart= in units/${project}-web@.service.`,
    );
  if (manifest.scripts?.['prestart'] !== undefined)
    warnings.push('The machines do not run "scripts.prestart": build here before each apply.');
  const values = { start: nodeLine(start ?? 'node .'), migrate: migrate && nodeLine(migrate) };
  return { values, workers: workers.map(nodeLine), warnings };
}

/** Node.js would fail without the .env file, which is not sent. Its variables come from a secret. */
function nodeLine(command: string): string {
  return execLine(command.replace(/ --env-file[= ](?:\.\/)?\.env[\w.]*(?= )/g, ''));
}

function startCommand({ scripts }: PackageJson): string | null {
  const script = scripts?.['start'];
  if (typeof script === 'string' && script.trim() !== '') return script.trim();
  const folder = `${process.cwd()}/`;
  if (succeeds(() => createRequire(folder).resolve(folder))) return 'node .';
  return existsSync('server.js') ? 'node server.js' : null;
}

function engineWarnings({ engines }: PackageJson): string[] {
  const range = engines?.node;
  if (typeof range !== 'string' || isInVersionRange(nodeOfDebian13, range)) return [];
  return [
    `package.json asks for Node.js ${JSON.stringify(range)}, but Debian 13 has ${nodeOfDebian13.join('.')}. Test with that version, or install yours as /usr/local/bin/node on each machine.`,
  ];
}

function programWarnings(command: string, { devDependencies }: PackageJson): string[] {
  return command.split(/[\s;&|]+/).flatMap((word) => {
    if (/^(?:npm|npx|yarn|pnpm|bun)$/.test(word))
      return `Debian's nodejs has no ${word}. Install it on each machine, or call the program itself: ExecStart=sh -c 'PROGRAM ARGUMENTS' finds it in node_modules/.bin.`;
    if (/^PORT=\d/.test(word))
      return `Remove ${word} from ExecStart=, because each instance gets its own $PORT.`;
    if (Object.hasOwn(devDependencies ?? {}, word))
      return `The machines need ${word}, so move it from "devDependencies" to "dependencies".`;
    return [];
  });
}

function readDjango({ hasPostgres, migrate, workers }: Choices): Application {
  const managed = settingsModuleIn('manage.py');
  const parts = managed?.split('.') ?? [];
  const parents = parts.map((_, index) => parts.slice(0, index + 1));
  const folder = parents.find((each) => existsSync(join(...each, 'wsgi.py')));
  // A project with several settings names those for production in wsgi.py.
  const settings = folder && (settingsModuleIn(join(...folder, 'wsgi.py')) ?? managed);
  const command = execLine(migrate ?? 'python3 manage.py migrate --no-input');
  const values = {
    package: folder?.join('.') ?? 'mysite',
    settings: settings ?? 'mysite.settings',
    sticky: !hasPostgres || !settings || hasUploads(settings),
    // A job could not reach the SQLite database, which is in the web server's state directory.
    [hasPostgres ? 'migrate' : 'migrateAtStart']: command,
  };

  const warnings: string[] = [];
  if (!settings)
    warnings.push(
      'No manage.py here names a package with wsgi.py. Set DJANGO_PACKAGE and DJANGO_OWN_SETTINGS in the unit files.',
    );
  if (workers.length > 0 && !hasPostgres)
    warnings.push(
      "A worker cannot reach the web server's SQLite database. Use --with postgres, or set DATABASE_URL.",
    );
  return { values, workers: workers.map(execLine), warnings };
}

function settingsModuleIn(path: string): string | undefined {
  const assignment = /^[^#\n]*DJANGO_SETTINGS_MODULE['"][\s\],=]+['"](\w[\w.]*)['"]/m;
  return assignment.exec(readIfPresent(path) ?? '')?.[1];
}

/** Settings are often split, so this reads all modules beside them. */
function hasUploads(settings: string): boolean {
  const path = settings.replaceAll('.', '/');
  const folder = [path, dirname(path)].find((each) => existsSync(each)) ?? '.';
  return readdirSync(folder)
    .filter((name) => name.endsWith('.py'))
    .some((name) => /^\s*MEDIA_ROOT\b/m.test(readIfPresent(join(folder, name)) ?? ''));
}
