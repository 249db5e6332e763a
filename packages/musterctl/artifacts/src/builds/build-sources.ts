import { readdirSync, readFileSync, realpathSync } from 'node:fs';
import { join, posix, relative, resolve, sep } from 'node:path';
import { tryOrNull } from '@muster/core/runtime/errors';
import { findRepositoryRoot } from '@muster/project-files/directory/disk-tree';
import { musterYamlFileName } from '@muster/project-files/directory/file-names';
import type { FileLocation } from '@muster/project-files/directory/problems';
import { listIgnoredByGit } from '@muster/project-files/directory/read-commit';
import { TransferProgress } from '@muster/cli-base/output/transfer-progress';
import { hasNpmToken, maxSecretScanBytes } from '@muster/files/sources/content-checks';
import { parseIgnoreRules } from '@muster/files/sources/ignore-rules';
import type {
  FileSourceEntry,
  FileSourceListing,
  FileSourceLocator,
} from '@muster/files/sources/listing';
import { displayPath, FileSourceError } from '../files/local-bundle.ts';
import type { LocalBundle } from '../files/local-bundle.ts';
import { manifestOf, readBundle } from '@muster/files/sources/read-bundle';
import type { FileSourceOptions } from '../files/source-reader.ts';
import type { BuildFindings } from './build-recipe.ts';

type PathTest = (path: string, isFolder: boolean) => boolean;

/** The sources of a build, on the disk or in a commit. */
export interface BuildSources {
  readonly bundle: LocalBundle;
  /** The paths that are left out only because git ignores them. A folder ends with `/`. */
  readonly ignoredByGit: ReadonlySet<string>;
  /** Returns where a `Files=` source lies in the build's output, or null if it is not built. */
  outputPathOf(folder: string, source: string): string | null;
}

interface SourceFolder {
  /** The folder in which the relative path `label` begins. */
  readonly folder: string;
  readonly label: string;
  /** The rules of a .dockerignore. */
  readonly isExcluded?: PathTest;
}

export interface RecipeContext {
  readonly origin: FileSourceLocator;
  /** The directories of unit files. */
  readonly layers: readonly string[];
  readonly options: FileSourceOptions;
  readonly findings: BuildFindings;
}

/** Reads the sources of a build, and notes at `place` what is wrong with them. */
export async function readBuildSourcesOrReport(
  folder: SourceFolder,
  place: FileLocation,
  context: RecipeContext,
): Promise<BuildSources | null> {
  const { options, findings } = context;
  const at = (message: string) => ({ kind: 'invalid', ...place, message }) as const;
  const progress = new TransferProgress(options.terminal, options.signal);
  const warn = (message: string): void => void findings.warnings.push(at(message));
  try {
    // A Dockerfile may need no file at all.
    const mayBeEmpty = folder.isExcluded !== undefined;
    return await readBuildSources(folder, context, { progress, warn, mayBeEmpty });
  } catch (error) {
    if (!(error instanceof FileSourceError)) throw error;
    findings.problems.push(...error.reasons.map(at));
    return null;
  } finally {
    progress.close();
  }
}

/**
 * Reads the sources of a build. The directories of unit files are left out, so that a change of a
 * unit needs no build.
 * @throws {FileSourceError}
 */
async function readBuildSources(
  { folder: start, label, isExcluded = () => false }: SourceFolder,
  { origin, layers }: { readonly origin: FileSourceLocator; readonly layers: readonly string[] },
  options: Omit<Parameters<typeof readBundle>[1], 'label'>,
): Promise<BuildSources> {
  const { path: top, listing } = origin.find(start, label);
  if (listing.fileName !== null)
    throw new FileSourceError(`${label} is a file: the source of a build is a folder`);

  const isOnDisk = listing.kind === 'disk';
  const unitDirectories = layers
    .flatMap((layer) => pathInside(top, isOnDisk ? realpathSync.native(layer) : layer) ?? [])
    .filter((path) => path !== '');
  const isOfUnits = (path: string): boolean =>
    unitDirectories.some((each) => `${path}/`.startsWith(`${each}/`));
  const isIgnored = isOnDisk ? await gitIgnoreTest(top, listing) : () => false;

  const withTokens = await findNpmTokens(
    listing,
    (path, isFolder) => isOfUnits(path) || isExcluded(path, isFolder) || isIgnored(path, isFolder),
  );
  for (const path of withTokens) {
    options.warn(
      `${displayPath(label, path)} has a token, so the build does not get this file: write \${NPM_TOKEN} in its place, and set that with "musterctl env set PROJECT NPM_TOKEN"`,
    );
  }

  const ignoredByGit = new Set<string>();
  const foldersWithExcluded = new Set<string>();
  const isSkipped: PathTest = (path, isFolder) => {
    if (isIgnored(path, isFolder)) {
      if (!isExcluded(path, isFolder)) ignoredByGit.add(isFolder ? `${path}/` : path);
      return true;
    }
    if (!isExcluded(path, isFolder)) return withTokens.includes(path);
    foldersWithExcluded.add(posix.dirname(path));
    return true;
  };
  const list: FileSourceListing['list'] = (isLeftOut) => {
    const entries = [
      ...listing.list(
        (path, isFolder) =>
          isOfUnits(path) || isLeftOut(path, isFolder) || isSkipped(path, isFolder),
      ),
    ];
    unitDirectories.push(...findSiblingLayers(unitDirectories, entries));
    return entries.filter(({ path }) => !isOfUnits(path));
  };
  const read = await readBundle({ ...listing, list }, { ...options, label });
  // After `log/*`, Docker copies the empty folder, which the application may need.
  const kept = [...foldersWithExcluded].filter((path) => !isExcluded(path, false));

  return {
    bundle: { ...withoutEmptyFolders(read, kept), path: top },
    ignoredByGit,
    outputPathOf: (folder, source) => {
      const path = pathInside(top, resolve('/', folder, source));
      return path === null || isOfUnits(path) ? null : path;
    },
  };
}

/** Returns each .npmrc with a literal token, unless .musterignore names it in either way. */
async function findNpmTokens(listing: FileSourceListing, isSkipped: PathTest): Promise<string[]> {
  // `readBundle` reports the files that cannot be read.
  const rules = await parseIgnoreRules(tryOrNull(() => listing.rules())).catch(() => null);
  if (rules === null) return [];
  const entries = listing.list(
    (path, isFolder) =>
      (!isFolder && posix.basename(path) !== '.npmrc') ||
      isSkipped(path, isFolder) ||
      rules.isLeftOut(path, isFolder),
  );
  const files = [...entries].filter(
    ({ type, path, size }) =>
      type === 'file' && size <= maxSecretScanBytes && !rules.isAllowed(path),
  );
  if (files.length === 0) return [];

  const read = await listing.open(files);
  return files
    .filter((file) => tryOrNull(() => hasNpmToken(file.path, Buffer.concat([...read(file)]))))
    .map(({ path }) => path);
}

/** Finds layers that the command does not name, so that a change for staging leaves production alone. */
function findSiblingLayers(
  named: readonly string[],
  entries: readonly FileSourceEntry[],
): string[] {
  const parents = new Set(named.map((path) => posix.dirname(path)));
  return entries
    .filter(({ path }) => path.endsWith(`/${musterYamlFileName}`))
    .map(({ path }) => posix.dirname(path))
    .filter((folder) => parents.has(posix.dirname(folder)));
}

/** The paths of a commit are relative, and are taken to begin at `/`. */
function pathInside(top: string, path: string): string | null {
  const parts = relative(resolve('/', top), resolve('/', path)).split(sep);
  return parts[0] === '..' ? null : parts.join('/');
}

/** Outside of a repository, the .gitignore at the top counts. `!NAME` in .musterignore overrides git. */
async function gitIgnoreTest(top: string, listing: FileSourceListing): Promise<PathTest> {
  const listed = await ignoredInRepository(top);
  const file = listed === null ? tryOrNull(() => readFileSync(join(top, '.gitignore'))) : null;
  // `readBundle` reports a .musterignore that cannot be read.
  const own = await parseIgnoreRules(tryOrNull(() => listing.rules())).catch(() => null);
  const rules = await parseIgnoreRules(file).catch(() => {
    throw new FileSourceError(`${join(top, '.gitignore')} is not text: save it as UTF-8`);
  });

  return (path, isFolder) => {
    const name = isFolder ? `${path}/` : path;
    const isIgnored = listed?.has(name) ?? rules.isLeftOut(path, isFolder);
    return isIgnored && own?.isAllowed(name) !== true;
  };
}

/** Returns null if the folder is in no repository, or in one that ignores all of it. */
async function ignoredInRepository(top: string): Promise<ReadonlySet<string> | null> {
  const root = findRepositoryRoot(top);
  // The manual's pre-commit hook marks the top of its copy with an empty .git.
  if (root === null || tryOrNull(() => readdirSync(join(root, '.git')).length) === 0) return null;

  const paths = await listIgnoredByGit(top);
  if (paths !== null) return paths.includes('./') ? null : new Set(paths);
  throw new FileSourceError(
    `git cannot list the ignored files of ${top}, which must not be sent: make "git status" work there`,
  );
}

/** git has no empty folders, so they would make one commit differ from clone to clone. */
function withoutEmptyFolders(bundle: LocalBundle, except: readonly string[]): LocalBundle {
  const { entries } = bundle.manifest;
  const used = new Set(['', '.']);
  const files = entries.flatMap(({ type, path }) => (type === 'folder' ? [] : path));
  for (const path of [...files, ...except]) {
    for (let each = path; !used.has(each); each = posix.dirname(each)) used.add(each);
  }
  const kept = entries.filter(({ path }) => used.has(path));
  return { ...bundle, manifest: manifestOf(kept, bundle.label) };
}
