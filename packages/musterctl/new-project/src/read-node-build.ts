import { existsSync } from 'node:fs';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { hasNpmToken } from '@muster/artifacts/files/content-checks';
import { readIfPresent, readPackageJson } from './application-files.ts';
import type { Application, Choices, PackageJson } from './application-files.ts';
import { chooseNodePin } from './choose-node-pin.ts';
import { findNodeFramework } from './find-framework.ts';
import { needsLibatomic, nodeVersionOf, pinnedFileSources } from './node-pin.ts';
import { expandScripts, scriptCalledBy } from './package-scripts.ts';

/**
 * Reads the values of the part `node-build`, which the stacks node, nextjs and static share.
 * @param commands - what the units run with the build's node_modules
 */
export async function readNodeBuild(
  { project, node }: Choices,
  commands: readonly string[],
  terminal: Terminal,
): Promise<Omit<Application, 'toExecLine'>> {
  const manifest = readPackageJson();
  assertIsNoWorkspaceMember(manifest);
  const { pin, notes } = await chooseNodePin(node, terminal);
  const steps = expandScripts(manifest, commands).filter(
    (step) => !step.startsWith('npm ') || scriptCalledBy(manifest, step) === undefined,
  );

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

  const prefixes = ['NPM_', 'VITE_', ...(findNodeFramework()?.publicPrefixes ?? [])];
  const sources = pinnedFileSources(pin, project);
  const values = {
    runtime: sources.map((source) => `Files=${source}`).join('\n'),
    buildRuntime: sources.map((source) => `    - ${source}`).join('\n'),
    buildScript: 'build-node.sh',
    buildVariables: [...new Set(prefixes)].map((prefix) => `${prefix}*`).join(', '),
    omitDev: canOmitDevDependencies(manifest, steps),
    sendsNpmrc: npmrc !== null && !hasToken,
  };
  const packages = needsLibatomic(nodeVersionOf(pin) ?? '') ? ['libatomic1'] : [];
  return { values, parts: ['node-build'], packages, notes, warnings };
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
