// needs: git
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { firstId, TrustedCluster } from '../../../../../api/src/testing/trusted-cluster.ts';
import { useCliCluster } from '../../testing/cli-cluster.ts';

const cli = useCliCluster();
let cluster: TrustedCluster;

const run = (line: string, ...more: string[]) =>
  cli().run('musterctl', [...line.split(' '), ...more], {
    MUSTER_ENDPOINT: `unix:${cluster.first.socket}`,
  });
const read = (name: string): string => readFileSync(path.join(cli().dir, name), 'utf8');
const write = (files: Record<string, string>) => writeFiles(cli().dir, files);
const edit = (name: string, from: string | RegExp, to: string) =>
  write({ [name]: read(name).replace(from, to) });
const startScript = (start: string) => ({ 'package.json': JSON.stringify({ scripts: { start } }) });
const web = 'units/shop-web@.service';
const apply = 'apply --adopt --yes --no-block units';
const passed = { status: 0 };
const refused = (text: string) => ({ status: 1, err: expect.stringContaining(text) });

beforeEach(async () => {
  cluster = await TrustedCluster.open();
  await cluster.bundleReplicas.pick(firstId);
  write({ ...startScript('node a.js'), Procfile: 'worker: node work.js\nclock: node tick.js\n' });
  await run('new node --no-build --project shop');
  edit('.musterignore', /$/, 'muster.sock\n');
});
afterEach(() => cluster.close());

/** No leader writes the units of a revision in this cluster, so they are stored directly, and adopted. */
async function deploy(): Promise<void> {
  const files = ['shop-web@', 'shop-worker'].map((name) => `units/${name}.service`);
  expect(await run('submit --replace', ...files)).toMatchObject(passed);
}

const plan = () => run('plan --adopt units');
const warned = { status: 0, err: expect.stringContaining('the units have not followed') };

test('plan, apply and sync refuse a new start command until --update has followed it', async () => {
  await deploy();
  write(startScript('node b.js'));
  const git = 'git -c user.name=test -c user.email=test@example.org';
  execFileSync('sh', ['-c', `git init -q && git add -A && ${git} commit -qm b`], {
    cwd: cli().dir,
  });

  const refusal =
    '"scripts.start" of package.json has changed, but shop-web@.service would run the old command: run "musterctl new --update"';
  for (const line of ['plan units', apply, 'sync --path units .'])
    expect(await run(line)).toMatchObject(refused(refusal));
  expect((await cluster.root.projects()).projects).toEqual([]);
  expect(await run('plan --adopt --force units')).toMatchObject(warned);

  await run('new --update');
  expect(await run(apply)).toMatchObject(passed);
});

test('--start keeps the old command', async () => {
  await deploy();
  edit('Procfile', /$/, 'web: node b.js\n');
  expect(await plan()).toMatchObject(refused(`"musterctl new --start 'COMMAND'"`));
  await run('new --start', 'node a.js');
  expect(read(web)).toContain('ExecStart=node a.js\n');
  expect(await plan()).toMatchObject({ ...passed, err: expect.not.stringContaining('changed') });
});

test("a worker's new command is refused, and that of a process without a unit is not", async () => {
  await deploy();
  edit('Procfile', 'tick.js', 'tock.js');
  expect(await plan()).toMatchObject(warned);
  edit('Procfile', 'work.js', 'toil.js');
  expect(await plan()).toMatchObject(refused('"worker" of the Procfile has changed'));
  await run('new --update');
  edit('units/shop-worker.service', 'toil.js', 'work.js');
  expect(await plan()).toMatchObject(passed);
});

test('a difference that is deployed already only warns, until the command changes again', async () => {
  write(startScript('node b.js'));
  expect(await plan()).toMatchObject(warned);
  await deploy();
  write({ 'b.js': '// A fix.' });
  expect(await plan()).toMatchObject(warned);
  write(startScript('node c.js'));
  expect(await plan()).toMatchObject(refused('would run the old command'));
});

test('a unit whose command is edited by hand is not refused', async () => {
  await deploy();
  write(startScript('node b.js'));
  edit(web, 'a.js', 'b.js');
  expect(await plan()).toMatchObject(warned);
});

test('a Procfile that was not uploaded does not count as changed', async () => {
  edit('.musterignore', /$/, 'Procfile\n');
  edit('Procfile', 'work.js', 'toil.js');
  await deploy();
  expect(await plan()).toMatchObject(warned);
});

test('nothing is refused until the upgrade is finished', async () => {
  await deploy();
  const { store } = cluster.placed;
  const stored = JSON.parse(store.value('/muster/cluster') ?? '{}') as object;
  store.put('/muster/cluster', JSON.stringify({ ...stored, format: 1 }));
  write(startScript('node b.js'));
  expect(await plan()).toMatchObject(warned);
});

test('a first "web" in the Procfile of a Django project is refused', async () => {
  for (const name of ['units', 'package.json', '.musterignore'])
    rmSync(path.join(cli().dir, name), { recursive: true });
  const settings = `os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'config.settings')`;
  write({ 'manage.py': settings, 'config/wsgi.py': '', 'config/settings.py': '' });
  await run('new django --no-build --with postgres --project shop');
  edit('.musterignore', /$/, 'muster.sock\n');
  await deploy();
  edit('Procfile', /$/, 'web: daphne config.asgi:application\n');
  expect(await plan()).toMatchObject(refused('"web" of the Procfile has changed, but shop-web@'));
});

test('the start script of Next.js is watched too', async () => {
  rmSync(path.join(cli().dir, 'units'), { recursive: true });
  write(startScript('next start'));
  await run('new nextjs --project shop');
  write(startScript('TZ=UTC next start'));
  expect((await run('lint units')).err).toContain('"scripts.start" of package.json has changed');
});
