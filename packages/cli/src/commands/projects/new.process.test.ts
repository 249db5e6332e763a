// suite: quick
import { appendFileSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { stackNames } from '../../projects/stack-templates.ts';
import { useCliCluster } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';
import { writeFiles } from '@muster/project-files/testing';

const cli = useCliCluster();
const run = (line: string): Promise<Ended> =>
  cli().run('musterctl', line.split(' '), { MUSTER_ENDPOINT: 'unix:/nowhere.sock' });
const read = (name: string): string => readFileSync(path.join(cli().dir, name), 'utf8');

/** The folder of the test has the socket of its cluster, which no source may contain. */
function lint(options: string): Promise<Ended> {
  appendFileSync(path.join(cli().dir, '.musterignore'), 'muster.sock\n');
  return run(`lint ${options}`);
}

/** These files stand for the build output that the templates name. */
const built = {
  static: ['dist/index.html'],
  nextjs: ['.next/standalone/server.js', '.next/static/a.js', 'public/a.png'],
  binary: ['dist/shop/a'],
};

test('each folder of templates is a stack', () => {
  expect(readdirSync(path.join(__dirname, '../../../templates')).sort()).toEqual(
    stackNames.toSorted(),
  );
});

test.each(stackNames)('the template %s passes lint without a warning', async (stack) => {
  const files = new Map(Object.entries(built)).get(stack) ?? ['index'];
  writeFiles(cli().dir, Object.fromEntries(files.map((name) => [name, 'a'])));
  const made = await run(`new ${stack} --project shop --host my-app.example.org`);
  expect(made).toMatchObject({ status: 0, err: '' });
  const written =
    made.out
      .match(/(?<=^ {2})\S+/gm)
      ?.map(read)
      .join('') ?? '';
  expect(written).toContain('\nRoute=my-app.example.org\n');
  expect((written + made.out).replaceAll('my-app.example.org', '')).not.toContain('my-app');
  const passed = { status: 0, out: expect.stringMatching(/^\d unit files? can be submitted\n$/) };
  expect(await lint('units')).toMatchObject(passed);
});

test.each(['static', 'node', 'django', 'php', 'binary'])('%s can be confined', async (stack) => {
  const unit = ['django', 'php'].includes(stack) ? 'shop-web' : 'shop-web@';
  await run(`new ${stack} --project shop`);
  writeFiles(cli().dir, {
    'dist/shop': 'a',
    [`units/${unit}.service.d/limits.conf`]: '[Service]\nMemoryMax=256M\nCPUQuota=50%\n',
  });
  const passed = { status: 0, out: expect.stringContaining('can be confined') };
  expect(await lint('--confined units')).toMatchObject(passed);
});

test.each([
  [{ 'package.json': '{}', 'server.js': '' }, true],
  [{ 'package.json': '{ "main": "server.js" }', 'server.js': '' }, false],
  [{ 'index.js': '' }, false],
])('with %j, node asks for ExecStart=: %s', async (files, asks) => {
  writeFiles(cli().dir, files);
  const { out } = await run('new node --project shop');
  expect(out.includes('Set ExecStart= in units/shop-web@.service')).toBe(asks);
});

test('nothing is overwritten', async () => {
  writeFiles(cli().dir, { '.musterignore': 'mine\n' });
  expect((await run('new node --project shop')).out).toContain('Your .musterignore was kept');
  expect(await run('new php --project blog')).toMatchObject({
    status: 1,
    err: expect.stringContaining('"units" exists already'),
  });
  expect(read('.musterignore')).toBe('mine\n');
  expect(read('units/muster.yaml')).toContain('project: shop\n');
  expect(read('units/shop-web@.service')).toContain('\nRoute=shop.localhost\n');
});

test.each([
  ['new rails', 'static, node, nextjs'],
  ['new node --project shop --host https://a.test', 'needs a DNS name'],
  ['new node --project shop-', 'cannot name the project'],
  // The folder of the test is named muster-cli-….
  ['new node', 'names that begin with muster-cli-'],
])('"%s" is refused, and writes nothing', async (line, phrase) => {
  expect(await run(line)).toMatchObject({ status: 2, err: expect.stringContaining(phrase) });
  expect(existsSync(path.join(cli().dir, 'units'))).toBe(false);
});
