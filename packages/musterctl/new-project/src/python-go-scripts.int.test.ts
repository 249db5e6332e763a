// suite: nightly
// needs: go python-venv
import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { writeFiles } from '@muster/project-files/testing/write-files';
import type { Files } from '@muster/project-files/testing/write-files';

// These tests run the scripts outside of a sandbox, with this computer's Python and Go, and no network.

jest.setTimeout(300_000);

const parts = path.join(import.meta.dirname, '../templates/parts');
const python = `${parts}/python-build/units/scripts`;
let root: string;

const at = (name: string): string => path.join(root, name);

/** Changes the sources, and runs a command in a fresh copy of them, as a machine does. */
async function build(changes: Files, command: string): Promise<string> {
  writeFiles(at('sources'), changes);
  rmSync(at('work'), { recursive: true, force: true });
  cpSync(at('sources'), at('work'), { recursive: true });
  const offline = { PIP_NO_INDEX: '1', PIP_FIND_LINKS: at('wheels'), GOPROXY: 'off' };
  const env = { PATH: '/usr/bin:/bin', HOME: root, BUILD_CACHE: at('cache'), ...offline };
  return (await promisify(execFile)('bash', ['-ec', command], { cwd: at('work'), env })).stdout;
}

beforeEach(() => {
  root = mkdtempSync(path.join(tmpdir(), 'muster-build-'));
  mkdirSync(at('cache'));
});

afterEach(() => rmSync(root, { recursive: true }));

const project = '[project]\nname = "shop"\ndependencies = ["tiny"]\n';
const locked = (version: string, more = ''): string =>
  `[[package]]\nname = "tiny"\nversion = "${version}"\n${more}\n`;

describe('build-python.sh', () => {
  const command = `bash ${python}/build-python.sh pyproject.toml; .venv/bin/python3 -m tiny`;

  test('installs the locked version, again only after a change, and adds the commands', async () => {
    for (const version of ['1', '2', '3']) {
      const info = `tiny-${version}.dist-info`;
      writeFiles(at(`wheels/${version}`), {
        'tiny.py': `print("tiny ${version}")`,
        [`${info}/METADATA`]: `Metadata-Version: 2.1\nName: tiny\nVersion: ${version}\n`,
        [`${info}/WHEEL`]: 'Wheel-Version: 1.0\nRoot-Is-Purelib: true\n',
        [`${info}/RECORD`]: '',
      });
    }
    const pack = 'python3 -m zipfile -c tiny-$v-py3-none-any.whl $v/*';
    const files = { 'pyproject.toml': `${project}scripts.shop = "a:b"`, 'uv.lock': locked('1') };
    await build(files, `cd ../wheels; for v in 1 2 3; do ${pack}; done`);

    expect(await build({}, command)).toMatch(/\ntiny 1\n$/);
    expect(await build({ 'a.py': '' }, command)).toContain('The requirements are unchanged');
    expect(readFileSync(at('work/.venv/bin/shop'), 'utf8')).toContain('sys.exit(a.b())');
    expect(await build({ 'uv.lock': locked('2') }, command)).toMatch(/\ntiny 2\n$/);
  });

  test('finds an editable package in UTF-16', async () => {
    const encode = 'iconv -t UTF-16 a >requirements.txt';
    const result = build(
      { a: '-e .\r\n' },
      `${encode}; bash ${python}/build-python.sh requirements.txt`,
    );
    await expect(result).rejects.toThrow('has an editable package');
  });
});

describe('python-project.py', () => {
  const run = (files: Files, step: string) =>
    build(files, `python3 ${python}/python-project.py ${step}`);
  const convert = (files: Files, file = 'pyproject.toml') =>
    run(files, `requirements ${file} .; cat requirements.txt constraints.txt`);

  test("converts Poetry's ranges, and says that they are not locked", async () => {
    const table = `[tool.poetry.dependencies]\npython = "^3.9"\na = "^0.2.1"\nb = "~1.2"\nc = "*"
      d = { version = "1.0", extras = ["x"], platform = "linux" }
      e = { version = "1", optional = true }
      f = [{ version = "1", python = "<3.8" }, { version = ">=2, <3", python = "^3.8" }]`;
    expect((await convert({ 'pyproject.toml': table })).trim().split('\n')).toEqual([
      expect.stringContaining('are not locked'),
      'a>=0.2.1,<0.3',
      'b>=1.2,<1.3',
      'c',
      "d[x]==1.0 ; sys_platform == 'linux'",
      'f>=2,<3',
    ]);
  });

  test('keeps the markers of a package that is locked twice', async () => {
    const lock = locked('1', 'markers = "a"') + locked('2', 'resolution-markers = ["b", "c"]');
    const lines = await convert({ 'pyproject.toml': project, 'poetry.lock': lock });
    expect(lines).toBe('tiny\ntiny==1 ; a\ntiny==2 ; (b) or (c)\n');
  });

  test('reads a Pipfile and its lock', async () => {
    const lock = JSON.stringify({ default: { tiny: { version: '==2' } } });
    const files = { Pipfile: '[packages]\ntiny = "*"', 'Pipfile.lock': lock };
    expect(await convert(files, 'Pipfile')).toBe('tiny\ntiny==2\n');
  });

  test.each([
    '[tool.uv.sources]\ntiny = { workspace = true }',
    '[tool.poetry.dependencies]\ntiny = { path = "../tiny" }',
    '[[tool.uv.index]]\nurl = "https://pypi.example.org"',
  ])('does not ask PyPI for a package with %j', async (table) => {
    await expect(convert({ 'pyproject.toml': project + table })).rejects.toThrow('of its own');
  });

  test.each<[Files, boolean]>([
    [{ '.python-version': '# 1.0\n3.4.1\n' }, true],
    [{ 'pyproject.toml': 'requires-python = ">=3.99"' }, true],
    [{ 'pyproject.toml': 'requires-python = ">=3.9,<4"' }, false],
    [{ 'pyproject.toml': 'python = "^3.9"', '.python-version': 'my-env' }, false],
  ])('%j warns of the version: %s', async (files, warns) => {
    expect((await run(files, 'check-version')).includes('asks for Python')).toBe(warns);
  });
});

describe('build-go.sh', () => {
  const command = `bash ${parts}/go-build/units/scripts/build-go.sh web=./cmd/web; bin/web 2>&1`;

  test('builds a vendored module, and ships no vendor folder', async () => {
    const files = {
      'go.mod': 'module shop\ngo 1.19\nrequire example.org/a v1.0.0\n',
      'vendor/modules.txt': '# example.org/a v1.0.0\n## explicit\nexample.org/a\n',
      'vendor/example.org/a/a.go': 'package a\nconst Text = "vendored"\n',
      'cmd/web/main.go': 'package main\nimport "example.org/a"\nfunc main() { print(a.Text) }\n',
    };
    expect(await build(files, command)).toMatch(/\nvendored$/);
    expect(existsSync(at('work/vendor'))).toBe(false);
  });

  test('names a Go that is too old', async () => {
    const result = build({ 'go.mod': 'module shop\r\ngo 1.100.0\r\n' }, command);
    await expect(result).rejects.toThrow(
      /asks for Go 1\.100\.0, but this machine has Go 1\.\d.* too old/,
    );
  });
});
