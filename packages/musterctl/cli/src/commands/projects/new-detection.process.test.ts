import { appendFileSync, existsSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { recordFileName } from '@muster/new-project/application-inputs';
import { writeFiles } from '@muster/project-files/testing/write-files';
import type { Files } from '@muster/project-files/testing/write-files';
import { useCliCluster } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';

const cli = useCliCluster();
const run = (...words: string[]): Promise<Ended> =>
  cli().run('musterctl', words, { MUSTER_ENDPOINT: 'unix:/nowhere.sock' });
const read = (name: string): string => readFileSync(path.join(cli().dir, name), 'utf8');
const startOf = (unit = 'web@'): string | undefined =>
  /^ExecStart=(?:\/srv\/shop-node\/bin\/)?(.*)/m.exec(read(`units/shop-${unit}.service`))?.[1];

function runNew(files: Files, ...words: string[]): Promise<Ended> {
  writeFiles(cli().dir, files);
  return run('new', '--project=shop', ...words);
}

/** The folder of the test has the socket of its cluster, which no source may contain. */
async function expectCleanLint(): Promise<void> {
  appendFileSync(path.join(cli().dir, '.musterignore'), 'muster.sock\n');
  const out = expect.stringMatching(/^\d+ unit files? can be submitted\n$/);
  expect(await run('lint', 'units')).toMatchObject({ status: 0, out });
}

/** @param packages - their names, separated by spaces */
function app(packages: string, scripts: object = {}, others: Files = {}): Files {
  const names = packages.split(' ').filter(Boolean);
  const dependencies = Object.fromEntries(names.map((name) => [name, '9']));
  const manifest = { dependencies, scripts: { build: 'compile', ...scripts } };
  return { 'package.json': JSON.stringify(manifest), ...others };
}

const angular = (options: object): Files => ({
  'angular.json': JSON.stringify({
    projects: {
      ui: { projectType: 'library' },
      store: { architect: { build: { builder: '@angular/build:application', options } } },
    },
  }),
});
const page = { 'index.html': '' };
const nitro = 'node .output/server/index.mjs';

test.each([
  ['Nest', app('@nestjs/core', { start: 'nest start', 'start:prod': 'node a' }), 'node a'],
  [
    'Nest',
    app('@nestjs/core', { start: 'nest start' }, { Procfile: 'web: npm start' }),
    'node dist/main',
  ],
  ['Nuxt', app('nuxt', { start: 'nuxt start' }), nitro],
  ['Nitro', app('@tanstack/react-start nitro vite'), nitro],
  ['SvelteKit', app('@sveltejs/kit @sveltejs/adapter-node vite'), 'node build'],
  [
    'Astro',
    app('astro @astrojs/node', { start: 'astro dev' }),
    'env HOST=${MUSTER_LISTEN_HOST} /srv/shop-node/bin/node dist/server/entry.mjs',
  ],
  [
    'React Router',
    app('@react-router/dev @react-router/serve vite'),
    'sh -c "react-router-serve build/server/index.js"',
  ],
  [
    'Angular',
    app('@angular/ssr', { start: 'ng serve' }, angular({ outputMode: 'server' })),
    'node dist/store/server/server.mjs',
  ],
  ['Vite', app('vite express', { start: 'node api.js' }, page), 'node api.js'],
  ['Next.js', app('next', { start: 'node custom.js' }), 'node custom.js'],
  ['Node.js', app('', { start: 'npm run build && node dist/a.js' }), 'node dist/a.js'],
  ['Node.js', app('', { start: 'node a' }, { Procfile: '\uFEFFweb: node b\r\n' }), 'node b'],
])('%s is found, and gets a server for production (%#)', async (name, files, command) => {
  const { out } = await runNew(files);
  expect(out).toContain(`Found ${name}, for the stack node: `);
  expect(startOf()).toBe(command);
});

test.each([
  ['Vite', app('vite', { start: 'vite preview --host' }, page), 'dist', true],
  [
    'Vite',
    app('vite', {}, { ...page, 'vite.config.ts': "// outDir: 'a'\n({ outDir: './www/' })" }),
    'www',
    true,
  ],
  ['Astro', app('astro', { start: 'astro dev' }), 'dist', false],
  ['Angular', app('@angular/core', { start: 'ng serve' }, angular({})), 'dist/store/browser', true],
  ['Nuxt', app('nuxt', { build: 'nuxt generate' }), '.output/public', true],
  [
    'a Next.js export',
    app('next', { start: 'next start' }, { 'next.config.mjs': 'output: "export"' }),
    'out',
    false,
  ],
])('%s is built on a machine, and served as files (%#)', async (name, files, folder, isOnePage) => {
  expect((await runNew(files)).out).toContain(`Found ${name}, for the stack static: `);
  expect(read('units/muster.yaml')).toMatch(/^build:$/m);
  expect(read('units/shop-web@.service')).toContain(`\nFiles=../${folder}:/srv/shop\n`);
  expect(read('units/Caddyfile').includes('rewrite @page')).toBe(isOnePage);
  await expectCleanLint();
});

test('"new static" builds only with --build', async () => {
  await runNew(app('vite', {}, page), 'static');
  expect(read('units/muster.yaml')).not.toContain('build');
  expect(read('units/shop-web@.service')).toContain('\nFiles=../dist:/srv/shop\n');
});

test('a folder of pages is published without its hidden files', async () => {
  await runNew({ ...page, '.env': 'KEY=1' });
  expect(read('units/shop-web@.service')).toContain('\nFiles=..:/srv/shop\n');
  await expectCleanLint();
});

test("the build gets the framework's public variables", async () => {
  await runNew(app('astro'));
  expect(read('units/muster.yaml')).toMatch(/^ {2}variables: .* PUBLIC_\*/m);
});

test.each([
  [{ '.nuxtrc': 'nitro.preset=vercel' }, true],
  [{ 'nuxt.config.ts': "nitro: { preset: 'node-cluster' }" }, false],
])('with %j, the build of Nuxt gets the preset for Node.js: %s', async (files, gets) => {
  await runNew(app('nuxt', {}, files));
  expect(read('units/muster.yaml').includes('export NITRO_PRESET=node-server; ')).toBe(gets);
  expect(read('units/muster.yaml')).not.toContain('DATABASE_URL');
  expect(startOf()).toBe(nitro);
  await expectCleanLint();
});

test.each([
  [app('', { start: 'cross-env A=1 nodemon a.js' }), [], /development server.*--start.*--force/],
  [app('@sveltejs/kit @sveltejs/adapter-vercel'), [], /another host.*adapter-node/],
  [app('astro', {}, { 'astro.config.mjs': 'adapter: vercel()' }), [], /astro add node/],
  [app('vite', {}, page), ['node'], /new static --build/],
  [
    app('vite', {}, { ...page, 'vite.config.js': 'base: "https://a.example/b/"' }),
    [],
    /another host, https:/,
  ],
])('what cannot serve is refused, unless it is forced (%#)', async (files, words, reason) => {
  const err = expect.stringMatching(reason);
  expect(await runNew(files, ...words)).toMatchObject({ status: 1, err });
  expect(existsSync(path.join(cli().dir, 'units'))).toBe(false);
  expect(await runNew({}, ...words, '--force')).toMatchObject({ status: 0 });
});

test('--start wins, and the Procfile gives the migration and the worker', async () => {
  const Procfile = 'web: node a\nrelease: node migrate\nworker: node work\nclock: node tick\n';
  const { out } = await runNew(app('', {}, { Procfile }), '--start=node b');
  expect(['web@', 'migrate', 'worker'].map(startOf)).toEqual([
    'node b',
    'node migrate',
    'node work',
  ]);
  expect(out).toContain('Nothing runs "clock"');
});

test.each([
  ['node', app('', { start: 'node a' })],
  ['container', { Dockerfile: 'FROM debian\nEXPOSE 3000\n' }],
])('each --cron of %s gets a job and a timer', async (stack, files) => {
  await runNew(files, stack, '--cron=0 3 * * * node report.js', '--cron=@hourly node mail.js');
  expect(read('units/shop-job.timer')).toContain('\nOnCalendar=*-*-* 03:00\n');
  expect(read('units/shop-job-2.timer')).toContain('\nMachineOf=shop-job-2.service\n');
  const ending = stack === 'node' ? 'service' : 'container';
  expect(read(`units/shop-job-2.${ending}`)).toMatch(/^Exec\w*=.*node mail\.js$/m);
  await expectCleanLint();
});

test.each([
  ['await app.listen(3000);', true],
  ['const port = 3000;\napp.listen(port);', true],
  ['await app.listen(process.env.PORT ?? 3000);', false],
])('"%s" is named as a fixed port: %s', async (source, isNamed) => {
  const { out } = await runNew(app('@nestjs/core', {}, { 'src/main.ts': source }));
  expect(out.includes('src/main.ts:1 listens on the fixed port 3000')).toBe(isNamed);
});

test.each([
  [app('express', { start: 'node a' }), [], true],
  [app('@nestjs/core'), [], true],
  [app('express', { start: 'node a' }), ['--check=/up'], false],
  [app('nuxt'), [], false],
])('a server that may have no page at / is told of --check (%#)', async (files, words, isTold) => {
  expect((await runNew(files, ...words)).out.includes('pass --check PATH')).toBe(isTold);
});

test.each([
  ['pnpm --parallel --filter=@* start', true],
  ['npm start --workspaces', true],
  ['pnpm --filter api start', false],
  ['node -r dotenv/config a.js', false],
])('"%s" is named as starting several packages: %s', async (start, isNamed) => {
  const { out } = await runNew(app('', { start }));
  expect(out.includes('can start several packages')).toBe(isNamed);
});

test('an example of .env is named', async () => {
  const { out } = await runNew(app('', { start: 'node a' }, { '.env.template': 'KEY=' }));
  expect(out).toMatch(/\.env\.template .*musterctl env set shop NAME/);
});

test('--start is enough to find the stack', async () => {
  expect((await runNew(app(''), '--start=node a')).out).toContain('for the stack node');
});

test('a Next.js application keeps its stack if its start script also migrates', async () => {
  const { out } = await runNew(app('next', { start: 'prisma migrate deploy && next start' }));
  expect(out).toMatch(/for the stack nextjs.*--migrate/s);
});

test.each([
  ['express', ['--with=postgres'], true],
  ['prisma', [], true],
  ['express', [], false],
  ['prisma @sveltejs/kit', ['--with=postgres'], false],
])(
  'with %s and %j, the build gets a placeholder for DATABASE_URL: %s',
  async (names, words, gets) => {
    await runNew(app(names, { start: 'node a' }), ...words);
    expect(/^ {2}command: export DATABASE_URL=.*\.invalid/m.test(read('units/muster.yaml'))).toBe(
      gets,
    );
    await expectCleanLint();
  },
);

test('if several stacks fit, they are named', async () => {
  const ended = await runNew(app('vite', {}, { ...page, Dockerfile: 'FROM nginx' }));
  expect(ended.status).toBe(2);
  expect(ended.err).toMatch(/new static --build +Vite: .*\n.*new container +a container: /);
});

test("a package.json for another language's tools is no application", async () => {
  const files = { Gemfile: '', Procfile: 'web: puma', Dockerfile: 'FROM ruby\nEXPOSE 3000' };
  expect((await runNew(app('vite', {}, files))).out).toContain('for the stack container');
});

test('at the top of a workspace, its applications are named', async () => {
  const ended = await runNew({
    'package.json': '{ "workspaces": ["apps/*"] }',
    'apps/web/package.json': '{ "dependencies": { "next": "16" } }',
    'apps/shared/package.json': '{}',
  });
  expect(ended.status).toBe(2);
  expect(ended.err.match(/\(cd .*/g)).toEqual(['(cd apps/web && musterctl new)']);
});

test.each([
  ['index.html', 'web@', 'units/Caddyfile'],
  ['index.php', 'web', 'units/server/Caddyfile'],
])(
  'a folder with %s gets a list of public files, also by --update',
  async (index, unit, config) => {
    await runNew({ [index]: '', 'private/.htaccess': 'Require all denied' });
    const paths = [`units/shop-${unit}.service`, config, '.musterignore'];
    const current = paths.map(read);
    expect(startOf(unit)).toMatch(/^bash \/srv\/shop-htaccess \/srv\/shop /);
    expect(read(config)).toContain('@unlisted {');

    // The files of 0.7.0 lack these lines.
    const record = `units/${recordFileName}`;
    const lines =
      /bash \/srv\/shop-htaccess \S+ |^\n?\t# Visitors get[^]*?\t\}\n|^.*(?:@unlisted|@closed|htaccess\.sh|!\.htaccess|"unlistedFiles").*\n/gm;
    const old = [...paths, record].map((name) => [name, read(name).replace(lines, '')]);
    writeFiles(cli().dir, Object.fromEntries(old));
    rmSync(path.join(cli().dir, 'units/scripts'), { recursive: true });
    expect(await run('new', '--update')).toMatchObject({ status: 0 });
    expect(paths.map(read)).toEqual(current);
    await expectCleanLint();
  },
);

test('plain HTML names the files that visitors do not get', async () => {
  const names = ['index.html', 'a/b.PNG', 'a/robots.txt', 'README.md', 'data/a.json', 'dump.sql'];
  const { out } = await runNew(Object.fromEntries(names.map((name) => [name, ''])));
  expect(out).toMatch(/404 for these.*: data\/a\.json, dump\.sql\n/);
});
