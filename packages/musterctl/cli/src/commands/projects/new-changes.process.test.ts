// needs: commit:8d2aef9dd
import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { firstId, TrustedCluster } from '../../../../../api/src/testing/trusted-cluster.ts';
import { useCliCluster } from '../../testing/cli-cluster.ts';

jest.setTimeout(300_000);

const cli = useCliCluster();
const exec = promisify(execFile);
const run = (line: string, ...more: string[]) => cli().musterctl(...line.split(' '), ...more);
const at = (name: string): string => path.join(cli().dir, name);
const read = (name: string): string => readFileSync(at(name), 'utf8');
const write = (files: Record<string, string>) => writeFiles(cli().dir, files);
const edit = (name: string, from: string | RegExp, to: string) =>
  write({ [name]: read(name).replace(from, to) });
const startScript = (start: string) => ({ 'package.json': JSON.stringify({ scripts: { start } }) });
const web = 'units/shop-web@.service';
const record = 'units/.musterctl-new.json';

/** Returns the files in `units`, without the record. */
function readUnits(): Record<string, string> {
  const files = readdirSync(at('units'), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => path.relative(cli().dir, path.join(entry.parentPath, entry.name)));
  return Object.fromEntries(
    files.filter((name) => name !== record).map((name) => [name, read(name)]),
  );
}

/** The folder of the test has the socket of its cluster, which no source may contain. */
function ignoreSocket(): void {
  write({ '.musterignore': `${read('.musterignore')}muster.sock\n` });
}

async function runReleased(line: string, endpoint = cli().socket): Promise<string> {
  const builder = path.join(import.meta.dirname, '../../../../../../scripts/build-release');
  const program = path.join((await exec(builder, ['8d2aef9dd'])).stdout.trim(), 'musterctl.cjs');
  const options = { cwd: cli().dir, env: { MUSTER_ENDPOINT: endpoint } };
  return (await exec(process.execPath, [program, ...line.split(' ')], options)).stdout;
}

const parts = '--with postgres,redis --migrate ./up --worker ./work --check /up --cron';
const cron = '0 3 * * * ./report';

test.each(['node', 'binary', 'container'])(
  'adding to %s gives the files of a new project',
  async (stack) => {
    write({ ...startScript('node a.js'), '.nvmrc': '22', Dockerfile: 'FROM debian\n' });
    await run(`new ${stack} --project shop ${parts}`, cron);
    const expected = readUnits();
    rmSync(at('units'), { recursive: true });
    await run(`new ${stack} --project shop`);
    const oldRecord = read(record);

    expect(await run(`new ${parts}`, cron)).toMatchObject({
      status: 0,
      out: expect.stringContaining('\n+ units/shop-db.service\n'),
    });
    expect(readUnits()).toEqual(expected);
    expect((await run(`new ${stack} ${parts}`, cron)).out).toBe('The units have that already.\n');
    // This is what a killed process leaves.
    write({ [record]: oldRecord });
    rmSync(at('units/shop-job.timer'));
    expect(await run(`new ${parts}`, cron)).toMatchObject({ status: 0 });
    expect(readUnits()).toEqual(expected);
  },
);

test('edits and deletions are kept, and a conflict writes nothing', async () => {
  write(startScript('node a.js'));
  await run('new node --project shop --worker ./work');
  edit(web, /^ExecStart=.*/m, 'ExecStart=/bin/mine\nEnvironment=MINE=1');
  edit('units/scripts/build-node.sh', /$/, '# mine\n');
  rmSync(at('units/shop-worker.service'));
  const before = readUnits();

  const refused = await run('new --with redis --migrate ./up --start ./serve');
  expect(refused).toMatchObject({ status: 1, err: expect.stringMatching(/\+ ExecStart=.*serve/) });
  expect((await run('new --start', 'node a.js')).err).toContain('has its own ExecStart=');
  expect(readUnits()).toEqual(before);

  const { out } = await run('new --with redis --migrate ./up');
  expect(out).toContain('if the new units need it: Environment=MINE=1');
  expect(read(web)).toMatch(
    /^After=shop-redis.service shop-migrate.service$.*^ExecStart=\/bin\/mine$/ms,
  );
  expect(read('units/scripts/build-node.sh')).toContain('# mine');
  expect(existsSync(at('units/shop-worker.service'))).toBe(false);
});

test('a new database does not replace one that is in use, unless that is forced', async () => {
  const settings = `os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'config.settings')`;
  write({ 'manage.py': settings, 'config/wsgi.py': '', 'config/settings.py': '' });
  await run('new django --project shop');
  expect(await run('new --with postgres')).toMatchObject({
    status: 1,
    err: expect.stringContaining('SQLite'),
  });
  expect(await run('new --with postgres --force')).toMatchObject({ status: 0 });
  expect(await run('new --update')).toMatchObject({ out: 'The units are up to date.\n' });
  expect(read('units/shop-web.service')).toMatch(/shop-db-url.*^StateDirectory=shop-data$/ms);

  write({ variables: 'REDIS_URL=redis://elsewhere\n' });
  expect(await run('env import shop variables')).toMatchObject({ status: 0 });
  expect((await run('new --with redis')).err).toContain('has a REDIS_URL');
});

test('a database that the application finds by its host is in use too', async () => {
  write({ ...startScript('node a.js'), variables: 'DB_HOST=elsewhere\n' });
  await run('new node --project blog');
  await run('env import blog variables');
  expect(await run('new --with postgres')).toMatchObject({
    status: 1,
    err: expect.stringContaining('has a DB_HOST'),
  });

  edit('units/blog-web@.service', 'Restart=', 'Environment=REDIS_HOST=elsewhere\nRestart=');
  expect((await run('new --with redis')).err).toContain('sets REDIS_HOST');
});

test('--db-variable is refused for an existing database, whose secret would not get it', async () => {
  write(startScript('node a.js'));
  await run('new node --project shop');
  const first = 'new --with postgres --db-variable A={host}';
  expect(await run(first)).toMatchObject({ status: 0 });
  expect(await run(first)).toMatchObject({ status: 0 });
  expect(await run('new --db-variable B={port}')).toMatchObject({
    status: 1,
    err: expect.stringContaining('shop-db-url'),
  });
  await run('new --db-variable B={port} --force');
  expect(read('units/shop-db.service')).toMatch(/ A=\{host\}$.* B=\{port\}$/ms);
});

test('asking for a part whose unit was deleted fails, until the record is deleted too', async () => {
  write(startScript('node a.js'));
  await run('new node --project shop --migrate ./up --worker ./work');
  for (const part of ['migrate', 'worker']) rmSync(at(`units/shop-${part}.service`));
  const before = readUnits();

  for (const line of ['new --migrate ./other', 'new --worker ./work --check /up'])
    expect(await run(line)).toMatchObject({ status: 1, err: expect.stringContaining('deleted') });
  expect(readUnits()).toEqual(before);

  rmSync(at(record));
  expect(await run('new --migrate ./other')).toMatchObject({ status: 0 });
  expect(read('units/shop-migrate.service')).toContain('./other');
});

test('no change takes the devDependencies away, which edited units may need', async () => {
  write(startScript('tsx a.ts'));
  await run('new node --project shop');
  const manifest = { scripts: { start: 'node a.js' }, devDependencies: { tsx: '4' } };
  write({ 'package.json': JSON.stringify(manifest) });
  await run('new --update --node 24');
  expect(read(web)).toContain('node a.js');
  expect(read('units/muster.yaml')).not.toContain('--omit-dev');

  rmSync(at(record));
  expect(await run('new --with postgres --project shop --force')).toMatchObject({
    out: expect.not.stringContaining('left to you'),
  });
});

test('the first change of a folder without a record says what has gone stale before', async () => {
  write(startScript('node a.js'));
  await run('new node --project shop');
  rmSync(at(record));
  write({ ...startScript('node b.js'), '.nvmrc': '22' });

  const { out } = await run('new --worker ./work');
  expect(out).toContain('+ ExecStart=/srv/shop-node/bin/node b.js');
  expect(out).toContain('asks for Node.js 22');
});

test('lint and plan warn of a changed application until --update has followed it', async () => {
  write(startScript('node a.js'));
  await run('new node --no-build --project shop');
  ignoreSocket();
  edit(web, 'Restart=always', 'Restart=on-failure');
  expect((await run('lint units')).err).not.toContain('has changed');

  write({ ...startScript('node b.js'), Procfile: 'worker: node work.js\n' });
  await run('new --check /up');
  for (const verb of ['lint', 'plan'])
    expect((await run(verb, at('units'))).err).toMatch(
      /"scripts.start" of package.json has changed.*--update" in \/.*\n.*the Procfile has changed/,
    );

  expect(await run('new --update')).toMatchObject({ status: 0 });
  expect(read(web)).toMatch(/^ExecStart=node b.js$.*^Restart=on-failure$/ms);
  expect(read('units/shop-worker.service')).toContain('ExecStart=node work.js\n');
  expect((await run('lint units')).err).not.toContain('has changed');

  rmSync(at('Procfile'));
  await run('new --update');
  expect(existsSync(at('units/shop-worker.service'))).toBe(false);
});

test('what 0.6.0 has written and deployed has an empty plan, also with a record', async () => {
  const cluster = await TrustedCluster.open();
  try {
    await cluster.bundleReplicas.pick(firstId);
    const endpoint = `unix:${cluster.first.socket}`;
    const plan = () =>
      cli().run('musterctl', ['plan', '--exit-code', 'units'], { MUSTER_ENDPOINT: endpoint });
    write(startScript('node a.js'));
    await runReleased('new node --no-build --project shop --worker ./work');
    ignoreSocket();
    await runReleased('apply --yes --no-block units', endpoint);
    expect(await plan()).toMatchObject({ status: 0 });

    await run('new --update');
    expect(existsSync(at(record))).toBe(true);
    expect(await plan()).toMatchObject({ status: 0 });
  } finally {
    await cluster.close();
  }
});

test('a project of 0.6.0 with a build gets the same units and the same key of the build', async () => {
  const cluster = await TrustedCluster.open();
  try {
    cluster.placed.addMachine('b'.repeat(32), '127.0.0.2', { architecture: 'x86-64' });
    await cluster.bundleReplicas.pick(firstId);
    const endpoint = `unix:${cluster.first.socket}`;
    write({ 'requirements.txt': 'django\n' });
    await runReleased('new django --project shop');
    ignoreSocket();
    const before = await runReleased('plan -o json units', endpoint);
    const now = await cli().run('musterctl', ['plan', '-o', 'json', 'units'], {
      MUSTER_ENDPOINT: endpoint,
    });
    expect(JSON.parse(now.out).changes).toMatchObject(JSON.parse(before).changes);
  } finally {
    await cluster.close();
  }
});

test.each(['node', 'nextjs', 'django'])(
  '%s of 0.6.0 gets a part and the current scripts',
  async (stack) => {
    write({ ...startScript('node a.js'), '.nvmrc': '22', 'requirements.txt': 'django\n' });
    await run(`new ${stack} --project shop --with redis`);
    const current = readUnits();
    for (const name of ['units', '.musterignore']) rmSync(at(name), { recursive: true });
    await runReleased(`new ${stack} --project shop --worker ./work`);
    ignoreSocket();
    write({ '.npmrc': 'legacy-peer-deps=true\n' });
    expect((await run('lint units')).err.includes('does not get .npmrc')).toBe(stack !== 'django');

    expect(await run('new --with redis --worker ./mail')).toMatchObject({ status: 0, err: '' });
    const scripts = Object.keys(current).filter((name) =>
      /scripts\/.*(?:node|python|redis)/.test(name),
    );
    expect(scripts.length).toBeGreaterThan(1);
    expect(scripts.map(read)).toEqual(scripts.map((name) => current[name]));
    expect(read('units/shop-worker.service')).toMatch(/shop-redis-url/);
    expect(read('units/shop-worker-2.service')).toContain('./mail');
    const linted = await run('lint units');
    expect(linted.status).toBe(0);
    expect(linted.err).not.toContain('.npmrc');
  },
);
