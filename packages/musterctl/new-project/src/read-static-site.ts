import { existsSync } from 'node:fs';
import { posix } from 'node:path';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { fillAngularPaths } from './angular-paths.ts';
import { execLine, readPackageJson } from './application-files.ts';
import type { Application, Choices } from './application-files.ts';
import { findNodeFramework, readConfiguration } from './find-framework.ts';
import { unlistedFilesMatcher, unlistedFilesNotes } from './public-paths.ts';
import { readNodeBuild } from './read-node-build.ts';

/** Reads the values for the template `static`. */
export async function readStaticSite(choices: Choices, terminal: Terminal): Promise<Application> {
  const plain = { parts: [], packages: ['caddy'], toExecLine: execLine, notes: [], warnings: [] };
  if (!choices.build) {
    // A site that needs no build is served from its own folder, but only if `new` has detected it.
    const isWholeFolder = choices.isDetected === true && !hasBuild() && !existsSync('dist');
    const folder = isWholeFolder ? '.' : 'dist';
    const values = { folder, output: posix.join('..', folder), hasOutput: existsSync(folder) };
    if (!isWholeFolder) return { ...plain, values };
    return {
      ...plain,
      parts: ['htaccess'],
      values: { ...values, isWholeFolder, unlistedFiles: unlistedFilesMatcher },
      notes: unlistedFilesNotes(),
    };
  }

  if (!hasBuild() && !choices.force) {
    throw new CommandFailedError(
      'there is no package.json with "scripts.build", so a machine would build nothing: add that script, or use --no-build',
    );
  }
  const found = findNodeFramework();
  const framework = found?.stack === 'static' ? found : undefined;
  const folder = readOutputFolder(framework?.output ?? 'dist');
  const build = await readNodeBuild(choices, [], terminal);
  const values = {
    ...build.values,
    // The units get only the site, so nothing has to be removed from node_modules.
    omitDev: false,
    folder,
    output: posix.join('..', folder),
    assets: framework?.assets,
    fallback: framework?.fallback ?? readSetting(['svelte.config.*'], 'fallback')?.value,
    base: readBasePath(choices),
  };
  return { ...plain, ...build, values, packages: ['caddy', ...build.packages] };
}

function hasBuild(): boolean {
  return readPackageJson().scripts?.['build'] !== undefined;
}

/** Returns a setting whose value is plain text without spaces. The files are never run. */
function readSetting(
  patterns: readonly string[],
  key: string,
): { file: string; value: string } | undefined {
  for (const pattern of patterns) {
    const file = readConfiguration(pattern);
    const setting = new RegExp(String.raw`\b(?:${key})['"]?:\s*['"]([\w@~:./-]+)['"]`);
    const value = setting.exec(file?.text ?? '')?.[1];
    if (file && value) return { file: file.name, value };
  }
  return undefined;
}

function readOutputFolder(usual: string): string {
  const files = ['vite.config.*', 'astro.config.*', 'next.config.*', 'vue.config.*'];
  const setting = readSetting(files, 'outDir|distDir|outputDir');
  const folder = posix.normalize(setting?.value ?? fillAngularPaths(usual)).replace(/\/$/, '');
  if (/^(?!\.\.?(?:\/|$))[\w@.][\w@./-]*$/.test(folder)) return folder;
  throw new CommandFailedError(
    `the build writes the site to ${JSON.stringify(folder)}: choose a subfolder with a plain name in ${setting?.file ?? 'its configuration'}`,
  );
}

/** Sites that were made for GitHub Pages name their files with a path, or even with that host. */
function readBasePath({ host, force }: Choices): string | undefined {
  const files = ['vite.config.*', 'astro.config.*', 'next.config.*', 'docusaurus.config.*'];
  const setting = readSetting(files, 'base|basePath|baseUrl');
  if (setting === undefined || !URL.canParse(setting.value, `https://${host}`)) return undefined;

  const url = new URL(setting.value, `https://${host}`);
  if (url.hostname !== host && !force) {
    throw new CommandFailedError(
      `${setting.file} makes the pages load their scripts from another host, ${setting.value}, so visitors would never get this build: change that base to "/". If that host is a CDN before this site, use --force.`,
    );
  }
  return url.pathname.replace(/\/$/, '') || undefined;
}
