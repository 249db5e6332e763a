// needs: man
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { repository, sh } from '@muster/lab/packages';
import { deadLinksBelow } from './shipped-manual.ts';

const epoch = 'SOURCE_DATE_EPOCH=1700000000';
let usr: string;

beforeAll(async () => {
  usr = mkdtempSync(`${tmpdir()}/muster-test-manual-`);
  await sh(
    `${epoch} VERSION=1.2.3 bash -eo pipefail -c '. packaging/tree.sh; . scripts/package.d/formats.sh
    add_manual ${usr}/share/doc/muster; add_man_pages ${usr}/share/man'`,
  );
});
afterAll(() => rmSync(usr, { recursive: true }));

/** Returns a man page as a terminal shows it, and fails if groff warns. */
async function render(file: string): Promise<string> {
  const text = await sh(`LC_ALL=C.UTF-8 MANWIDTH=80 man --warnings=w -l ${file} 2>warnings`, usr);
  expect(readFileSync(`${usr}/warnings`, 'utf8')).toBe('');
  return text;
}

describe.each([
  ['musterctl', 1, 'generated/musterctl', ['SYNOPSIS', 'GLOBAL OPTIONS', '   musterctl apply']],
  ['musterd', 8, 'generated/musterd', ['SYNOPSIS', 'OPTIONS', 'SIGNALS', 'FILES']],
  [
    'muster.unit',
    5,
    'generated/unit-options',
    ['SYNTAX', 'HEALTH CHECKS', '   Files=', '   Route='],
  ],
])('%s(%d)', (name, section, source, headings) => {
  const file = `share/man/man${section}/${name}.${section}.gz`;

  test('has its sections, the version and the date of the commit', async () => {
    const lines = (await render(file)).split('\n');
    expect(lines).toEqual(expect.arrayContaining(['NAME', 'DESCRIPTION', ...headings, 'SEE ALSO']));
    expect(lines.at(-1)).toMatch(/^muster 1\.2\.3 +2023-11-14 /);
  });

  test('can be found by apropos', async () => {
    expect(await sh(`lexgrog ${file}`, usr)).toContain(`: "${name} - `);
  });

  test('has all code of its page unchanged', async () => {
    const markdown = readFileSync(`${repository}/docs/reference/${source}.md`, 'utf8');
    const code = [...markdown.replace(/^<!--.*/, '').matchAll(/```\w*([^]*?)```|`([^`]+)`/g)];
    const text = (await render(file)).replace(/\s/g, '');
    expect(code).not.toEqual([]);
    expect(
      code
        .map(([, block, span = '']) => block ?? span)
        .filter((part) => !text.includes(part.replace(/\s/g, ''))),
    ).toEqual([]);
  });

  test('names only pages that are shipped', async () => {
    const named = (await render(file)).match(/(?<=\/usr\/)share\/doc\/[\w./-]*\w/g) ?? [];
    expect(named).not.toEqual([]);
    expect(named.filter((page) => !existsSync(`${usr}/${page}`))).toEqual([]);
  });
});

test('a man page keeps text that means something to roff', async () => {
  const prose = [".dot, 'quote', a_b_c, 2^3 and é…", "'tis C:\\new --flag"];
  const code = ['.dot \\', "  .indented 'a' `b` ~/é --flag", "'quote", '## comment [a](b)'];
  mkdirSync(`${usr}/docs/reference/generated`, { recursive: true });
  writeFileSync(
    `${usr}/docs/reference/generated/unit-options.md`,
    ['# Title', ...prose, ['```sh', ...code, '```\n'].join('\n')].join('\n\n'),
  );
  await sh(
    `${epoch} node '${repository}/scripts/package.d/man-page.mjs' muster.unit.5 1 >odd.5`,
    usr,
  );
  const text = await render('./odd.5');
  for (const line of [...prose, ...code]) expect(text).toContain(`       ${line}\n`);
});

test('every relative link of the shipped manual leads to a shipped file', () => {
  expect(deadLinksBelow(`${usr}/share/doc/muster`)).toEqual([]);
});

test('every page that a message or a unit file names is shipped', async () => {
  const named = await sh(
    `grep -rhoE --include='*.ts' "manualPage\\('[^']+" packages/*/src packages/musterctl/*/src | cut -d "'" -f 2
    grep -rhoE 'docs/[a-z/-]+\\.md' units packaging`,
  );
  const pages = named.split('\n');
  expect(pages).toContain('docs/guides/backup.md');
  expect(pages.filter((page) => !existsSync(`${usr}/share/doc/muster/${page}`))).toEqual([]);
});
