// needs: git
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { writeFiles } from '@muster/project-files/testing/write-files';
import type { Files } from '@muster/project-files/testing/write-files';
import { simple, useCliCluster } from '../../../cli/src/testing/cli-cluster.ts';

// Nothing is built here. files/builds.lab.test.ts has real builds.

const current = useCliCluster();
const run = (line: string) => current().musterctl(...line.split(' '));
const write = (files: Files): void => writeFiles(path.join(current().dir, 'shop'), files);
const git = (...args: string[]) =>
  execFileSync('git', args, { cwd: path.join(current().dir, 'shop'), stdio: 'pipe' });
const unit = (lines = ''): string =>
  `${simple}${lines}[X-Fleet]\nFiles=../dist:/srv/shop:arch=x86-64\n`;
const settings = 'project: shop\nbuild:\n  command: make\n  variables: [PUBLIC_*]\n';

/** Returns the key of the build, which the plan has in place of the output's digest. */
async function key(flags = ''): Promise<string> {
  const { out, err } = await run(`plan -o json ${flags}shop/units`);
  expect(err).not.toContain('error');
  const [tree] = JSON.parse(out).trees;
  expect(tree.isUnbuilt).toBe(true);
  return tree.after;
}

beforeEach(() => {
  write({
    'units/muster.yaml': settings,
    'units/web.service': unit(),
    '.gitignore': 'node_modules\n.env\n',
    'main.c': '1',
  });
});

test.each(['with', 'without'])(
  "%s git, a Mac's modules, ignored files and the unit files are no sources",
  async (mode) => {
    if (mode === 'with') git('init');
    const before = await key();
    write({
      'node_modules/sharp/sharp.node': Buffer.from('cffaedfe0c000001', 'hex'),
      '.DS_Store': 'x',
      'staging/muster.yaml': 'environment: staging\n',
      'staging/web.service.d/nice.conf': '[Service]\nNice=2\n',
      '.env': 'PASSWORD=1',
      'units/web.service': unit('Nice=1\n'),
    });
    mkdirSync(path.join(current().dir, 'shop/empty'));
    expect(await key()).toBe(before);

    write({ 'main.c': '2' });
    expect(await key()).not.toBe(before);
  },
);

test('an .npmrc is a source, unless it has a token that .musterignore does not allow', async () => {
  const without = await key();
  write({ '.npmrc': '//npm.example.org/:_authToken=${NPM_TOKEN}\n' });
  expect(await key()).not.toBe(without);

  write({ '.npmrc': '//npm.example.org/:_authToken=abc\n' });
  expect(await key()).toBe(without);
  const { out, err } = await run('lint shop/units');
  expect(out + err).toMatch(/\.npmrc has a token.*\$\{NPM_TOKEN\}/);

  write({ '.musterignore': '!.npmrc\n' });
  const allowed = await key();
  write({ '.npmrc': '//npm.example.org/:_authToken=def\n' });
  expect(await key()).not.toBe(allowed);
});

test('a file of secrets among the sources is refused, unless git ignores it', async () => {
  write({ 'prod.env': 'TOKEN=abc' });
  const { status, err } = await run('plan shop/units');
  expect([status, err.match(/prod\.env may have secrets/g)?.length]).toEqual([1, 1]);
  write({ '.gitignore': 'prod.env\n' });
  await key();
});

test('what an inner repository ignores is no source, and a failing git is an error', async () => {
  git('init');
  git('init', 'lib');
  write({ 'lib/.gitignore': 'local.json\n', 'lib/lib.c': '1' });
  const before = await key();
  write({ 'lib/local.json': '{}' });
  expect(await key()).toBe(before);

  write({ '.git/config': '[broken' });
  expect((await run('plan shop/units')).err).toContain('git cannot list the ignored files');
});

test.each([
  ['MUSTER_COMMIT', 2],
  ['MUSTER_*', 1],
])('with the variable %s, two commits of the same sources need %i builds', async (name, count) => {
  write({ 'units/muster.yaml': settings.replace('PUBLIC_*', name) });
  git('init');
  git('add', '-A');
  const keys = new Set<string>();
  for (const message of ['one', 'two']) {
    git('-c', 'user.name=a', '-c', 'user.email=a@b.test', 'commit', '--allow-empty', '-m', message);
    keys.add(await key());
  }
  expect(keys.size).toBe(count);
});

test('a build whose output no unit names is refused', async () => {
  write({ 'units/web.service': `${simple}[X-Fleet]\nFiles=dist:/srv/shop\n`, 'units/dist': 'old' });
  expect((await run('plan shop/units')).err).toContain('muster.yaml:2: nothing would be built');
});

test('the key has the project and the values of the named variables, but no others', async () => {
  const none = await key();
  await run('env set shop PASSWORD=1');
  expect(await key()).toBe(none);
  await run('env set shop PUBLIC_A=1');
  const first = await key();
  await run('env set shop PUBLIC_A=2');
  expect(new Set([none, first, await key(), await key('--env staging ')]).size).toBe(4);
});

test('lint checks the sources, and does not miss the output', async () => {
  // The pre-commit hook of the manual makes such a folder.
  mkdirSync(path.join(current().dir, 'shop/.git'));
  expect(await run('lint shop/units')).toMatchObject({ status: 0 });
  rmSync(path.join(current().dir, 'shop/.gitignore'));
  write({ '.env': 'PASSWORD=1' });
  expect((await run('lint shop/units')).out).toContain('muster.yaml:2: ../.env may be a secret');
  write({ '.musterignore': '.env\n', 'main.c': 'connect("web.muster")' });
  expect(await run('lint shop/units')).toMatchObject({ status: 0 });
  expect((await run('lint --env staging shop/units')).out).toContain('main.c:1: web.muster');
});

test('mistakes in build: are reported with their lines, and no value is quoted', async () => {
  write({
    'units/muster.yaml':
      'project: shop\nbuild:\n  memory: much\n  variables: [A=secret]\n  run: x\n',
  });
  const { status, out } = await run('lint shop/units');
  expect(status).toBe(1);
  expect(out).toMatch(/:2: .*no command[^]*:3: the memory[^]*:4: "variables"[^]*:5: the key "run"/);
  expect(out).not.toContain('secret');
});

test('without a terminal, the apply of a new project asks for --yes before it builds', async () => {
  expect((await run('apply shop/units')).err).toContain('say --yes if you mean it');
});

test('start does not ship unbuilt sources', async () => {
  expect(await run('start shop/units')).toMatchObject({
    status: 2,
    err: expect.stringContaining('only "musterctl apply" runs'),
  });
});

test('with two architectures, each line has to name one, and gets its own build', async () => {
  const line = 'Files=../dist:/srv/shop';
  current().cluster.addMachine('8'.repeat(32), '10.0.0.3', { architecture: 'x86-64' });
  write({ 'units/web.service': `${simple}[X-Fleet]\n${line}\n` });
  const before = await key();

  current().cluster.addMachine('9'.repeat(32), '10.0.0.4', { architecture: 'arm64' });
  expect((await run('plan shop/units')).err).toMatch(/web.service:\d+: .*arm64 and x86-64/);

  write({ 'units/web.service': `${unit()}${line}:arch=arm64\n` });
  const { trees } = JSON.parse((await run('plan -o json shop/units')).out);
  expect(trees).toMatchObject([{ after: before }, { after: expect.not.stringMatching(before) }]);
});
