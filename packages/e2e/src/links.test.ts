import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

const repository = path.resolve(__dirname, '../../..');
const pages = [
  'README.md',
  'CONTRIBUTING.md',
  'CHANGELOG.md',
  'units/README.md',
  ...readdirSync(path.join(repository, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => `docs/${name}`),
];

test.each(pages)('every relative link in %s leads somewhere', (page) => {
  const links = [...textOf(page).matchAll(/\]\(([^)\s]+)\)/g)].map(([, target = '']) => target);
  const relative = links.filter((target) => !/^[a-z]+:/.test(target));
  expect(relative.filter((target) => !leadsSomewhere(page, target))).toEqual([]);
});

test.each(['docs/internals/architecture.md', 'CONTRIBUTING.md'])(
  'every path in %s exists',
  (page) => {
    const paths = pathsIn(page);
    expect(paths).not.toEqual([]);
    const isThere = (name: string): boolean =>
      ['', 'packages'].some((folder) => existsSync(path.join(repository, folder, name)));
    expect(paths.filter((name) => !isThere(name))).toEqual([]);
  },
);

/**
 * Returns the paths in a page's inline code, below the repository or below `packages`. A name in
 * capitals, such as `VERB.ts`, is a placeholder.
 */
function pathsIn(page: string): string[] {
  const found = textOf(page).matchAll(/`((?:packages|docs|scripts|units|[\w-]+\/src)\/[^`\s]+)/g);
  return [...found].map(([, name = '']) => name).filter((name) => !/\/[A-Z]+\.ts$/.test(name));
}

function leadsSomewhere(page: string, target: string): boolean {
  const [file = '', anchor] = target.split('#');
  const linked = file === '' ? page : path.join(path.dirname(page), file);
  if (!existsSync(path.join(repository, linked))) return false;
  return anchor === undefined || anchorsOf(linked).has(anchor);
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
  return readFileSync(path.join(repository, page), 'utf8').replace(/^ *```[\s\S]*?^ *```$/gm, '');
}
