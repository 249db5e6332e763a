import { readFileSync } from 'node:fs';
import { join, posix, relative } from 'node:path';
import { tryOrNull } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import {
  libraryTest,
  maxSecretScanBytes,
  secretKindOf,
} from '@muster/files/sources/content-checks';
import { escapeIgnorePattern, parseIgnoreRules } from '@muster/files/sources/ignore-rules';
import type { ImageBuild } from '@muster/project-files/compose/images';
import { listIgnoredByGit, listTrackedByGit } from '@muster/project-files/directory/read-commit';
import { findCopiedPaths } from '@muster/project-files/dockerfile/inspect-dockerfile';
import { findIgnoreFiles, listContext, readBuildFlags } from './build-context.ts';
import { parseDockerignore } from './dockerignore.ts';

type Build = Pick<ImageBuild, 'context' | 'flags'>;

const mostShown = 10;
const dumpName = /\.(?:sql|dump|sqlite3?|db|rdb)(?:\.(?:gz|bz2|xz|zst|zip))?$/i;
/** Compilers copy migrations into their output, which git ignores. */
const noDump = /(?:^|\/)(?:migrations?\/.*\.sql|Thumbs\.db)$/;

/** Returns the refusal of a build on this computer that would copy private files, or else null. */
export async function describePrivateFiles(name: string, build: Build): Promise<string | null> {
  const paths = await findPrivateFiles(build);
  if (paths.length === 0) return null;
  const found = findIgnoreFiles(readBuildFlags(build).dockerfile, build.context);
  const files = found.length > 0 ? found : [join(build.context, '.dockerignore')];
  const lines = [
    `the image of ${name} would get private files, which admins and all machines could read:`,
    ...paths.slice(0, mostShown).map((path) => `  ${escapeIgnorePattern(path)}`),
    ...(paths.length > mostShown ? [`  and ${paths.length - mostShown} more`] : []),
    `Add each as a line to ${files.map((path) => relative('.', path)).join(' and ')}, or as !NAME if the image is to have it.`,
  ];
  return lines.map(escapeControls).join('\n');
}

/** Finds the keys and secrets that git does not track, and the dumps that it ignores. */
export async function findPrivateFiles(build: Build): Promise<string[]> {
  const { context } = build;
  const { dockerfile, target, args } = readBuildFlags(build);
  const copied = findCopiedPaths(readFileSync(dockerfile, 'utf8'), target, args);
  const rules = ['*', ...copied.map((path) => `!/${path === '.' ? '*' : path}`)];
  const isNotCopied = parseDockerignore(rules.join('\n'));
  const { ignoreTexts, entries } = listContext(
    dockerfile,
    context,
    (path, isFolder) => /(?:^|\/)(?:\.git|node_modules)$/.test(path) || isNotCopied(path, isFolder),
  );
  const [isInLibrary, isAllowed] = [libraryTest(entries), exceptionTest(ignoreTexts)];
  const files = entries.filter(
    ({ type, path }) =>
      type === 'file' && !isInLibrary(path) && !copied.includes(path) && !isAllowed(path),
  );

  const secrets = files.filter(({ path, size }) => {
    // The builder fails by itself for a file that cannot be read.
    const content =
      size > maxSecretScanBytes ? null : tryOrNull(() => readFileSync(join(context, path)));
    return (secretKindOf(path, content ?? Buffer.alloc(0)) ?? 'settings') !== 'settings';
  });
  const dumps = files.filter(({ path }) => dumpName.test(path) && !noDump.test(path));
  if (secrets.length + dumps.length === 0) return [];

  const [tracked, isIgnored] = [
    new Set(await listTrackedByGit(context)),
    await ignoreTest(context),
  ];
  const found = [...secrets, ...dumps.filter(({ path }) => isIgnored(path))];
  return [...new Set(found.map(({ path }) => path)).difference(tracked)];
}

/** Only a `!` line that names a file allows it. `!config` and `!config/*` do not. */
function exceptionTest(ignoreTexts: readonly string[]): (path: string) => boolean {
  const patterns = ignoreTexts
    .flatMap((text) => text.split('\n'))
    .flatMap((line) => /^!(.*[^/*]\**)$/.exec(line.trim())?.[1] ?? [])
    .map(parseDockerignore);
  return (path) =>
    patterns.some(
      (matches) =>
        matches(path, false) && !(path.includes('/') && matches(posix.dirname(path), false)),
    );
}

/** Without git, or without a repository for the context, the .gitignore at its top counts. */
async function ignoreTest(context: string): Promise<(path: string) => boolean> {
  const listed = await listIgnoredByGit(context);
  if (listed !== null && !listed.includes('./'))
    return (path) =>
      listed.some((each) => each === path || (each.endsWith('/') && path.startsWith(each)));
  const rules = await parseIgnoreRules(tryOrNull(() => readFileSync(join(context, '.gitignore'))));
  return (path) => rules.isLeftOut(path, false);
}
