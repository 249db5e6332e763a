// needs: git
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { writeFiles } from '@muster/project-files/testing/write-files';
import type { Files } from '@muster/project-files/testing/write-files';
import { useCliCluster } from '../../../cli/src/testing/cli-cluster.ts';

// Nothing is built here. The lab tests of containers have real builds.

const current = useCliCluster();
const run = (line: string) => current().musterctl(...line.split(' '));
const write = (files: Files): void => writeFiles(path.join(current().dir, 'shop'), files);
const git = (line: string) =>
  execFileSync('git', line.split(' '), { cwd: path.join(current().dir, 'shop'), stdio: 'pipe' });
const unit = (source: string): string => `[Container]\nImage=build:${source}\n`;
const settings = 'project: shop\nimages: cluster\n';

/** Returns the keys of the builds, which the plan has in place of the images' digests. */
async function keys(flags = ''): Promise<string[]> {
  const { out, err } = await run(`plan -o json ${flags}shop/units`);
  expect(err).not.toContain('error');
  const { trees }: { trees: { after: string; isUnbuilt: boolean }[] } = JSON.parse(out);
  expect(trees.every(({ isUnbuilt }) => isUnbuilt)).toBe(true);
  return [...new Set(trees.map(({ after }) => after))];
}

async function refusal(): Promise<string> {
  const { status, err } = await run('plan shop/units');
  expect(status).toBe(1);
  return err;
}

beforeEach(() => {
  const machine = { podman: '5.4.2', architecture: 'x86-64' };
  current().cluster.addMachine('9'.repeat(32), '10.0.0.3', machine);
  write({
    'units/muster.yaml': settings,
    'units/web.container': unit('..'),
    'units/worker.container': unit('../Dockerfile'),
    Dockerfile: 'FROM debian AS base\nCOPY --link . /app\nFROM base AS web\n',
    '.dockerignore': 'Dockerfile\n.dockerignore\n.env.test\nnotes\nlog/*\n',
    '.gitignore': 'target\n',
    'log/today': '1',
    'main.rb': '1',
  });
  git('init');
});

test('units share an image, which what git or .dockerignore names does not change', async () => {
  const before = await keys();
  expect(before).toHaveLength(1);
  write({ 'notes/a.txt': 'x', '.env.test': 'KEY=1', 'target/app.jar': 'x', 'log/today': '2' });
  write({ 'units/web.container': `${unit('..')}ReadOnly=true\n` });
  expect(await keys()).toEqual(before);
});

test.each<[string, Files]>([
  ['a source', { 'main.rb': '2' }],
  ['an ignored Dockerfile', { Dockerfile: 'FROM debian\n' }],
  ['an argument', { 'units/muster.yaml': 'project: shop\nimages:\n  args: [MODE=slim]\n' }],
  ['an emptied folder', { 'tmp/pid': '1', '.dockerignore': 'Dockerfile\n.dockerignore\n*/*\n' }],
  ['the ignore file of the Dockerfile', { 'Dockerfile.dockerignore': '*\n' }],
])('%s changes the image', async (_, files) => {
  const before = await keys();
  write(files);
  expect(await keys()).not.toEqual(before);
});

test('a target and a context make images of their own, beside a build command', async () => {
  write({
    'units/muster.yaml': `${settings}build: make\n`,
    'units/base.container': unit('..:target=base'),
    'units/inner.container': unit('../docker'),
    'units/outer.container': unit('../docker/Dockerfile:context=..'),
    'units/tool.service': '[Service]\nExecStart=/bin/true\n[X-Fleet]\nFiles=../dist:/srv/tool\n',
    'docker/Dockerfile': 'FROM debian\nCOPY . /app\n',
  });
  expect(await keys()).toHaveLength(5);
  expect(await run('lint shop/units')).toMatchObject({ status: 0 });
});

test.each([
  ['..:target=wbe', settings, 'has no stage wbe: its stages are base, web'],
  ['..:stage=web', settings, ':stage=web cannot follow the path'],
  ['..:context=../nowhere', settings, '../nowhere does not exist'],
  ['..:target=web', 'project: shop\n', ':target= needs the line "images: cluster"'],
  ['..', 'project: shop\nimages: true\n', 'muster.yaml:2: images says where'],
  ['..', 'project: shop\nimages:\n  args: [MODE]\n', 'muster.yaml:3: "args" is a list'],
])('build:%s with %j is refused by plan and lint', async (source, yaml, message) => {
  write({ 'units/web.container': unit(source), 'units/muster.yaml': yaml });
  expect(await refusal()).toContain(message);
  expect(await run('lint shop/units')).toMatchObject({
    status: 1,
    out: expect.stringContaining(message),
  });
});

test('a needed file that git ignores is named, with a line that brings it in', async () => {
  write({ Dockerfile: 'FROM debian\nCOPY target/*.jar /app.jar\n', 'target/app.jar': 'x' });
  const [, line] =
    /Dockerfile:2: .*git ignores target\/: write "(.*?)"/.exec(await refusal()) ?? [];
  write({ '.musterignore': `${line}\n` });
  expect(await keys()).toHaveLength(1);
});

test('a pattern may match nothing only beside another source', async () => {
  write({ Dockerfile: 'FROM debian\nCOPY main.rb yarn.lock* ./\nCOPY .npmrc* ./\n' });
  expect(await refusal()).toMatch(/a problem:\n.*Dockerfile:3: no file matches \.npmrc\*/);
});

test("syntax that the builder's podman lacks is refused until --force, and lint warns", async () => {
  write({ Dockerfile: 'FROM debian\nCOPY --parents main.rb /app/\n' });
  expect(await refusal()).toMatch(/Dockerfile:2: .*--parents.*--force/s);
  expect(await keys('--force ')).toHaveLength(1);
  expect(await run('lint shop/units')).toMatchObject({
    status: 0,
    out: expect.stringMatching(/Dockerfile:2: warning.*--parents/),
  });

  const machine = { podman: '5.6.0', architecture: 'x86-64' };
  current().cluster.addMachine('8'.repeat(32), '10.0.0.4', machine);
  expect(await keys()).toHaveLength(1);
});
