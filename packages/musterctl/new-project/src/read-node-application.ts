import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { succeeds } from '@muster/core';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { hasNpmToken } from '@muster/artifacts/files/content-checks';
import { execLine, readIfPresent, readPackageJson } from './application-files.ts';
import type { Application, Choices, PackageJson } from './application-files.ts';
import { readWantedNode } from './choose-node-pin.ts';
import { needsLibatomic, nodeVersionOf, pinnedFileSources } from './node-pin.ts';
import type { NodePin } from './node-pin.ts';
import type { TemplateValues } from './stack-templates.ts';
import { isInVersionRange } from './version-range.ts';

const nodeOfDebian13 = [20, 19, 2];

/** Reads the values for the templates `node` and `nextjs`. */
export function readNodeApplication(stack: string, choices: Choices): Application {
  const { project, migrate, workers, nodePin } = choices;
  const manifest = readPackageJson();
  const start = stack === 'nextjs' ? 'node server.js' : startCommand(manifest);
  const commands = [start, migrate, ...workers].flatMap((command) => command ?? []);

  const warnings = commands.flatMap(portWarnings);
  if (start === null)
    warnings.push(
      `Neither "scripts.start" nor "main" of package.json says what to run. Set ExecStart= in units/${project}-web@.service.`,
    );
  const prestart = manifest.scripts?.['prestart'];
  if (stack === 'node' && prestart !== undefined)
    warnings.push(
      nodePin
        ? 'The machines run "scripts.build" once, but not "scripts.prestart".'
        : 'The machines do not run "scripts.prestart": build here before each apply.',
    );

  const lineOf = (command: string): string => {
    // Node.js would fail without the .env file, which is not sent. Its variables come from a secret.
    const line = execLine(command.replace(/ --env-file[= ](?:\.\/)?\.env[\w.]*(?= )/g, ''));
    // systemd would take a bare "node" from /usr/bin, whatever PATH says.
    return nodePin && line.startsWith('node') ? `/srv/${project}-node/bin/${line}` : line;
  };
  const build = nodePin && readBuild(manifest, commands, nodePin, project);
  return {
    values: {
      start: lineOf(start ?? 'node .'),
      migrate: migrate && lineOf(migrate),
      // Next.js leaves the scripts and packages that its server does not need out of its output.
      jobFiles: build && stack === 'nextjs' ? `Files=..:/srv/${project}` : undefined,
      hasDependencies: Object.keys(manifest.dependencies ?? {}).length > 0,
      hasBuildScript: manifest.scripts?.['build'] !== undefined,
      ...build?.values,
    },
    workers: workers.map(lineOf),
    warnings: [...(build?.warnings ?? debianWarnings(manifest, commands)), ...warnings],
  };
}

function startCommand(manifest: PackageJson): string | null {
  const script = manifest.scripts?.['start'];
  if (typeof script === 'string' && script.trim() !== '') return script.trim();
  const folder = `${process.cwd()}/`;
  if (succeeds(() => createRequire(folder).resolve(folder))) return 'node .';
  return existsSync('server.js') ? 'node server.js' : null;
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
  if (wanted && !isInVersionRange(nodeOfDebian13, wanted.range)) {
    warnings.unshift(
      `${wanted.origin} asks for Node.js ${JSON.stringify(wanted.range)}, but Debian 13 has ${nodeOfDebian13.join('.')}. Test with that version, or leave out --no-build, so that the units bring their own.`,
    );
  }
  return warnings;
}

function readBuild(
  manifest: PackageJson,
  commands: readonly string[],
  pin: NodePin,
  project: string,
): { values: TemplateValues; warnings: string[] } {
  assertIsNoWorkspaceMember(manifest);
  const steps = expandScripts(manifest, commands);

  const warnings = steps
    .flatMap((step) => /^(?:pnpm|yarn|bun)\b/.exec(step) ?? [])
    .map((name) => `The units have node, npm and npx, but no ${name}: use "npm run" or "npx".`);
  // A committed .npmrc has settings that the installation needs, but a token must not be stored.
  const npmrc = readIfPresent('.npmrc');
  const hasToken = npmrc !== null && hasNpmToken('.npmrc', Buffer.from(npmrc));
  if (hasToken)
    warnings.push(
      `.npmrc has a token, so it is not sent. Write \${NPM_TOKEN} in its place, remove .npmrc from .musterignore, and run: musterctl env set ${project} NPM_TOKEN`,
    );

  if (existsSync('.env.production'))
    warnings.push(
      `.env.production is not sent, so the build would lack its values. Run: musterctl env import ${project} .env.production`,
    );

  const sources = pinnedFileSources(pin, project);
  const values = {
    runtime: sources.map((source) => `Files=${source}`).join('\n'),
    buildRuntime: sources.map((source) => `    - ${source}`).join('\n'),
    needsLibatomic: needsLibatomic(nodeVersionOf(pin) ?? ''),
    omitDev: canOmitDevDependencies(manifest, steps),
    sendsNpmrc: npmrc !== null && !hasToken,
  };
  return { values, warnings };
}

/** Such a package needs the lock file and the other packages above it, which would not be sent. */
function assertIsNoWorkspaceMember(manifest: PackageJson): void {
  if (manifest.workspaces !== undefined || existsSync('pnpm-workspace.yaml')) return;
  const needed = Object.entries({ ...manifest.dependencies, ...manifest.devDependencies });
  const outside = needed.find(([, source]) =>
    /^(?:workspace:|catalog:|(?:file:|link:)?\.\.\/)/.test(String(source)),
  );
  if (outside === undefined) return;
  throw new CommandFailedError(
    `package.json takes ${outside[0]} from outside of this folder: run "musterctl new node" at the top of the workspace, and set ExecStart= to start this package`,
  );
}

/** Splits commands into simple ones, and replaces each `npm run NAME` with what it runs. */
function expandScripts(
  manifest: PackageJson,
  commands: readonly string[],
  seen = new Set<string>(),
): string[] {
  const steps = commands.flatMap((command) => command.split(/[;&|\n]+/));
  return steps.flatMap((text) => {
    const step = text.trim().replace(/^(?:\w+=\S*\s+)*/, '');
    const name = /^npm (?:run(?:-script)? )?([^\s-]\S*)$/.exec(step)?.[1];
    if (name === undefined || manifest.scripts?.[name] === undefined) return step || [];
    if (seen.has(name)) return [];

    seen.add(name);
    const scripts = ['pre', '', 'post'].map((prefix) => manifest.scripts?.[prefix + name]);
    return expandScripts(
      manifest,
      scripts.filter((script) => typeof script === 'string'),
      seen,
    );
  });
}

/**
 * Migrations often run tools from devDependencies, whose programs have other names than their
 * packages. So these stay unless every program is known to be there without them.
 */
function canOmitDevDependencies(manifest: PackageJson, steps: readonly string[]): boolean {
  const dev = Object.keys(manifest.devDependencies ?? {});
  const programs = ['node', ...Object.keys(manifest.dependencies ?? {})];
  // Tools load TypeScript with these, without naming them in the command.
  const hasLoader = dev.some((name) => name === 'ts-node' || name === 'tsx');

  const needsNone = (step: string): boolean => {
    const [program = '', ...rest] = step.split(/[\s=]+/);
    const namesDev = rest.some((word) => dev.some((name) => `${word}/`.startsWith(`${name}/`)));
    return programs.includes(program) && !namesDev && (program === 'node' || !hasLoader);
  };
  return dev.length > 0 && steps.every(needsNone);
}
