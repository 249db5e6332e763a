import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { execLine, readIfPresent } from './application-files.ts';
import type { Application, Choices } from './application-files.ts';
import { readPythonPackages } from './python-requirements.ts';

export function readDjango({ hasPostgres, migrate, workers, build }: Choices): Application {
  const managed = settingsModuleIn('manage.py');
  const names = managed?.split('.') ?? [];
  const parents = names.map((_, index) => names.slice(0, index + 1));
  const folder = parents.find((each) => existsSync(join(...each, 'wsgi.py')));
  // A project with several settings names those for production in wsgi.py.
  const settings = folder && (settingsModuleIn(join(...folder, 'wsgi.py')) ?? managed);
  const command = execLine(migrate ?? 'python3 manage.py migrate --no-input');
  const requirements = readPythonPackages()?.file;
  const values = {
    requirements: requirements ?? 'requirements.txt',
    package: folder?.join('.') ?? 'mysite',
    settings: settings ?? 'mysite.settings',
    sticky: !hasPostgres || !settings || hasUploads(settings),
    check: '/admin/login/',
    migrate: undefined,
    // A job could not reach the SQLite database, which is in the web server's state directory.
    ...(hasPostgres ? { migrate: command } : { migrateAtStart: command }),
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
  const parts = build ? ['python-build'] : [];
  const packages = build ? ['python3-venv'] : [];
  return { values, parts, packages, toExecLine: execLine, notes: [], warnings };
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
