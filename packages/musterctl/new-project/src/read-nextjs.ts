import { existsSync } from 'node:fs';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { otherCommands, readIfPresent, readPackageJson } from './application-files.ts';
import type { Application, Choices, PackageJson } from './application-files.ts';
import { expandScripts, scriptCalledBy } from './package-scripts.ts';
import { readNodeRuntime } from './read-node-application.ts';
import { isDevelopmentServer, ownStartCommands } from './start-command.ts';

const configFiles = ['js', 'mjs', 'ts', 'mts', 'cjs'].map((ending) => `next.config.${ending}`);

/** A command that starts the server of Next.js itself, with variables and options. */
const stockServer =
  /^(?:(?:cross-)?env\s+)?(?<variables>(?:\w+=(?:"[^"]*"|'[^']*'|[^\s"'])*\s+)*)(?:(?:npx\s+)?next start(?<options>\s.*)?|node(?<flags>(?:\s+-\S+)*)\s+(?<file>(?:\S*\.next\/standalone\/\S*)?server\.js))$/;

/** Reads the values for the template `nextjs`. */
export async function readNextjs(choices: Choices, terminal: Terminal): Promise<Application> {
  if (!choices.force) assertHasDefaultDistDir();
  const start = chooseNextjsStart(choices, readPackageJson());
  const runtime = await readNodeRuntime(choices, otherCommands(choices), terminal);
  const { root = '..', member = '' } = runtime.values;
  const folder = `/srv/${choices.project}`;

  const values = {
    ...runtime.values,
    start: runtime.toExecLine(start.command),
    assets: choices.build ? `${folder}${member}/.next/static` : `${folder}-static`,
    buildScript: 'build-nextjs.sh',
    omitDev: false,
    // Next.js leaves the scripts and packages that its server does not need out of its output.
    jobFiles: choices.build ? `Files=${root}:${folder}` : undefined,
  };
  return {
    ...runtime,
    values,
    parts: choices.build ? [...runtime.parts, 'nextjs-build'] : [],
    warnings: [...start.warnings, ...runtime.warnings],
  };
}

/** A computed value passes here, and the build then names the setting. */
function assertHasDefaultDistDir(): void {
  for (const file of configFiles) {
    const code = readIfPresent(file)?.replace(/^\s*(?:\/\/.*|\/\*[^]*?\*\/)/gm, '') ?? '';
    const folder = /\bdistDir['"]?\s*:\s*['"](?:\.\/)?([^'"]+?)\/?['"]/.exec(code)?.[1];
    if (folder === undefined || folder === '.next') continue;
    throw new CommandFailedError(
      `${file} sets distDir to ${folder}, but the units take the server from .next: remove that setting. With output: 'export', run "musterctl new static --build" instead. --force writes the units anyway.`,
    );
  }
}

/**
 * Returns the command that runs start-nextjs.mjs with the variables and options of the application's
 * own start command, and a warning for each part of that which is left out.
 * @throws {CommandFailedError} if `--start` has such a part, unless that is forced
 */
export function chooseNextjsStart(
  { project, start, force }: Pick<Choices, 'project' | 'start' | 'force'>,
  manifest: PackageJson,
): { command: string; warnings: string[] } {
  const own =
    start === undefined
      ? ownStartCommands(manifest).find(({ command }) => !isDevelopmentServer(command, manifest))
      : { command: start, origin: '--start' };
  const script = scriptCalledBy(manifest, own?.command ?? '');
  const text = script === undefined ? (own?.command ?? '') : String(manifest.scripts?.[script]);
  const steps = text.split(/&&|;/).map((step) => step.trim());
  // A plain server.js is the application's own server, except in the folder that --start runs in.
  const meansStandalone = start !== undefined && !existsSync('server.js');
  const server = steps
    .map((step) => stockServer.exec(step))
    .find((match) => match && (meansStandalone || match.groups?.['file'] !== 'server.js'));

  const { variables = '', options = '', flags = '' } = server?.groups ?? {};
  const keepAlive = /--keepAliveTimeout[= ](\d+)/.exec(options);
  const command = [
    variables.replace(/(?<!\S)(?:PORT|HOSTNAME|NODE_ENV)=\S*\s+/g, ''),
    keepAlive ? `KEEP_ALIVE_TIMEOUT=${keepAlive[1]} ` : '',
    `node${flags} /srv/${project}-start.mjs`,
  ].join('');

  // The unit gets its address from muster.
  const known = /\s(?:-p|--port|-H|--hostname|--keepAliveTimeout)[= ]\S+/g;
  const isBuild = (step: string): boolean =>
    expandScripts(manifest, [step]).some((each) => /^next build\b/.test(each));
  const otherSteps = steps.filter((step) => step !== server?.[0] && !isBuild(step));
  const lost = [...otherSteps, options.replace(known, '').trim()].filter(Boolean);
  if (own === undefined || lost.length === 0) return { command, warnings: [] };

  const problem = `the standalone server of Next.js runs without ${lost.map((each) => `"${each}"`).join(' and ')} of ${own.origin}. A migration belongs in --migrate, and a server of your own needs "musterctl new node"`;
  if (start === undefined) return { command, warnings: [`T${problem.slice(1)}.`] };
  if (!force) throw new CommandFailedError(`${problem}. --force runs the command as it is.`);
  return {
    command: start,
    warnings: [`--start replaces /srv/${project}-start.mjs, so a restart brings old pages back.`],
  };
}
