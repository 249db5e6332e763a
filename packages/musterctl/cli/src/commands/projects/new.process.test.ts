import { appendFileSync, existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import path from 'node:path';
import { stackNames } from '@muster/new-project/stack-templates';
import { useCliCluster } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';
import { writeFiles } from '@muster/project-files/testing/write-files';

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

test('each folder of templates is known to the command', () => {
  expect(
    readdirSync(path.join(import.meta.dirname, '../../../../new-project/templates')).sort(),
  ).toEqual([...stackNames, 'parts', 'sync'].sort());
});

const variants = [...stackNames, 'node --no-build', 'nextjs --no-build', 'django --no-build'];

test.each(variants)('the template %s passes lint without a warning', async (stack) => {
  const files = new Map(Object.entries(built)).get(stack.replace(/ .*/, '')) ?? ['index'];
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

test.each([
  'static',
  'node',
  'django',
  'php',
  'binary',
  'node --with postgres,redis --migrate true',
])('%s can be confined', async (stack) => {
  await run(`new ${stack} --project shop`);
  writeFiles(cli().dir, { 'dist/shop': 'a' });
  const passed = { status: 0, out: expect.stringContaining('can be sandboxed') };
  expect(await lint('--confined units')).toMatchObject(passed);
});

test('only the notes that apply are printed', async () => {
  const unknown = (await run('new php --project shop')).out;
  expect(unknown).toContain('--install php-fpm,caddy\n');
  expect(unknown).not.toContain('.env');

  rmSync(path.join(cli().dir, 'units'), { recursive: true });
  writeFiles(cli().dir, { '.env': 'A=1' });
  await cli().musterctl('cluster', 'set', 'packages=caddy');
  const { out } = await cli().musterctl('new', 'php', '--project=shop');
  expect(out).toMatch(/env import shop \.env\n.*--install php-fpm\nThe cluster has no proxy/s);
});

test('the migration and the worker of a Dockerfile get its image and the databases', async () => {
  writeFiles(cli().dir, { Containerfile: 'FROM debian\nEXPOSE 3000\n' });
  const parts = '--with postgres,redis --db-variable PGHOST={host} --migrate up --worker work';
  expect(await run(`new container --project shop ${parts}`)).toMatchObject({ status: 0 });

  expect(read('units/shop-web@.container')).toContain('\nPublishPort=${PORT}:3000\n');
  expect(read('units/shop-web@.container')).toMatch(/^Sysctl=.*unprivileged_port_start=0$/m);
  for (const unit of ['web@', 'migrate', 'worker'])
    expect(read(`units/shop-${unit}.container`)).toMatch(
      /^Image=build:\.\.$.*--env=DB_\* --env=PGHOST$.*--env=REDIS_\*$/ms,
    );
  const passed = { status: 0, out: expect.stringMatching(/^\d unit files can be submitted\n$/) };
  expect(await lint('units')).toMatchObject(passed);
});

test('new postgres passes lint with all layers, also as staging', async () => {
  expect(await run('new postgres')).toMatchObject({ status: 0, err: '' });
  expect(statSync(path.join(cli().dir, 'postgres/restore')).mode & 0o100).toBe(0o100);
  const passed = { status: 0, out: expect.stringMatching(/^\d+ unit files can be submitted\n$/) };
  expect(await lint('postgres postgres/archive postgres/staging')).toMatchObject(passed);
});

test('only --update replaces the scripts of postgres, and it keeps the settings', async () => {
  expect((await run('new postgres --update')).err).toContain('pg-db@.service is missing');
  writeFiles(cli().dir, { 'postgres/pg-db@.service': 'old', 'postgres/settings.yaml': 'mine' });
  expect((await run('new postgres')).err).toContain('exists already');
  const { out } = await run('new postgres --update');
  expect(read('postgres/settings.yaml')).toBe('mine');
  expect(read('postgres/pg-db@.service')).toContain('[Service]');
  expect(read(`${/postgres\/\.replaced\/\w+/.exec(out)?.[0]}/pg-db@.service`)).toBe('old');
  expect((await run('new postgres --update')).out).toContain('is up to date');
});

const django = {
  'manage.py': `os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'config.settings.local')`,
  'config/wsgi.py': 'os.environ["DJANGO_SETTINGS_MODULE"] = "config.settings.live"',
  'config/settings/live.py': '',
};

test.each(['node', 'nextjs', 'django', 'php', 'binary'])(
  '%s with both databases passes lint as staging',
  async (stack) => {
    const files = Object.values(built).flat();
    writeFiles(cli().dir, { ...django, ...Object.fromEntries(files.map((name) => [name, 'a'])) });
    await run(
      `new ${stack} --project shop --with redis --with postgres --migrate ./migrate --worker ./work`,
    );
    const migration = read('units/shop-migrate.service');
    expect(migration.match(/(?<=credstore\/).*/g)).toEqual([
      'shop-env',
      'shop-db-url',
      'shop-redis-url',
    ]);
    const worker = read('units/shop-worker.service');
    expect(worker).toContain('\nAfter=shop-db.service shop-redis.service shop-migrate.service\n');
    expect(worker.match(/^Environment.*/gm)).toEqual(migration.match(/^Environment.*/gm));
    expect(migration + worker).not.toMatch(/undefined|\{\{/);
    const passed = { status: 0, out: expect.stringMatching(/^\d unit files can be submitted\n$/) };
    expect(await lint('--env staging units')).toMatchObject(passed);
  },
);

test.each([
  [{}, 'other.js', 'node .', ['Set ExecStart= in units/shop-web@.service']],
  [{}, 'server.js', 'node server.js', []],
  [{ main: 'a.js', engines: { node: '>=22' } }, 'a.js', 'node .', ['but Debian 13 has 20']],
  [{ scripts: { start: 'node --env-file=.env my-app.js' } }, 'index.js', 'node my-app.js', []],
  [
    { scripts: { start: 'npx tsx "50%"\n$PORT' }, devDependencies: { tsx: '4' } },
    'index.js',
    String.raw`sh -c "npx tsx \"50%%\"\n$$PORT"`,
    ['has no npx', 'need tsx'],
  ],
])('with %j and %s, node --no-build runs %s', async (manifest, file, command, warnings) => {
  writeFiles(cli().dir, { 'package.json': JSON.stringify(manifest), [file]: '' });
  const { out } = await run('new node --no-build --project shop');
  expect(read('units/shop-web@.service')).toContain(`\nExecStart=${command}\n`);
  expect(out.match(/Warning: .*/g) ?? []).toEqual(
    warnings.map((each) => expect.stringContaining(each)),
  );
});

test.each([
  ['', 'shop-web@', 'Strategy=blue-green'],
  ['MEDIA_ROOT = "media"', 'shop-web', 'Sticky=yes'],
])('with PostgreSQL and the setting "%s", django writes %s', async (setting, unit, line) => {
  writeFiles(cli().dir, { ...django, 'config/settings/base.py': setting });
  await run('new django --project shop --with postgres');
  const text = read(`units/${unit}.service`);
  expect(text).toContain('DJANGO_PACKAGE=config DJANGO_OWN_SETTINGS=config.settings.live\n');
  expect(text).toContain(`\n${line}\n`);
  expect(text).not.toContain('manage.py migrate');
  expect(read('units/shop-migrate.service')).toContain('manage.py migrate');
});

test('a binary migrates by its local path, with a URL that lib/pq accepts', async () => {
  const migrate = 'dist/shop;./dist/shop;dist/shop2;a/dist/shop';
  await run(`new binary --project shop --with postgres --migrate ${migrate}`);
  expect(read('units/shop-migrate.service')).toContain('./server;./server;dist/shop2;a/dist/shop');
  expect(read('units/shop-db.service')).toContain('/app?sslmode=disable\n');
});

test('each worker gets a unit of its own', async () => {
  await run('new binary --project shop --worker dist/shop --worker mail');
  expect(read('units/shop-worker.service')).toContain('\nExecStart=sh -c ./server\n');
  expect(read('units/shop-worker-2.service')).toContain('\nExecStart=sh -c mail\n');
});

test('--check sets the path of the health check, which is no specifier', async () => {
  writeFiles(cli().dir, { 'dist/index.html': '' });
  await run('new static --project shop --check /caf%c3%a9?a=1');
  expect(read('units/shop-web@.service')).toContain('\nCheck=/caf%%c3%%a9?a=1\n');
  expect(await lint('units')).toMatchObject({ status: 0 });
});

test("the database's secret has its parts, and the variables that the user adds", async () => {
  writeFiles(cli().dir, { 'dist/shop': '' });
  await run('new binary --project shop --with postgres --db-variable DSN={password}@{host}');
  expect(read('units/shop-db.service').match(/(?<=^GenerateSecret=shop-db-url ).*/gm)).toEqual(
    expect.arrayContaining(['DB_HOST={host}', 'DB_PASSWORD={random}', 'DSN={random}@{host}']),
  );
  expect(await lint('units')).toMatchObject({ status: 0 });
});

test.each([
  [{}, '', '26'],
  [{ 'package.json': '{ "engines": { "node": ">=18" } }' }, '', '26'],
  [{ 'package.json': '{ "engines": { "node": "^20 || ^22" } }' }, '', '22'],
  [{ '.nvmrc': 'v20\r\n', 'package.json': '{ "engines": { "node": ">=18" } }' }, '', '20'],
  [{ '.nvmrc': '# for CI\nlts/Jod' }, '', '22'],
  [{ '.node-version': '20' }, ' --node 24', '24'],
])(
  'with %j and the options "%s", all units and the build pin Node.js %s',
  async (files, options, major) => {
    writeFiles(cli().dir, { ...files, 'server.js': '' });
    const { out } = await run(
      `new node --project shop --migrate ./migrate --worker ./work${options}`,
    );

    const pins = ['muster.yaml', 'shop-web@.service', 'shop-migrate.service', 'shop-worker.service']
      .map((name) => read(`units/${name}`).match(/https:.*/g))
      .map(String);
    expect(new Set(pins).size).toBe(1);
    expect(pins[0]).toMatch(new RegExp(`x64-${major}\\..*arm64-${major}\\..*/npm-`));
    expect(read('units/shop-web@.service')).toContain(
      'ExecStart=/srv/shop-node/bin/node server.js',
    );
    expect(out).not.toContain('--install');
  },
);

test.each([
  ['node server.js', true],
  ['knex migrate:latest', true],
  ['sequelize db:migrate', false],
  ['node -r dotenv/config migrate.js', false],
  ['npm run migrate && npx prisma migrate deploy', false],
])('with the migration "%s", the build omits devDependencies: %s', async (migrate, isOmitted) => {
  const manifest = {
    scripts: { start: 'node server.js', migrate },
    dependencies: { knex: '3' },
    devDependencies: { 'sequelize-cli': '6', dotenv: '17' },
  };
  writeFiles(cli().dir, { 'package.json': JSON.stringify(manifest) });
  await cli().musterctl('new', 'node', '--project=shop', '--migrate=npm run migrate');
  expect(read('units/muster.yaml').includes('--omit-dev')).toBe(isOmitted);
});

test.each([
  ['//npm.example.org/:_authToken=${NPM_TOKEN}', false],
  ['//npm.example.org/:_authToken=abc', true],
])('the .npmrc "%s" is left out: %s', async (text, isLeftOut) => {
  writeFiles(cli().dir, { '.npmrc': text });
  const { out } = await run('new node --project shop');
  expect(out.includes('.npmrc has a token')).toBe(isLeftOut);
});

test('new warns that the build does not get .env.production', async () => {
  writeFiles(cli().dir, { '.env.production': 'NEXT_PUBLIC_A=1' });
  const { out } = await run('new nextjs --project shop');
  expect(out).toContain('musterctl env import shop .env.production');
});

test.each([
  [{ '.nvmrc': 'system' }, 'give one with --node'],
  [{ 'package.json': '{ "dependencies": { "ui": "workspace:*" } }' }, 'top of the workspace'],
])('with %j, new node fails and writes nothing', async (files, phrase) => {
  writeFiles(cli().dir, files);
  const ended = await run('new node --project shop');
  expect(ended).toMatchObject({ status: 1, err: expect.stringContaining(phrase) });
  expect(existsSync(path.join(cli().dir, 'units'))).toBe(false);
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
  ['new postgres --project db', '--project is for applications'],
  ['new django --update', 'only for node, nextjs, postgres and sync'],
  ['new node --update --with redis', 'leave out --with'],
  ['new php --project shop --no-build', 'only for node, nextjs, django'],
  ['new node --project shop --no-build --node 22', 'without --no-build'],
  ['new node --project shop --node newest', 'It needs a version'],
  ['new rails', 'static, node, nextjs'],
  ['new node --project shop --host https://a.test', 'needs a DNS name'],
  ['new node --project shop-', 'cannot name the project'],
  ['new node --project shop --with postgres,mysql', 'postgres, redis'],
  ['new node --project shop --migrate=', 'needs a command'],
  ['new node --project shop --check up', 'percent-encoded path'],
  ['new node --project shop --db-variable A={host}', 'needs --with postgres'],
  ['new node --project shop --with postgres --db-variable A={name}', 'NAME=VALUE'],
  ['new node --project shop --with postgres --db-variable PORT={port}', 'choose another'],
  ['new static --project shop --worker a', 'runs no program'],
  // The folder of the test is named muster-cli-….
  ['new node', 'names that begin with muster-cli-'],
])('"%s" is refused, and writes nothing', async (line, phrase) => {
  expect(await run(line)).toMatchObject({ status: 2, err: expect.stringContaining(phrase) });
  expect(existsSync(path.join(cli().dir, 'units'))).toBe(false);
});
