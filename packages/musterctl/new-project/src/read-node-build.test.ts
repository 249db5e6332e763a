import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { writeFiles } from '@muster/project-files/testing/write-files';
import type { Choices } from './application-files.ts';
import { chooseNodePin, readWantedNode } from './choose-node-pin.ts';
import { readNodeBuild } from './read-node-build.ts';

const original = process.cwd();
let root: string;

beforeEach(() => {
  root = mkdtempSync(path.join(tmpdir(), 'muster-node-build-'));
});
afterEach(() => {
  process.chdir(original);
  rmSync(root, { recursive: true });
});

type Sources = Record<string, string | object>;

/** Writes the files, of which objects become JSON, and enters a folder. */
function enter(folder: string, files: Sources): void {
  for (const [name, content] of Object.entries({ 'apps/api/package.json': {}, ...files }))
    writeFiles(root, { [name]: typeof content === 'string' ? content : JSON.stringify(content) });
  process.chdir(path.join(root, folder));
}

async function valuesFor(...commands: string[]) {
  return (await readNodeBuild({ project: 'shop' } as Choices, commands, {} as Terminal)).values;
}

test.each<[Sources, boolean]>([
  [{ 'package.json': { workspaces: ['./apps/*/'] } }, true],
  [{ 'package.json': { workspaces: { packages: ['{apps,libs}/**'] } } }, true],
  [{ 'pnpm-workspace.yaml': "packages:\r\n# all\r\n- 'apps/*'\r\nother: 1\r\n" }, true],
  [{ 'pnpm-workspace.yaml': 'packages: [libs/*, "**/api"]' }, true],
  [{ 'pnpm-workspace.yaml': 'packages:\n  - libs/*\nother:\n  - apps/*\n' }, false],
  [{ 'pnpm-workspace.yaml': '"packages":\n  - apps/*\n' }, true],
  [{ 'pnpm-workspace.yaml': '{ all: &all [apps/*], packages: *all }' }, true],
  [{ 'pnpm-workspace.yaml': '# no settings\n' }, false],
  [{ 'package.json': { workspaces: ['apps/[a-z]*'] } }, true],
  [{ 'package.json': { workspaces: ['apps/???'] } }, true],
  [{ 'package.json': { workspaces: ['apps/@(api|lib)'] } }, true],
  [{ 'package.json': { workspaces: ['apps/!(old)'] } }, true],
  [{ 'package.json': { workspaces: ['/apps/api/**'] } }, true],
  [{ 'package.json': { workspaces: ['apps/{api,web'] } }, false],
  [{ 'package.json': { workspaces: ['*/*', '!apps/**', 'apps/api'] } }, true],
  [{ 'package.json': { workspaces: ['!apps/api', 'apps/*'] } }, false],
  [{ 'pnpm-workspace.yaml': 'packages: ["!apps/**", apps/api]' }, false],
  [{ 'package.json': { workspaces: ['apps/*', '!apps/api'] } }, false],
  [{ 'package.json': { workspaces: ['apps/*'] }, 'apps/api/.git': '' }, false],
])('with %j, apps/api is a member: %s', async (files, isMember) => {
  enter('apps/api', files);
  expect(await valuesFor('node .')).toMatchObject(
    isMember
      ? { root: '../../..', member: '/apps/api', buildOptions: ' --member apps/api' }
      : { root: '..', member: '', buildOptions: '' },
  );
});

test.each([
  ['node server.js', '', true],
  ['pnpm start', ' --ship pnpm', true],
  ['bun run src/index.ts', ' --ship bun', true],
  ['bunx drizzle-kit migrate', ' --ship bun', false],
  ['npm run start -w api', '', false],
  ['turbo start', ' --ship yarn', false],
])(
  '"%s" gets the options "%s", and omits devDependencies: %s',
  async (line, buildOptions, omitDev) => {
    const manifest = { scripts: { start: 'node .' }, devDependencies: { typescript: '5' } };
    enter('.', { 'package.json': manifest, 'yarn.lock': '' });
    expect(await valuesFor(line)).toMatchObject({ buildOptions, omitDev });
  },
);

test.each<[Sources, string]>([
  [{ 'deno.lock': '' }, 'cannot read deno.lock'],
  [{ 'package.json': { packageManager: 'other@1.0.0' } }, 'asks for "other@1.0.0"'],
  [
    { 'pnpm-workspace.yaml': 'packages: [apps/*' },
    'pnpm-workspace.yaml is not valid YAML in line 1',
  ],
  [{ 'mise.toml': '[tools]\nnode = "22' }, 'mise.toml is not valid TOML in line 2'],
  [{ 'package.json': { engines: { node: 'newest' } } }, 'give one with --node'],
])('%j is refused', async (files, message) => {
  enter('.', files);
  await expect(valuesFor()).rejects.toThrow(message);
});

test.each<[Sources, string, string]>([
  [{ '.nvmrc': 'lts/lithium' }, '26', '../../.nvmrc'],
  [{ '.nvmrc': '20', 'apps/api/.nvmrc': '22' }, '22', '.nvmrc'],
  [{ '.tool-versions': 'ruby 3.3.0\nnodejs 22.1.0 # LTS' }, '22.1.0', '../../.tool-versions'],
  [{ 'apps/api/mise.toml': '[tools]\nnode = { version = "22" }' }, '22', 'mise.toml'],
  [{ 'mise.toml': 'tools."node" = ["22", "20"] # both' }, '22', '../../mise.toml'],
  [{ 'mise.toml': '[env]\nnode = "a"\n[tools.node]\nversion = "22"' }, '22', '../../mise.toml'],
  [{ 'package.json': { engines: { node: 'Latest' } } }, '26', '../../package.json'],
  [
    { 'package.json': { volta: { node: '20.1.0' }, engines: { node: '*' } } },
    '20.1.0',
    '../../package.json',
  ],
  [
    {
      'package.json': {
        devEngines: { runtime: [{ name: 'bun' }, { name: 'node', version: '^22' }] },
      },
    },
    '^22',
    '../../package.json',
  ],
])('%j asks for Node.js %s', (files, range, origin) => {
  enter('apps/api', { 'pnpm-workspace.yaml': 'packages: [apps/*]', ...files });
  expect(readWantedNode()).toEqual({ range, origin });
});

test('a range that cannot be read does not contradict --node', async () => {
  enter('.', { 'package.json': { engines: { node: 'newest' } } });
  const { notes } = await chooseNodePin('26', {} as Terminal);
  expect(notes).toEqual([expect.stringContaining('as --node asks')]);
});
