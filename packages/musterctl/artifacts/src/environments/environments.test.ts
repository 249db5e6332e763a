import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { formatProblem } from '@muster/project-files/directory/problems';
import { readUnitDirectories } from '@muster/project-files/directory/read-directory';
import type { EnvironmentOptions } from '@muster/project-files/environments/environment';
import { selectDeployment } from '@muster/project-files/environments/select-environment';
import { XFilesDigestWriter } from '../files/files-resolver.ts';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { writeFiles } from '@muster/project-files/testing/write-files';
import type { Files } from '@muster/project-files/testing/write-files';
import { assertProtectedLikeProduction } from './check-cluster.ts';
import { findEnvironmentProblems } from './environment-problems.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(path.join(tmpdir(), 'muster-env-'));
});
afterEach(() => rmSync(root, { recursive: true }));

const terminal = {
  printError: (_text: string): void => undefined,
  progress: (_text: string | null): void => undefined,
} as Terminal;

const production = {
  'units/muster.yaml': 'project: shop\nunits:\n  web@: 2\n',
  'units/db.service': `[Service]\nExecStart=/bin/db\nDynamicUser=yes\nStateDirectory=pg\nRuntimeDirectory=pg
LoadCredential=password\n[X-Fleet]\nPorts=5432\n`,
  'units/web@.service': '[Service]\nExecStart=/bin/web\n[X-Fleet]\nRoute=shop.example.com\n',
};

/** Deploys `production` with more files as staging. Other folders than `units` are layers. */
async function staging(files: Files, options: EnvironmentOptions = {}) {
  writeFiles(root, { ...production, ...files });
  const folders = new Set(['units', ...Object.keys(files).map((file) => file.split('/')[0] ?? '')]);
  const paths = [...folders].map((each) => path.join(root, each));
  const directory = await readUnitDirectories(paths);
  const selected = selectDeployment(directory, { env: 'staging', ...options }, paths);
  const { units, environment } = selected;
  if (environment === null) throw new Error('there is no environment');
  const binder = new XFilesDigestWriter({ terminal, connect: null, isProject: false });
  const problems = await findEnvironmentProblems(environment, units, binder);
  return {
    ...selected,
    environment,
    problems: problems.map((each) => formatProblem(each).replace(/^\S*?\/(?=units|layer)/, '')),
    text: (unit: string) => units.find(({ name }) => name === `staging-${unit}`)?.text,
  };
}

test('the project and all units get the prefix, and instances keep sharing their text', async () => {
  const { project, units, problems, text } = await staging({});
  expect({ project, problems }).toEqual({ project: 'staging-shop', problems: [] });
  expect(units.map(({ name, text: own }) => [name, own === null])).toEqual([
    ['staging-db.service', false],
    ['staging-web@.service', false],
    ['staging-web@1.service', true],
    ['staging-web@2.service', true],
  ]);
  expect(text('db.service')).toContain('\nEnvironment=MUSTER_ENV=staging MUSTER_PREFIX=staging-\n');
});

// In these lines, ^ stands for the prefix, and `A => B` gives a line and its result.
test.each([
  ['Unit', 'After=^db.service network.target ^web@%i.service other.service'],
  ['Unit', 'BindsTo=%p.socket "^web@1.service"'],
  ['Unit', 'ConditionPathExists=!/var/lib/^pg/data'],
  ['X-Fleet', 'MachineOf=^d*.service other-*.service'],
  ['X-Fleet', 'Conflicts=^web@*.service %p@*.service'],
  ['X-Fleet', 'Route=http://a.test/api 80 => Route=http://staging.a.test/api 80'],
  ['X-Fleet', 'Route=%p.test => Route=staging.x.test'],
  ['X-Fleet', 'RouteRedirectFrom=a.test b.test => RouteRedirectFrom=staging.a.test staging.b.test'],
  ['X-Fleet', 'RouteAuth=^users'],
  ['X-Fleet', 'Route=*.example.com => Route=*.staging.example.com'],
  ['X-Fleet', 'Check=http://shop.example.com/up => Check=http://staging.shop.example.com/up'],
  ['Install', 'Alias=^y.service'],
  ['Service', 'StateDirectory=^a/b ^c:^d:ro %p/e ^f-%i'],
  ['Service', 'CacheDirectory=a-%p => CacheDirectory=staging-a-x'],
  ['Service', 'LogsDirectory=^a \\\n ^b'],
  ['Service', 'WorkingDirectory=%S/^pg/data'],
  ['Service', 'ReadWritePaths=-/var/lib/private/^pg /run/^pg'],
  ['Service', 'ReadOnlyPaths=/var/lib/pg2 /opt/var/lib/pg'],
  ['Service', 'SupplementaryGroups=^db adm'],
  ['Service', 'User=www-data'],
  ['Service', 'ExecStart=/srv/a /var/lib/${MUSTER_PREFIX}pg/data /var/lib/%p'],
  ['Service', 'DynamicUser=yes\nUser=^app\nGroup=^app'],
  ['Service', 'LoadCredential=key => LoadCredential=key:staging-key'],
  ['Service', 'LoadCredential=id:^key-%i'],
  ['Service', 'LoadCredential=id:/run/credstore/^key'],
  ['Service', 'EnvironmentFile=-/run/credstore/^app.env\nEnvironmentFile=%t/muster/machine.env'],
  ['Service', 'ExecStartPre=/bin/cp %t/credstore/^key /tmp'],
  ['Container', 'ContainerName=^x'],
  ['Container', 'Volume=^data:/var/lib/pg:Z\nVolume=/anonymous\nVolume=%S/^pg:/var/lib/pg'],
  ['Container', 'Mount=type=volume,source=^data,target=/data'],
  ['Container', 'Network=^wiki:ip=10.1.1.1\nNetwork=host\nNetwork=container:^y'],
  ['Container', 'Secret=key,type=env => Secret=staging-key,type=env,target=key'],
  ['Container', 'Secret=source=^key,target=KEY'],
])('[%s] %s', async (section, lines) => {
  const [before = '', after = before] = lines.split(' => ');
  const file = `[${section}]\n${before.replaceAll('^', '')}\n`;
  const { text, problems } = await staging({ 'units/x.service': file });
  expect(text('x.service')).toContain(`${after.replaceAll('^', 'staging-')}\n`);
  expect(problems).toEqual([]);
});

test('the volumes, networks and pods of Quadlet files are renamed with their references', async () => {
  const { text, problems } = await staging({
    'units/app.container': '[Container]\nImage=app\nPod=all.pod\nVolume=data.volume:/data\n',
    'units/all.pod': '[Pod]\nPodName=all\nNetwork=inner.network\n',
    'units/data.volume': '[Volume]\nVolumeName=data\n',
    'units/inner.network': '[Network]\n',
  });
  expect(problems).toEqual([]);
  expect(text('app.service')?.split('\n')).toEqual(
    expect.arrayContaining([
      'Pod=staging-all.pod',
      'Volume=staging-data.volume:/data',
      '[X-File staging-all.pod Pod]',
      'PodName=staging-all',
      'Network=staging-inner.network',
      '[X-File staging-inner.network Network]',
      '[X-File staging-data.volume Volume]',
      'VolumeName=staging-data',
    ]),
  );
  expect(text('app.service')).toMatch(/^\[Container\]\n(?:.+\n)*Environment=MUSTER_ENV=staging /);
  expect(text('all-pod.service')).toContain('PodName=staging-all');
});

test.each([
  ['Service', 'ExecStart=/bin/rm -r /var/lib/pg/data', '/var/lib/pg'],
  ['Service', 'ExecStart=/bin/psql -h%t/pg', '/run/pg'],
  ['Service', 'Environment=A=1 URL=sqlite:////var/lib/private/pg/db', '/var/lib/pg'],
  ['Service', 'Environment=URL=postgres://db.muster/shop', 'db.muster'],
  ['Service', 'Environment=PEER=1.web.muster', 'web.muster'],
  ['Service', 'Environment=CACHE=redis.muster', 'redis.muster'],
  ['Service', 'Environment=DB=localhost:5432', 'port:5432'],
  ['Service', 'ExecStart=/bin/curl https://shop.example.com/purge', 'shop.example.com'],
  ['Service', 'ExecStart=/bin/systemctl restart db', 'db.service'],
  ['Service', 'ExecStart=/bin/cat /run/credentials/db.service/password', 'db.service'],
  ['Service', 'ExecStart=/bin/docker run --name wiki image', 'container:wiki'],
  ['Service', 'ExecStart=/bin/docker run -v data:/data image', 'volume:data'],
  ['Service', 'ExecStart=/bin/docker run -v /srv/data:/data image', '/srv/data'],
  ['Service', 'ReadWritePaths=/srv/staging/data', '/srv/staging/data'],
  ['Service', 'ExecStart=/srv/app/bin --data /var/lib/app', '/var/lib/app'],
  ['Service', 'Environment=URL=sqlite:////srv/app/db.sqlite', '/srv/app/db.sqlite'],
  ['Unit', 'OnSuccess=other.service', 'other.service'],
  ['Service', 'BindPaths=/srv/data:/data', '/srv/data'],
  ['Service', 'WorkingDirectory=/opt/app', '/opt/app'],
  ['Service', 'PIDFile=app.pid', '/run/app.pid'],
  ['Service', 'StandardOutput=truncate:/var/log/app.log', '/var/log/app.log'],
  ['Service', 'EnvironmentFile=-/etc/app.env', '/etc/app.env'],
  ['Service', 'LoadCredential=key:/etc/key', '/etc/key'],
  ['Service', 'ImportCredential=key', 'credential:key'],
  ['Service', 'BusName=org.example.App', 'org.example.App'],
  ['Socket', 'ListenStream=%t/app.sock', '/run/app.sock'],
  ['Socket', 'ListenStream=@app', '@app'],
  ['Container', 'Volume=/srv/data:/data', '/srv/data'],
  ['Container', 'PodmanArgs=--name=wiki', 'container:wiki'],
  ['Unit', 'Conflicts=other.service shutdown.target', 'other.service'],
  ['X-Fleet', 'Replaces=other.service', 'other.service'],
  ['Timer', 'Unit=other.service', 'other.service'],
])('[%s] %s is refused unless %s is shared', async (section, line, name) => {
  const files = { 'units/x.service': `[${section}]\n${line}\n` };
  const { problems } = await staging(files);
  expect(problems).toEqual([expect.stringMatching(/^units\/x.service:2: /)]);
  expect(problems[0]?.split('--share ')[1]).toBe(name);
  expect((await staging(files, { share: [name] })).problems).toEqual([]);
});

test.each([
  ['x.service', '[X-Fleet]\nProxy=haproxy', 'one proxy'],
  ['x.service', '[Service]\nExecStart=musterctl sync --prune --env-file URL', 'add --env staging'],
  ['x.service', '[Service]\nExecStart=docker compose -f /opt/%p.yml up', '--project-name %p'],
  ['x.service', `[Service]\nDynamicUser=yes\nUser=${'u'.repeat(24)}`, 'more than 31'],
  ['x@db.service', '[Unit]\nBindsTo=%i.service', 'acts on db.service'],
  ['srv.mount', '[Mount]\nWhere=/srv', 'cannot rename a mount'],
  [`${'x'.repeat(242)}.service`, '[Service]\nNice=1', 'maximum length'],
])('%s with %j is refused', async (name, text, message) => {
  const { problems } = await staging({ [`units/${name}`]: `${text}\n` });
  expect(problems).toEqual([expect.stringContaining(message)]);
});

test("a shared credential keeps its name, but a unit never gets production's directories", async () => {
  const { text } = await staging({}, { share: ['credential:password', '/run/pg'] });
  expect(text('db.service')).toContain(
    'StateDirectory=staging-pg\nRuntimeDirectory=staging-pg\nLoadCredential=password\n',
  );
});

test('a layer corrects lines, and its own hosts stay as they are', async () => {
  const { text, problems } = await staging({
    'units/web@.service.d/a.conf':
      '[Service]\nEnvironment=A=1 DB=db.muster\nReadWritePaths=/srv/data\nPIDFile=/run/a.pid\n',
    'layer/web@.service.d/b.conf': `[Service]\nEnvironment=DB=staging-db.muster\nReadWritePaths=
ReadWritePaths=/srv/data-staging\nPIDFile=%p.pid\n[X-Fleet]\nRoute=\nRoute=try.example.com\nRoute=shop.example.com\n`,
  });
  expect(problems).toEqual([]);
  expect(text('web@.service')).toContain('Route=try.example.com\nRoute=staging.shop.example.com\n');
});

test("the layers before the one that names the environment are production's", async () => {
  const { text } = await staging({
    'live/web@.service.d/a.conf': '[X-Fleet]\nRoute=live.example.com\n',
    'layer/muster.yaml': 'environment: staging\n',
  });
  expect(text('web@.service')).toContain('Route=staging.live.example.com\n');
});

test("production's names count even if a layer removes them", async () => {
  const { text, problems } = await staging({
    'units/x.service': '[Unit]\nRequires=db.service\n[Service]\nExecStart=/bin/ls /var/lib/pg\n',
    'layer/db.service': '-> /dev/null',
  });
  expect(text('x.service')).toContain('Requires=staging-db.service');
  expect(problems).toEqual([expect.stringContaining('x.service:4: /var/lib/pg belongs to')]);
});

test("a client that keeps a port which the layer has changed would reach production's", async () => {
  const files = {
    'units/x.service': '[Service]\nEnvironment=PGHOST=staging-db.muster PGPORT=5432\n',
  };
  expect((await staging(files)).problems).toEqual([]);
  const layer = { 'layer/db.service.d/a.conf': '[X-Fleet]\nPorts=\nPorts=5433\n' };
  expect((await staging({ ...files, ...layer })).problems).toEqual([
    expect.stringContaining('x.service:2: port:5432 belongs to production'),
  ]);
});

test('shipped text files and links are checked, but not comments, binaries and libraries', async () => {
  const { problems } = await staging({
    'units/x.service': '[X-Fleet]\nFiles=app:/srv/app\n',
    'units/app/env': '#!/bin/sh\r\n# db.muster\r\nexport PGHOST=db.muster\r\n',
    'units/app/good': 'a=${MUSTER_PREFIX-}db.muster b=/var/lib/${MUSTER_PREFIX}pg\n',
    'units/app/good.js': "import './db.service';\n`${process.env.MUSTER_PREFIX ?? ''}db.muster`",
    'units/app/data': '-> /var/lib/pg/data',
    'units/app/program': '\0db.muster',
    'units/app/node_modules/a/a.js': '/run/pg',
  });
  expect(problems).toEqual([
    expect.stringContaining('units/app/data: /var/lib/pg belongs to production'),
    'units/app/env:3: db.muster belongs to production: in a script write ${MUSTER_PREFIX-}db.muster, or ship another file in an overlay, or say --share db.muster',
  ]);
});

test.each([
  ['staging-db.service', '[Service]\nNice=1', 'db.service would become staging-db.service'],
  ['x.service', '[Service]\nStateDirectory=staging-pg', 'would become /var/lib/staging-pg'],
  ['x.service', '[Service]\nLoadCredential=staging-password', 'credential:staging-password'],
  ['x.service', '[X-Fleet]\nRoute=staging.shop.example.com', 'become staging.shop.example.com'],
  ['x.service', '[X-Fleet]\nMachineOf=*db.service', 'would also match staging-db.service'],
])('a prefixed name that production uses is refused: %s %j', async (name, text, message) => {
  await expect(staging({ [`units/${name}`]: `${text}\n` })).rejects.toThrow(message);
});

test('--adopt and a project name that gets too long are refused', async () => {
  await expect(staging({}, { adopt: true })).rejects.toThrow('cannot adopt');
  await expect(staging({}, { project: 'a'.repeat(56) })).rejects.toThrow('more than 63');
});

test('an environment needs limits and proxy directives if production has them', async () => {
  const files = { 'units/web@.service.d/a.conf': '[X-Fleet]\nPorts=auto\n' };
  const check = async (projects: string[], hosts: string[], share: string[] = []) => {
    const { environment, units } = await staging(files, { share });
    const credentials = hosts.map((host) => ({ name: `route-haproxy.${host}` }));
    const client = {
      limits: async () => ({ limits: projects.map((project) => ({ project })) }),
      credentials: async () => ({ credentials }),
    };
    return assertProtectedLikeProduction(client, environment, units);
  };
  const host = 'shop.example.com';
  await expect(check(['shop'], [])).rejects.toThrow('musterctl limits set staging-shop');
  await expect(check([], [host])).rejects.toThrow(`set route-haproxy.staging.${host}`);
  await check(['shop', 'staging-shop'], [host, `staging.${host}`]);
  await check([], [host], [`credential:route-haproxy.${host}`]);
});

test('a container gets no alias in its file, whose change would restart it', async () => {
  const files = { 'units/x.container': '[Container]\nImage=app\nContainerName=db\nNetwork=a\n' };
  expect((await staging(files)).text('x.service')).toContain('\nNetwork=staging-a\n');
});

test('block comments are skipped in languages that have them, and the remedy fits the language', async () => {
  const { problems } = await staging({
    'units/x.service': '[X-Fleet]\nFiles=app:/srv/app\n',
    'units/app/a.php': "<?php\n/**\n * mysql://localhost:5432/\n */ $host = 'db.muster';\n",
    'units/app/b.sh': 'case $1 in\n/*) psql -h db.muster ;;\n*/) ;;\nesac\n',
  });
  expect(problems).toEqual([
    expect.stringMatching(/a.php:4: db.muster .*: put the value of the environment variable /),
    expect.stringMatching(/b.sh:2: db.muster .*: in a script write /),
  ]);
});
