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
    /^Image=build:\.\.$.*^Volume=shop-data:\/shop\/storage$.*^Check=\/alive$.*^Sticky=yes$.*^Backup=daily$/ms;
  expect(read('units/shop-web.container')).toMatch(web);
  await expectCleanLint();

  await run('new --worker work');
  expect(read('units/shop-worker.container')).toMatch(
    /^Volume=shop-data:\/shop\/storage$.*^MachineOf=shop-web.service\nSticky=no$/ms,
  );
  await expectCleanLint();
  expect((await run('new --with postgres')).err).toContain('has a Volume=');
  expect(await run('new --with postgres --force')).toMatchObject({ status: 0 });
  expect(await run('new --update')).toMatchObject({ status: 0 });
  expect(read('units/shop-web.container')).toMatch(web);
});

test('Rails with PostgreSQL gets two instances, which cannot write uploads', async () => {
  const { out } = await runNew(rails, '--with postgres --worker work');
  expect(out).toContain('DATABASE_URL replaces only the primary');
  for (const unit of ['web@', 'worker'])
    expect(read(`units/shop-${unit}.container`)).toContain('\nTmpfs=/shop/storage:ro\n');
  await expectCleanLint();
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

test("Laravel's SQLite file needs --force, and each VOLUME gets a mount", async () => {
  const Dockerfile = 'FROM php:apache\nWORKDIR /app\nVOLUME ["/app/storage/app/", "/data", "/tmp"]';
  const err = expect.stringMatching(/database\.sqlite.*--force/s);
  expect(await runNew({ artisan: '', Dockerfile })).toMatchObject({ status: 1, err });
  expect(existsSync(at('units'))).toBe(false);
  expect((await runNew({}, '--force')).out).toContain('pass --check PATH');
  expect(read('units/shop-web.container').match(/^Volume=.*/gm)).toEqual([
    'Volume=shop-data:/app/storage/app',
    'Volume=shop-data-data:/data',
    'Volume=/tmp',
  ]);
});

test('a VOLUME makes one stateful web server, unless it is temporary', async () => {
  await runNew({ Dockerfile: 'FROM a\nVOLUME /var/lib/a\n' }, 'container --migrate up');
  expect(read('units/shop-web.container')).toMatch(
    /=shop-var_lib_a:\/var\/lib\/a$.*^Backup=daily$/ms,
  );
  await expectCleanLint();
  rmSync(at('units'), { recursive: true });
  await runNew({ Dockerfile: 'FROM a\nVOLUME /tmp\n' }, 'container');
  expect(read('units/shop-web@.container').match(/^(?:Volume|Sticky|Backup)=.*/gm)).toEqual([
    'Volume=/tmp',
  ]);
});

test.each<[string, Files, string[]]>([
  ['nothing', {}, ['Volume=shop-data-cache:/cache', 'Backup=daily']],
  [
    'a drop-in',
    { 'units/shop-web.container.d/a.conf': '[Container]\nTmpfs=/cache\n[X-Fleet]\nBackup=no\n' },
    [],
  ],
  [
    'a tied unit',
    { 'units/a.service': '[X-Fleet]\nMachineOf=shop-web.service\nSticky=yes\nBackup=hourly\n' },
    ['Volume=shop-data-cache:/cache'],
  ],
])('--update adds the lines that a project of 0.7.0 with %s lacks', async (_, files, added) => {
  await runNew({ ...rails, Dockerfile: `${rails.Dockerfile}VOLUME /cache\n` });
  const web = 'units/shop-web.container';
  const lines = /^(?:# The backups|Backup=|Volume=.*cache).*\n/gm;
  writeFiles(cli().dir, {
    ...files,
    [web]: read(web).replace(lines, ''),
    [record]: read(record).replace(/^ *"(?:backup|volumes|sharesMounts)":.*\n/gm, ''),
  });
  expect(await run('new --update')).toMatchObject({ status: 0 });
  expect(read(web).match(/^(?:Backup=.*|Volume=.*cache)$/gm) ?? []).toEqual(added);
  expect((await run('new --update')).out).toBe('The units are up to date.\n');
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
