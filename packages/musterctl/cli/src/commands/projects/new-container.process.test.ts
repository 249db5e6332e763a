// suite: quick
import { appendFileSync, existsSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { writeFiles } from '@muster/project-files/testing/write-files';
import type { Files } from '@muster/project-files/testing/write-files';
import { useCliCluster } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';

const cli = useCliCluster();
const at = (name: string): string => path.join(cli().dir, name);
const read = (name: string): string => readFileSync(at(name), 'utf8');
const run = (line: string): Promise<Ended> =>
  cli().run('musterctl', line.split(' '), { MUSTER_ENDPOINT: 'unix:/nowhere.sock' });
const record = 'units/.musterctl-new.json';

function runNew(files: Files, words = ''): Promise<Ended> {
  writeFiles(cli().dir, files);
  return run(`new --project=shop ${words}`.trim());
}

/** The folder of the test has the socket of its cluster, which no source may contain. */
async function expectCleanLint(): Promise<void> {
  appendFileSync(at('.musterignore'), 'muster.sock\n');
  const out = expect.stringMatching(/^\d+ unit files? can be submitted\n$/);
  expect(await run('lint units')).toMatchObject({ status: 0, out });
}

const rails = {
  'bin/rails': '',
  'config/routes.rb': '# get "old" => "rails/health#show"\n  get "alive" => "rails/health#show"\n',
  'config/database.yml': 'production:\n  primary:\n  queue:\n',
  Dockerfile: `FROM ruby AS common
WORKDIR /shop
FROM common AS gems
COPY . .
FROM common
COPY --from=gems --chown=1000 /shop /shop
USER 1000
EXPOSE 80
`,
};
const laravel = {
  artisan: '',
  'bootstrap/app.php': "->withRouting(\n  health: '/up',\n)",
  'docker/app/Dockerfile': `FROM php:8-apache AS production
WORKDIR /var/www
COPY . .
EXPOSE 80
FROM production AS development
`,
  'docker/db/Dockerfile': 'FROM postgres\nCOPY init.sql docker/db/more.sql /\n',
  'docker/dev/Dockerfile': 'FROM php\nCOPY . .\n',
};

test('Rails gets one instance with a volume, which a later database leaves it', async () => {
  const { out } = await runNew(rails);
  expect(out).toContain('musterctl env set shop RAILS_MASTER_KEY');
  expect(out).not.toMatch(/Warning|Docker on/);
  expect(read('units/muster.yaml')).toMatch(/^project: shop\n#.*\nimages: cluster\n$/);
  const web =
    /^Image=build:\.\.$.*^Volume=shop-data:\/shop\/storage$.*^Check=\/alive$.*^Sticky=yes$/ms;
  expect(read('units/shop-web.container')).toMatch(web);
  await expectCleanLint();

  expect((await run('new --worker work')).out).toContain("cannot reach the web server's /shop/");
  expect((await run('new --with postgres')).err).toContain('has a Volume=');
  expect(await run('new --with postgres --force')).toMatchObject({ status: 0 });
  expect(await run('new --update')).toMatchObject({ status: 0 });
  expect(read('units/shop-web.container')).toMatch(web);
});

test('Rails with PostgreSQL gets two instances, and warnings about its files', async () => {
  const { out } = await runNew(rails, '--with postgres');
  expect(out).toContain('Warning: Each stop deletes what Rails writes into /shop/storage');
  expect(out).toContain('Warning: DATABASE_URL replaces only the primary');
  expect(read('units/shop-web@.container')).not.toMatch(/^(?:Volume|Sticky)=/m);
});

test('Laravel gets its Dockerfile, its stage and its database in each unit', async () => {
  const { out } = await runNew(laravel, '--with postgres --migrate up');
  expect(out).toContain('musterctl env set shop APP_KEY');
  expect(out).not.toContain('database.sqlite');
  expect(read('units/shop-web@.container')).toContain('\nCheck=/up\n');
  await expectCleanLint();

  writeFiles(cli().dir, { 'docker/other/Dockerfile': 'FROM php\nCOPY . .\n' });
  expect((await run('new --update')).out).toBe('The units are up to date.\n');
  rmSync(at(record));
  await run('new --worker work');
  for (const unit of ['web@', 'migrate', 'worker']) {
    const text = read(`units/shop-${unit}.container`);
    expect(text).toContain('\nImage=build:../docker/app/Dockerfile:context=..:target=production\n');
    expect(text).toMatch(/MUSTER_PODMAN_ENV.*--env=DB_CONNECTION=pgsql$/ms);
  }
});

test('data that no volume keeps get a warning', async () => {
  const Dockerfile = 'FROM php:apache\nWORKDIR /app\nVOLUME ["/app/storage/app/", "/cache"]';
  const { out } = await runNew({ artisan: '', Dockerfile });
  expect(out).toContain('the data in the VOLUME /cache.');
  expect(out).toMatch(/Warning: .*database\.sqlite/);
  expect(out).toContain('pass --check PATH');
});

test('if several Dockerfiles fit, they are named, and --dockerfile chooses one', async () => {
  const text = 'FROM a\nADD . /src\n';
  const files = { 'packaging/a/Dockerfile': text, 'packaging/b/Dockerfile': text };
  const commands = /--dockerfile packaging\/a\/Dockerfile\n.*--dockerfile packaging\/b\//;
  expect(await runNew(files)).toMatchObject({ status: 2, err: expect.stringMatching(commands) });
  expect((await runNew({}, 'container')).out).toMatch(commands);
  expect(read('units/muster.yaml')).not.toContain('images:');
  rmSync(at('units'), { recursive: true });

  for (const words of [
    'container --dockerfile packaging',
    'node --dockerfile packaging/b/Dockerfile',
  ])
    expect(await runNew({}, words)).toMatchObject({ status: 2 });
  expect(existsSync(at('units'))).toBe(false);
  await runNew({}, 'container --dockerfile ./packaging/b/Dockerfile');
  expect(read('units/shop-web@.container')).toContain(
    '=build:../packaging/b/Dockerfile:context=..\n',
  );
});

test('a project that builds locally goes on doing so', async () => {
  writeFiles(cli().dir, {
    ...rails,
    Dockerfile: 'FROM a AS production\nWORKDIR /shop\nFROM production AS dev\n',
    'units/muster.yaml': 'project: shop\n',
    'units/shop-web@.container': '[Container]\nImage=build:..\n',
  });
  expect((await run('new --update')).out).toContain('seems to keep data in files');
  expect(await run('new --worker work')).toMatchObject({ status: 0 });
  expect(read('units/muster.yaml')).toBe('project: shop\n');
  expect(read('units/shop-worker.container')).toContain('\nImage=build:..\n');
});
