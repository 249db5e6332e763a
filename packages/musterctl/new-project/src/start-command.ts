import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { succeeds } from '@muster/core/runtime/errors';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { Choices, PackageJson, StartCommand } from './application-files.ts';
import { developmentServers } from './frameworks.ts';
import type { FoundFramework } from './find-framework.ts';
import { expandScripts, scriptCalledBy } from './package-scripts.ts';
import { readProcfile } from './procfile.ts';

/** Returns the application's own commands for its web server, the preferred one first. */
export function ownStartCommands(manifest: PackageJson = {}): StartCommand[] {
  const candidates = [
    { command: readProcfile().get('web'), origin: 'the Procfile' },
    ...['start:prod', 'start'].map((name) => ({
      command: manifest.scripts?.[name],
      origin: `"scripts.${name}"`,
    })),
  ];
  return candidates.flatMap(({ command, origin }) =>
    typeof command === 'string' && command.trim() !== '' ? { command: command.trim(), origin } : [],
  );
}

/** Returns the simple commands that a command runs, without wrappers such as npx. */
export function programsOf(command: string, manifest: PackageJson = {}): string[] {
  const wrappers =
    /^(?:(?:npx|bunx|exec|env|cross-env|dotenv(?: .*)? --|uv run|poetry run|python3? -m|\w+=\S*)\s+)*/;
  return expandScripts(manifest, [command])
    .filter((step) => scriptCalledBy(manifest, step) === undefined)
    .map((step) => step.replace(wrappers, '').replace(/^(?:\.\/)?node_modules\/\.bin\//, ''));
}

export function isDevelopmentServer(command: string, manifest: PackageJson = {}): boolean {
  return programsOf(command, manifest).some((step) =>
    developmentServers.some((pattern) => pattern.test(step)),
  );
}

/** Returns the command that runs `main`, `index.js` or `server.js`, as `npm start` would. */
export function mainFileCommand(): StartCommand | undefined {
  const folder = `${resolve('.')}/`;
  if (succeeds(() => createRequire(folder).resolve(folder)))
    return { command: 'node .', origin: '"main" of package.json, or index.js' };
  return existsSync('server.js') ? { command: 'node server.js', origin: 'server.js' } : undefined;
}

/**
 * Chooses the command that serves in production. It returns nothing if the application has none.
 * @param framework - with the placeholders of its `start` filled in
 * @throws {CommandFailedError} if nothing that is left can serve, unless that is forced
 */
export function chooseStartCommand(
  { start, force }: Pick<Choices, 'start' | 'force'>,
  framework: FoundFramework | undefined,
  manifest: PackageJson = {},
): StartCommand | undefined {
  if (start !== undefined) return { command: start, origin: '--start' };
  const own = ownStartCommands(manifest);
  const serving = own.find(({ command }) => !isDevelopmentServer(command, manifest));
  if (serving !== undefined) return serving;

  if (framework?.obstacle !== undefined && !force) {
    throw new CommandFailedError(
      `this application uses ${framework.name}, and ${framework.obstacle}. Or name a server with --start, or go on with --force.`,
    );
  }
  if (framework?.start !== undefined) return { command: framework.start, origin: framework.name };
  if (force) return own[0];

  if (framework?.stack === 'static') {
    throw new CommandFailedError(
      `this is a static site of ${framework.name}, which has no server for production: run "musterctl new static --build". Or name a server with --start, or go on with --force.`,
    );
  }
  if (own[0] === undefined) return undefined;
  throw new CommandFailedError(
    `${own[0].origin} runs a development server (${own[0].command}), which may not start in the read-only folder of a unit, or hide a crash: name the command for production with --start, as in --start 'node server.js'. --force takes the development server anyway.`,
  );
}
