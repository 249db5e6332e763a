import type { Terminal } from '@muster/cli-base/output/terminal';
import { fillAngularPaths } from './angular-paths.ts';
import {
  checkNote,
  execLine,
  otherCommands,
  readPackageJson,
  startNote,
} from './application-files.ts';
import type { Application, Choices, PackageJson } from './application-files.ts';
import { readWantedNode } from './choose-node-pin.ts';
import { findNodeFramework } from './find-framework.ts';
import { findFixedPort } from './fixed-port.ts';
import { isWantedVersion } from './node-version.ts';
import { readNodeBuild } from './read-node-build.ts';
import { chooseStartCommand, mainFileCommand, programsOf } from './start-command.ts';

const nodeOfDebian13 = '20.19.2';
const runsEachMember =
  /^(?:npm|pnpm|yarn)\b.* (?:--parallel|--recursive|-r|--workspaces|-ws|workspaces)(?: |$)/;

/** Reads the values for the template `node`. */
export async function readNodeApplication(
  choices: Choices,
  terminal: Terminal,
): Promise<Application> {
  const manifest = readPackageJson();
  const framework = findNodeFramework();
  const found = chooseStartCommand(choices, framework, manifest) ?? mainFileCommand();
  const start = fillAngularPaths(withoutBuildStep(found?.command ?? 'node .', manifest));
  const runtime = await readNodeRuntime(choices, [start, ...otherCommands(choices)], terminal);

  const warnings = [...runtime.warnings, ...findFixedPort(start)];
  if (found === undefined)
    warnings.push(
      `Neither "scripts.start" nor "main" of package.json says what to run. Set ExecStart= in units/${choices.project}-web@.service.`,
    );
  if (manifest.scripts?.['prestart'] !== undefined && found?.origin === '"scripts.start"')
    warnings.push(
      choices.build
        ? 'The machines run "scripts.build" once, but not "scripts.prestart".'
        : 'The machines do not run "scripts.prestart": build here before each apply.',
    );
  if (programsOf(start, manifest).some((step) => runsEachMember.test(step)))
    warnings.push(
      `"${start}" can start several packages, but a unit has one $PORT. To deploy each by itself, run "musterctl new" in its folder instead.`,
    );

  const notes = [...(found ? [startNote({ ...found, command: start })] : []), ...runtime.notes];
  const mayBeApi = framework === undefined || framework.isForApis;
  if (mayBeApi && choices.check === undefined) notes.push(checkNote);

  return {
    ...runtime,
    values: {
      ...runtime.values,
      start: runtime.toExecLine(start),
      frameworkEnvironment: framework?.environment,
      ...(framework?.readsHost && {
        start: `env HOST=\${MUSTER_LISTEN_HOST} ${runtime.toExecLine(start)}`,
        frameworkEnvironment: 'MUSTER_LISTEN_HOST=0.0.0.0',
      }),
    },
    notes,
    warnings,
  };
}

/**
 * Reads what units need to run commands with Node.js: either the build, or the machines' package.
 * @param commands - what the units run with the application's node_modules
 */
export async function readNodeRuntime(
  choices: Choices,
  commands: readonly string[],
  terminal: Terminal,
): Promise<Application> {
  const manifest = readPackageJson();
  const runtime = choices.build
    ? await readNodeBuild(choices, commands, terminal)
    : {
        values: {},
        parts: [],
        packages: ['nodejs'],
        notes: [],
        warnings: debianWarnings(manifest, commands),
      };

  const toExecLine = (command: string): string => {
    // Node.js would fail without the .env file, which is not sent. Its variables come from a secret.
    const line = execLine(command.replace(/ --env-file[= ](?:\.\/)?\.env[\w.]*(?= )/g, ''));
    // systemd would take a bare "node" from /usr/bin, whatever PATH says.
    const isPinned = choices.build && line.startsWith('node');
    return isPinned ? `/srv/${choices.project}-node/bin/${line}` : line;
  };
  return {
    ...runtime,
    values: {
      hasDependencies: Object.keys(manifest.dependencies ?? {}).length > 0,
      hasBuildScript: manifest.scripts?.['build'] !== undefined,
      ...runtime.values,
    },
    toExecLine,
    warnings: [...runtime.warnings, ...commands.flatMap(portWarnings)],
  };
}

/** A start script often builds first. That has happened already, and the folder is read-only now. */
function withoutBuildStep(command: string, manifest: PackageJson): string {
  const [, first = '', rest = ''] = /^(.+?)\s*&&\s*(.+)$/s.exec(command) ?? [];
  const build = manifest.scripts?.['build'];
  const isBuild = first === build || /^(?:npm|pnpm|yarn|bun) (?:run )?build$/.test(first);
  return build !== undefined && isBuild ? rest : command;
}

function wordsOf(command: string): string[] {
  return command.split(/[\s;&|]+/);
}

function portWarnings(command: string): string[] {
  return wordsOf(command)
    .filter((word) => /^PORT=\d/.test(word))
    .map((word) => `Remove ${word} from ExecStart=, because each instance gets its own $PORT.`);
}

/** Warns of what the machines' own Node.js cannot do. */
function debianWarnings({ devDependencies }: PackageJson, commands: readonly string[]): string[] {
  const warnings = commands.flatMap(wordsOf).flatMap((word) => {
    if (/^(?:npm|npx|yarn|pnpm|bun)$/.test(word))
      return `Debian's nodejs has no ${word}. Install it on each machine, or call the program itself: ExecStart=sh -c 'PROGRAM ARGUMENTS' finds it in node_modules/.bin.`;
    if (Object.hasOwn(devDependencies ?? {}, word))
      return `The machines need ${word}, so move it from "devDependencies" to "dependencies".`;
    return [];
  });

  const wanted = readWantedNode();
  if (wanted && !isWantedVersion(nodeOfDebian13, wanted.range)) {
    warnings.unshift(
      `${wanted.origin} asks for Node.js ${JSON.stringify(wanted.range)}, but Debian 13 has ${nodeOfDebian13}. Test with that version, or leave out --no-build, so that the units bring their own.`,
    );
  }
  return warnings;
}
