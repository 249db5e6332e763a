import { posix } from 'node:path';
import { execLine } from './application-files.ts';
import type { Application, Choices } from './application-files.ts';
import type { SourceFile } from './source-files.ts';

type LocalData = Pick<Application, 'values' | 'notes' | 'warnings'>;

/**
 * Gives a program that uses SQLite a state directory. Its own folder is read-only, so the build
 * puts links to that directory where the program expects its files.
 * @param instanceFolder - the instance folder, if it is a Flask application
 */
export function planLocalData(
  choices: Choices,
  sources: readonly SourceFile[],
  {
    instanceFolder,
    toExecLine = execLine,
  }: { instanceFolder?: string; toExecLine?: typeof execLine },
): LocalData {
  const usesSqlite = /sqlite[+\w]*:\/\/\/(?!:memory:)|sqlite3?\.connect\(|"[^"\s]*sqlite3?"/;
  const user = sources.find(({ text }) => usesSqlite.test(text) || text.includes('.instance_path'));
  if (user === undefined) return { values: {}, notes: [], warnings: [] };
  if (choices.hasPostgres) {
    const readsUrl = sources.some(({ text }) => /DATABASE_URL/i.test(text));
    const warning = `${user.path} keeps data in the program's folder, which is read-only. Let it read DATABASE_URL, or leave out --with postgres.`;
    return { values: {}, notes: [], warnings: readsUrl ? [] : [warning] };
  }

  const state = `/var/lib/${choices.project}-data`;
  const links = new Map(databaseFiles(sources).map((path) => [path, `${state}/${flatten(path)}`]));
  if (instanceFolder !== undefined) {
    for (const path of links.keys()) if (path.startsWith(`${instanceFolder}/`)) links.delete(path);
    links.set(instanceFolder, state);
  }
  if (!choices.build) links.clear();

  const warnings: string[] = [];
  const notes = [`One web server runs, and stays on its machine, because ${user.path} keeps data.`];
  if (links.size === 0)
    warnings.push(`The program's folder is read-only. Let ${user.path} keep its data in ${state}.`);
  else
    notes.push(
      `The build links ${[...links.keys()].join(' and ')} to ${state}, which starts empty: your local data is not sent. If SQLite cannot open its file, give it a path in there.`,
    );
  if (choices.workers.length + choices.jobs.length > 0)
    warnings.push(
      "A background worker or job cannot reach the web server's SQLite file. Use --with postgres.",
    );

  const values = {
    sticky: true,
    // A job could not reach the web server's state directory.
    migrate: undefined,
    migrateAtStart: choices.migrate && toExecLine(choices.migrate),
    dataLinks: [...links].map(([path, target]) => `    ${linkCommand(path, target)}`).join('\n'),
    dataPaths: [...links.keys()].map((path) => `/${path}`).join('\n'),
  };
  return { values, notes, warnings };
}

/** Returns the relative paths of databases that the sources name in strings. */
function databaseFiles(sources: readonly SourceFile[]): string[] {
  const path = /(?:["'`]|:\/\/\/|file:)(?:\.\/)?((?:\w[\w-]*\/)*\w[\w-]*\.(?:db|sqlite3?))["'`?]/g;
  return sources.flatMap(({ text }) => [...text.matchAll(path)].map(([, file = '']) => file));
}

function flatten(path: string): string {
  return path.replaceAll('/', '-');
}

function linkCommand(path: string, target: string): string {
  const link = `ln -sfT ${target} ${path}`;
  return path.includes('/') ? `mkdir -p ${posix.dirname(path)}; ${link}` : link;
}
