import { hash } from 'node:crypto';
import { posix, resolve } from 'node:path';
import { imageOutputPath, uniqueArgument } from '@muster/builds/image-command';
import type { FileSource } from '@muster/core/files/sources';
import { messageOf } from '@muster/core/runtime/errors';
import { escapeIgnorePattern } from '@muster/files/sources/ignore-rules';
import type { FileSourceLocator } from '@muster/files/sources/listing';
import type { ImageSettings } from '@muster/project-files/directory/build-settings';
import { DirectoryError } from '@muster/project-files/directory/problems';
import type { DirectoryProblem } from '@muster/project-files/directory/problems';
import { withCacheArguments } from '@muster/project-files/dockerfile/cache-arguments';
import { inspectDockerfile } from '@muster/project-files/dockerfile/inspect-dockerfile';
import { withoutLinkFlags } from '@muster/project-files/dockerfile/parse-dockerfile';
import { findUnsupportedSyntax } from '@muster/project-files/dockerfile/unsupported-syntax';
import type { WantedImage } from '../compose/dockerfile-lines.ts';
import { parseDockerignore } from '../compose/dockerignore.ts';
import { displayPath, FileSourceError, MissingSourceError } from '../files/local-bundle.ts';
import type { BuildRecipe } from './build-recipe.ts';
import { readBuildSourcesOrReport } from './build-sources.ts';
import type { BuildSources, RecipeContext } from './build-sources.ts';

export interface ImageRecipe extends BuildRecipe {
  readonly architecture: string;
  /** Returns why the build would fail on a machine with this version of podman. */
  readonly findProblems: (podman: string) => DirectoryProblem[];
}

/** The builder gets the text as an argument, for which Linux allows 128 KiB. */
const maxTextBytes = 100_000;
const architectures: Readonly<Record<string, string>> = {
  amd64: 'x86-64',
  x86_64: 'x86-64',
  aarch64: 'arm64',
};

/** Reads a Dockerfile and its context, for a build on a machine. @throws {DirectoryError} */
export async function readImageRecipe(
  wanted: WantedImage,
  { args, variables, memoryBytes, timeoutMs }: ImageSettings,
  context: RecipeContext,
): Promise<ImageRecipe> {
  const { folder, target, place, authFile, units, displayName } = wanted;
  const { text, isExcluded } = await readDockerfile(wanted, context.origin).catch((error) => {
    if (!(error instanceof FileSourceError)) throw error;
    throw new DirectoryError([{ kind: 'invalid', ...place, message: error.message }]);
  });
  const facts = inspectDockerfile(text, target);
  if (target !== null && !facts.hasTarget) {
    const message = `${displayName} has no stage ${target}: its stages are ${facts.stages.join(', ') || 'unnamed'}`;
    context.findings.problems.push({ kind: 'invalid', ...place, message });
  }
  const sourceFolder = { folder, label: wanted.context, isExcluded };
  const sources = await readBuildSourcesOrReport(sourceFolder, place, context);

  const name = hash('sha256', wanted.outputName).slice(0, 12);
  const filesAt = (path: string) => sources && entriesAt(path, sources);
  const dockerfile = withCacheArguments(withoutLinkFlags(text), target, {
    filesAt,
    uniqueArgument,
  });
  const declared = { declaredArgs: facts.args, secrets: facts.secrets };
  const image = { name, dockerfile, target, args, authFile, ...declared };
  const processor = wanted.platform.split('/')[1] ?? wanted.platform;
  const architecture = architectures[processor] ?? processor;
  const output = { path: imageOutputPath, label: `the image of ${wanted.label}`, architecture };
  return {
    job: { command: '', image, memoryBytes, timeoutMs, variablePatterns: variables },
    keyInputs: ['image', text, target, args, sources?.bundle.manifest.digest],
    sources: sources?.bundle ?? null,
    units,
    architecture,
    includes: ({ option, source }: FileSource, start) =>
      option === 'Image' && resolve(start, source) === wanted.outputPath,
    outputOf: () => sources && output,
    tools: async () => ({ files: [], bundles: [] }),
    findProblems: (podman) =>
      [
        ...findUnsupportedSyntax(text, target, podman),
        ...(sources === null ? [] : findMissingFiles(facts.sources, sources)),
      ].map((each) => ({ kind: 'invalid', path: displayName, ...each })),
  };
}

async function readDockerfile({ folder, ...wanted }: WantedImage, origin: FileSourceLocator) {
  const read = (source: string) => readText(origin, folder, source);
  const text = (await read(wanted.dockerfile)) ?? '';

  const inContext = (name: string): string => posix.join(wanted.context, name);
  // This is Docker's order, followed by podman's own file.
  const ignoreFiles = [
    `${wanted.dockerfile}.dockerignore`,
    ...['.dockerignore', '.containerignore'].map(inContext),
  ];
  for (const source of ignoreFiles) {
    const rules = await read(source);
    try {
      if (rules !== null) return { text, isExcluded: parseDockerignore(rules) };
    } catch (cause) {
      throw new FileSourceError(`${source} has an invalid pattern (${messageOf(cause)})`);
    }
  }
  return { text, isExcluded: () => false };
}

/** Returns null if the file does not exist. */
async function readText(origin: FileSourceLocator, folder: string, source: string) {
  try {
    const { listing } = origin.find(folder, source);
    const [file] = listing.fileName === null ? [] : listing.list(() => false);
    if (file?.type !== 'file' || file.size > maxTextBytes)
      throw new FileSourceError(`${source} is not a readable file of at most 100 kB`);
    const content = Buffer.concat([...(await listing.open([file]))(file)]);
    if (!content.includes(0)) return content.toString();
    throw new FileSourceError(`${source} is not text: save it as UTF-8`);
  } catch (error) {
    if (error instanceof MissingSourceError) return null;
    throw error;
  }
}

/** Returns the entries at and below a path. With a link among them, that may be any entry. */
function entriesAt(path: string, { bundle }: BuildSources) {
  const { entries } = bundle.manifest;
  const found = entries.filter(
    (each) => isBelow(`${each.path}/`, `${path}/`) || isBelow(path, `${each.path}/`),
  );
  return path === '.' || found.some(({ type }) => type === 'link') ? entries : found;
}

/** Finds what the Dockerfile takes from its context, although the build would not get it. */
function findMissingFiles(
  needed: readonly { path: string; line: number }[],
  { bundle, ignoredByGit }: BuildSources,
): { line: number; message: string }[] {
  const matcherOf = (pattern: string) => parseDockerignore(`./${pattern}`);
  const isThere = (pattern: string): boolean => {
    if (/^[./]*$/.test(pattern)) return true;
    const matches = matcherOf(pattern);
    // A path may lead through a link.
    return bundle.manifest.entries.some(
      ({ path, type }) => matches(path, false) || (type === 'link' && isBelow(pattern, `${path}/`)),
    );
  };

  return needed.flatMap(({ path, line }) => {
    const isGlob = /[*?[]/.test(path);
    // A pattern beside other sources is how a Dockerfile asks for an optional file.
    const alternatives = isGlob ? needed.filter((each) => each.line === line) : [{ path }];
    if (alternatives.some((each) => isThere(each.path))) return [];

    const matches = matcherOf(path);
    const ignored = [...ignoredByGit].find((each) => matches(each, false) || isBelow(path, each));
    if (ignored !== undefined) {
      const rule = `!${escapeIgnorePattern(posix.resolve('/', ignored))}`;
      const rules = displayPath(bundle.label, '.musterignore');
      const message = `the build does not get ${path}, because git ignores ${ignored}: write "${rule}" into ${rules}, or let the Dockerfile make it`;
      return { line, message };
    }
    const message = isGlob
      ? `no file matches ${path}, which podman refuses: if it is optional, name a file that exists in the same instruction`
      : `the build does not get ${path}: see that it exists and is committed, that neither .dockerignore nor .musterignore names it, and that it is not in the directory of the units`;
    return { line, message };
  });
}

function isBelow(path: string, folder: string): boolean {
  return folder.endsWith('/') && posix.join('/', path).startsWith(`/${folder}`);
}
