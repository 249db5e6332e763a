import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { dockerfileNames } from '@muster/artifacts/compose/build-context';
import { execLine, readIfPresent } from './application-files.ts';
import type { Application, Choices } from './application-files.ts';
import { containerCommand, readDockerfile } from './read-dockerfile.ts';
import { readNodeApplication } from './read-node-application.ts';

/** Reads the values for a stack's template from the working directory. It runs none of its code. */
export function readApplication(stack: string, choices: Choices): Application {
  if (stack === 'node' || stack === 'nextjs') return readNodeApplication(stack, choices);
  if (stack === 'django') return readDjango(choices);
  if (stack === 'container') return readContainer(choices);

  const lineOf = (command: string) =>
    execLine(stack === 'binary' ? withShippedBinary(choices.project, command) : command);
  return {
    values: { migrate: choices.migrate && lineOf(choices.migrate) },
    workers: choices.workers.map(lineOf),
    warnings: [],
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

const requirementsFiles = [
  'requirements.txt',
  'requirements/production.txt',
  'requirements/prod.txt',
];

function readDjango({ hasPostgres, migrate, workers, build }: Choices): Application {
  const managed = settingsModuleIn('manage.py');
  const parts = managed?.split('.') ?? [];
  const parents = parts.map((_, index) => parts.slice(0, index + 1));
  const folder = parents.find((each) => existsSync(join(...each, 'wsgi.py')));
  // A project with several settings names those for production in wsgi.py.
  const settings = folder && (settingsModuleIn(join(...folder, 'wsgi.py')) ?? managed);
  const command = execLine(migrate ?? 'python3 manage.py migrate --no-input');
  const requirements = requirementsFiles.find((path) => existsSync(path));
  const values = {
    requirements: requirements ?? 'requirements.txt',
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
  if (build && requirements === undefined)
    warnings.push(
      'The build needs a requirements.txt. Write it with "pip freeze", "uv export --no-emit-project" or "poetry export".',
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
