import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';

const repository = path.resolve(import.meta.dirname, '../../../../..');
const manual = filesIn('docs', /\.md$/);
const written = manual.filter((page) => !page.includes('/generated/'));
const designNotes = manual.filter((page) => page.startsWith('docs/internals/'));
const userPages = manual.filter((page) => !designNotes.includes(page));
/** The READMEs of the packages. */
const readmes = filesIn('packages', /\.md$/).filter((page) =>
  /^packages\/(?:dev\/|musterctl\/)?(?:[^/]+\/)?[^/]+$/.test(page),
);
const pages = [
  ...readdirSync(repository).filter((name) => name.endsWith('.md')),
  ...manual,
  ...filesIn('units', /\.md$/),
  ...filesIn('packaging', /\.md$/),
  ...readmes,
];

test.each(pages)('every relative link in %s leads somewhere', (page) => {
  expect(linksIn(page).filter((link) => !leadsSomewhere(link))).toEqual([]);
});

test.each([
  ['docs/README.md', userPages],
  // Packages have no design notes, so the manual's index cannot link to them.
  ['CONTRIBUTING.md', ['docs/internals/README.md']],
  ['docs/internals/README.md', designNotes],
])('the index %s links to each of its pages', (index, listed) => {
  const linked = linksIn(index).map(({ file }) => file);
  expect(listed.filter((page) => page !== index && !linked.includes(page))).toEqual([]);
});

test('no page for users links to anything under packages/', () => {
  const links = ['README.md', ...userPages].flatMap((page) =>
    linksIn(page)
      .filter(({ file }) => /^packages(?:\/|$)/.test(file))
      .map(({ file }) => `${page}: ${file}`),
  );
  expect(links).toEqual([]);
});

test.each([
  ['how to deploy from git', { file: 'docs/guides/git.md' }],
  [
    'why a unit is pending',
    { file: 'docs/guides/troubleshooting.md', anchor: 'a-unit-is-pending' },
  ],
  ['how to back up', { file: 'docs/guides/backup.md' }],
  ['what a metric means', { file: 'docs/reference/generated/metrics.md' }],
])('the README links to %s', (_, link) => {
  expect(linksIn('README.md')).toContainEqual(link);
});

test.each([
  ...'backup compose disaster-recovery git https projects secrets troubleshooting'
    .split(' ')
    .map((guide) => ({ file: `docs/guides/${guide}.md`, anchor: undefined })),
  { file: 'docs/guides/maintenance.md', anchor: 'os-updates' },
  { file: 'docs/reference/builds.md', anchor: 'a-new-release-of-the-system' },
  { file: 'docs/reference/performance.md', anchor: 'tuning-etcd' },
  { file: 'docs/reference/generated/configuration.md', anchor: undefined },
  { file: 'docs/start/templates.md', anchor: undefined },
])('$file, which a released message names, still exists', (link) => {
  expect(leadsSomewhere(link)).toBe(true);
});

test('no written page is longer than 25 kB', () => {
  expect(written.filter((page) => statSync(path.join(repository, page)).size > 25_000)).toEqual([]);
});

test('every page that code, scripts or unit files name exists', () => {
  const sources = ['packages', 'packaging', 'scripts', 'units']
    .flatMap((folder) => filesIn(folder, /./))
    .filter((file) => !/\/(?:node_modules|dist)\//.test(file));
  const named = sources.flatMap((source) =>
    (read(source).match(/\b(?:docs|packages)\/[\w/-]+\.md/g) ?? []).map((page) => ({
      source,
      page,
    })),
  );
  expect(named).not.toEqual([]);
  expect(named.filter(({ page }) => !existsSync(path.join(repository, page)))).toEqual([]);
});

test('every path in a page for developers exists', () => {
  const paths = [...designNotes, 'CONTRIBUTING.md', ...readmes].flatMap(pathsIn);
  expect(paths).not.toEqual([]);
  const isThere = (name: string): boolean =>
    ['', 'packages'].some((folder) => existsSync(path.join(repository, folder, name)));
  expect(paths.filter((name) => !isThere(name))).toEqual([]);
});

/**
 * Returns the paths in a page's inline code, below the repository or below `packages`. A name in
 * capitals, such as `VERB.ts`, is a placeholder.
 */
function pathsIn(page: string): string[] {
  const found = textOf(page).matchAll(
    /`((?:packages|docs|scripts|units|musterctl|[\w-]+\/src)\/[^`\s]+)/g,
  );
  return [...found].map(([, name = '']) => name).filter((name) => !/\/[A-Z]+\.ts$/.test(name));
}

interface Link {
  /** The path below the repository. */
  readonly file: string;
  readonly anchor: string | undefined;
}

/** Returns the links of a page to files of the repository. */
function linksIn(page: string): Link[] {
  return [...textOf(page).matchAll(/\]\((?![a-z]+:)([^)\s]+)\)/g)].map(([, target = '']) => {
    const [file = '', anchor] = target.split('#');
    return { file: file === '' ? page : path.join(path.dirname(page), file), anchor };
  });
}

function leadsSomewhere({ file, anchor }: Link): boolean {
  if (!existsSync(path.join(repository, file))) return false;
  return anchor === undefined || anchorsOf(file).has(anchor);
}

/**
 * Returns the anchors that GitHub gives to headings. A repeated heading gets `-1`, `-2` and so on.
 */
function anchorsOf(page: string): ReadonlySet<string> {
  const anchors = new Set<string>();
  for (const [, heading = ''] of textOf(page).matchAll(/^#+ (.*)$/gm)) {
    const anchor = heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\s_-]/gu, '')
      .replaceAll(' ', '-');
    let unique = anchor;
    for (let n = 1; anchors.has(unique); n += 1) unique = `${anchor}-${n}`;
    anchors.add(unique);
  }
  return anchors;
}

/** Returns a page without its code blocks, whose text may look like a heading or a link. */
function textOf(page: string): string {
  return read(page).replace(/^ *```[\s\S]*?^ *```$/gm, '');
}

/** Returns the files in a folder and its subfolders, as paths below the repository. */
function filesIn(folder: string, names: RegExp): string[] {
  return readdirSync(path.join(repository, folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && names.test(entry.name))
    .map((entry) => path.relative(repository, path.join(entry.parentPath, entry.name)));
}

function read(file: string): string {
  return readFileSync(path.join(repository, file), 'utf8');
}
