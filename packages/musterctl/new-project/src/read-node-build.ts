import { existsSync } from 'node:fs';
import { posix } from 'node:path';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { hasNpmToken } from '@muster/files/sources/content-checks';
import { readIfPresent, readPackageJson } from './application-files.ts';
import type { Application, Choices, PackageJson } from './application-files.ts';
import { chooseNodePin } from './choose-node-pin.ts';
import { findNodeFramework } from './find-framework.ts';
import { pinnedFileSources } from './node-pin.ts';
import { assertKnownManager, managersCalledBy } from './package-managers.ts';
import { expandScripts, scriptCalledBy } from './package-scripts.ts';
import { findWorkspace } from './workspace.ts';
import type { Workspace } from './workspace.ts';

/**
 * Reads the values of the part `node-build`, which the stacks node, nextjs and static share.
 * @param commands - what the units run with the build's node_modules
 */
export async function readNodeBuild(
  { stack, project, node, force, hasPostgres }: Choices,
  commands: readonly string[],
  terminal: Terminal,
): Promise<Omit<Application, 'toExecLine'>> {
  const manifest = readPackageJson();
  const workspace = findWorkspace();
  const top = workspace?.top ?? '.';
  if (workspace === null) assertNeedsNothingOutside(manifest);
  if (!force) assertKnownManager(top);
  const { pin, notes } = await chooseNodePin(node, terminal);
  const steps = expandScripts(manifest, commands);
  const programs = steps.filter((step) => scriptCalledBy(manifest, step) === undefined);

  const member = workspace?.member ?? '';
  if (member !== '')
    notes.push(
      `This is ${member} of a workspace, so a machine gets all of ${top}, and first builds the packages that this one needs.`,
    );

  const warnings: string[] = [];
  for (const path of new Set(['.npmrc', posix.join(top, '.npmrc')])) {
    if (!hasNpmToken(path, Buffer.from(readIfPresent(path) ?? ''))) continue;
    warnings.push(
      `${path} has a token, so it is not sent. Write \${NPM_TOKEN} in its place, and run: musterctl env set ${project} NPM_TOKEN`,
    );
  }
  if (existsSync('.env.production'))
    warnings.push(
      `.env.production is not sent, so the build would lack its values. Run: musterctl env import ${project} .env.production`,
    );

  const { publicPrefixes = [], buildVariable } = findNodeFramework() ?? {};
  const prefixes = ['NPM_', 'VITE_', ...publicPrefixes];
  const hasPlaceholderUrl = takesPlaceholderUrl(manifest, hasPostgres);
  const exported = [hasPlaceholderUrl && placeholderUrl, stack === 'node' && buildVariable];
  const sources = pinnedFileSources(pin, project);
  const values = {
    runtime: sources.map((source) => `Files=${source}`).join('\n'),
    buildRuntime: sources.map((source) => `    - ${source}`).join('\n'),
    hasPlaceholderUrl,
    buildExports: exported.map((each) => (each ? `export ${each}; ` : '')).join(''),
    buildScript: 'build-node.sh',
    buildOptions: [
      member && ` --member ${member}`,
      ...managersCalledBy(steps, top).map((name) => ` --ship ${name}`),
    ].join(''),
    buildVariables: [...new Set(prefixes.map((each) => `${each}*`)), 'NODE_OPTIONS'].join(', '),
    omitDev: canOmitDevDependencies(manifest, workspace, programs),
    root: posix.join('..', top),
    member: member && `/${member}`,
  };
  return { values, parts: ['node-build'], packages: [], notes, warnings };
}

const placeholderUrl = 'DATABASE_URL=${DATABASE_URL:-postgres://build@database.invalid/build}';

/** SvelteKit can write the build's variables into the server, which would then use the placeholder. */
function takesPlaceholderUrl(manifest: PackageJson, hasPostgres: boolean): boolean {
  const names = Object.keys({ ...manifest.dependencies, ...manifest.devDependencies });
  const needsOne = hasPostgres || names.some((name) => /^(?:prisma$|@t3-oss\/env)/.test(name));
  return needsOne && !names.includes('@sveltejs/kit');
}

/** Such a package needs the lock file and the other packages above it, which would not be sent. */
function assertNeedsNothingOutside(manifest: PackageJson): void {
  const needed = Object.entries({ ...manifest.dependencies, ...manifest.devDependencies });
  const outside = needed.find(([, source]) =>
    /^(?:workspace:|catalog:|(?:file:|link:)?\.\.\/)/.test(String(source)),
  );
  if (outside === undefined) return;
  throw new CommandFailedError(
    `package.json takes ${outside[0]} from outside of this folder, but no workspace has this folder as a member: add it to "workspaces" or pnpm-workspace.yaml at the top of the workspace`,
  );
}

/**
 * Migrations often run tools from devDependencies, whose programs have other names than their
 * packages. So these stay unless every program is known to be there without them.
 */
function canOmitDevDependencies(
  manifest: PackageJson,
  workspace: Workspace | null,
  steps: readonly string[],
): boolean {
  const ofRoot = readPackageJson(workspace?.top).devDependencies;
  const dev = Object.keys({ ...ofRoot, ...manifest.devDependencies });
  // The program of @react-router/serve is react-router-serve.
  const programs = Object.keys(manifest.dependencies ?? {}).map((name) =>
    name.replace(/^@(.*)\//, '$1-'),
  );
  // Tools load TypeScript with these, without naming them in the command.
  const hasLoader = dev.some((name) => name === 'ts-node' || name === 'tsx');

  const needsNone = (step: string): boolean => {
    const [program = '', ...rest] = step.split(/[\s=]+/);
    const namesDev = rest.some((word) => dev.some((name) => `${word}/`.startsWith(`${name}/`)));
    const isRuntime = program === 'node' || /^bun (?:run )?\S+\.[cm]?[jt]sx?(?: |$)/.test(step);
    return !namesDev && (isRuntime || (programs.includes(program) && !hasLoader));
  };
  return (dev.length > 0 || workspace !== null) && steps.every(needsNone);
}
