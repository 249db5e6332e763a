import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { readIfPresent, startNote } from './application-files.ts';
import type { Application, Choices, StartCommand } from './application-files.ts';
import { readPythonRuntime } from './python-runtime.ts';
import { isDevelopmentServer, ownStartCommands } from './start-command.ts';

export function readDjango(choices: Choices): Application {
  const { hasPostgres, migrate, workers } = choices;
  const managed = settingsModuleIn('manage.py');
  const names = managed?.split('.') ?? [];
  const parents = names.map((_, index) => names.slice(0, index + 1));
  const folder = parents.find((each) => existsSync(join(...each, 'wsgi.py')));
  // A project with several settings names those for production in wsgi.py.
  const settings = folder && (settingsModuleIn(join(...folder, 'wsgi.py')) ?? managed);
  const start = ownServer(choices);
  const runtime = readPythonRuntime(choices, start, [
    'gunicorn=gunicorn',
    'whitenoise=whitenoise',
    ...(hasPostgres ? ["'psycopg,psycopg2=psycopg[binary]'"] : []),
  ]);
  const command = runtime.toExecLine(migrate ?? 'python3 manage.py migrate --no-input');
  const check = choices.check ?? checkPath(folder && readIfPresent(join(...folder, 'urls.py')));
  const values = {
    ...runtime.values,
    package: folder?.join('.') ?? 'mysite',
    settings: settings ?? 'mysite.settings',
    sticky: !hasPostgres || !settings || hasUploads(settings),
    start: start && runtime.toExecLine(start.command),
    check,
    migrate: undefined,
    // A job could not reach the SQLite database, which is in the web server's state directory.
    ...(hasPostgres ? { migrate: command } : { migrateAtStart: command }),
  };

  const notes = [...(start ? [startNote(start)] : []), ...runtime.notes];
  if (check === undefined)
    notes.push(
      'urls.py has no admin, so the health check asks for /. If that redirects or is missing, pass --check PATH.',
    );
  const warnings: string[] = [];
  if (!settings)
    warnings.push(
      'No manage.py here names a package with wsgi.py. Set DJANGO_PACKAGE and DJANGO_OWN_SETTINGS in the unit files.',
    );
  warnings.push(...runtime.warnings);
  if (workers.length > 0 && !hasPostgres)
    warnings.push(
      "A background worker cannot reach the web server's SQLite database. Use --with postgres, or set DATABASE_URL.",
    );
  return { ...runtime, values, notes, warnings };
}

/** Without such a command, the template runs gunicorn. */
function ownServer({ start }: Choices): StartCommand | undefined {
  if (start !== undefined) return { command: start, origin: '--start' };
  return ownStartCommands().find(({ command }) => !isDevelopmentServer(command));
}

/** Returns the login page of the admin, which answers whatever else the project has. */
function checkPath(urls: string | null | undefined): string | undefined {
  if (typeof urls !== 'string') return '/admin/login/';
  const admin = /^[^#\n]*\(\s*r?['"]\^?([\w/-]*)['"],\s*admin\.site\.urls/m.exec(urls);
  return admin ? `/${admin[1]}login/` : undefined;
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
