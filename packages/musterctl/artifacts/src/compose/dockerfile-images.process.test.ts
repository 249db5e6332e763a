// needs: git
import { execFileSync } from 'node:child_process';
import { chmodSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createApiClient } from '@muster/client/client';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { m1, useCliCluster } from '../../../cli/src/testing/cli-cluster.ts';

jest.setTimeout(120_000);

const cli = useCliCluster();
const container = '[Container]\nImage=build:..\n';

/** Like real builds, no two of these give the same image. */
const podman = `#!/bin/sh
case $1 in
  build) echo "$*" >>"$HOME/builds"; ! grep -q FAIL Dockerfile ;;
  save) mkdir "$5" && echo '{}' >"$5/oci-layout" && wc -l <"$HOME/builds" >"$5/index.json" ;;
  image) echo '[{}]'; if test -e "$HOME/interrupt"; then kill -INT $PPID; fi ;;
esac
`;

const put = (files: Record<string, string>, folder = 'app'): void =>
  writeFiles(`${cli().dir}/${folder}`, files);
const run = (...args: string[]) =>
  cli().run('musterctl', args, {
    MUSTER_ENDPOINT: cli().socket,
    HOME: cli().dir,
    TMPDIR: cli().dir,
    PATH: `${cli().dir}:${process.env['PATH']}`,
  });
const apply = (...args: string[]) => run('apply', '--yes', '--no-block', 'app/units', ...args);
const plan = (folder = 'app') => run('plan', '--exit-code', `${folder}/units`);

function builds(): string[] {
  const path = `${cli().dir}/builds`;
  return existsSync(path) ? readFileSync(path, 'utf8').trim().split('\n') : [];
}

const application = {
  Dockerfile: 'FROM debian\nCOPY . /app\n',
  '.dockerignore': 'log\n',
  'main.rb': 'one',
  'units/muster.yaml': 'project: app\nunits: { app-web@: 2 }\n',
  'units/app-web@.container': container,
  'units/app-worker.container': container.replace('..', '../Dockerfile'),
};

beforeEach(async () => {
  cli().cluster.addMachine('9'.repeat(32), '10.0.0.3', { podman: '5.4.2', architecture: 'arm64' });
  await cli().bundleReplicas.pick(m1);
  writeFileSync(`${cli().dir}/podman`, podman, { mode: 0o755 });
  put(application);
});

test('only apply builds, once for all units, and only if the context has changed', async () => {
  expect(await run('lint', 'app/units')).toMatchObject({ status: 0 });
  expect(await plan()).toMatchObject({
    status: 4,
    err: expect.stringContaining('app/Dockerfile will be built for linux/arm64'),
  });
  expect(builds()).toEqual([]);

  expect(await apply()).toMatchObject({ status: 0 });
  expect(builds()).toEqual([expect.stringContaining('--platform=linux/arm64')]);

  put({ ...application, 'log/today': 'text', '.git/FETCH_HEAD': 'abc' }, 'clone');
  expect(await plan('clone')).toMatchObject({ status: 0 });

  put({ 'units/muster.yaml': 'project: app\nunits: { app-web@: 3 }\n' });
  expect(await apply()).toMatchObject({ status: 0 });
  expect(builds()).toHaveLength(1);

  put({ 'main.rb': 'two' });
  expect(await plan()).toMatchObject({ status: 4 });
  expect(await apply()).toMatchObject({ status: 0 });
  expect(builds()).toHaveLength(2);
});

test('--plan approves the context, and --rebuild builds it without the cache', async () => {
  const planId = async (): Promise<string> =>
    JSON.parse((await run('plan', '-o', 'json', 'app/units')).out).id;
  const outdated = await planId();
  put({ 'main.rb': 'two' });
  expect(await apply('--plan', outdated)).toMatchObject({ status: 1 });
  expect(await apply('--plan', await planId())).toMatchObject({ status: 0 });
  expect(builds()).toHaveLength(1);

  expect(await apply('--rebuild')).toMatchObject({ status: 0 });
  expect(builds()[1]).toContain('--no-cache');
});

test('sync names the key that it needs, and apply marks a commit whose context has changed', async () => {
  const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.org'];
  for (const words of ['init -b main', 'add -A', 'commit -m first'])
    execFileSync('git', [...identity, ...words.split(' ')], { cwd: `${cli().dir}/app` });
  expect(await run('sync', '--path', 'units', 'app')).toMatchObject({
    status: 1,
    err: expect.stringContaining('add the line "images: cluster" to muster.yaml'),
  });
  expect(builds()).toEqual([]);

  put({ 'main.rb': 'two' });
  await apply();
  expect((await run('rollout', 'history', 'app')).out).toContain('-dirty');
});

test('a failed build stores nothing', async () => {
  put({ Dockerfile: 'FAIL' });
  expect(await apply()).toMatchObject({
    status: 1,
    err: expect.stringContaining('podman build failed'),
  });
  expect((await createApiClient({ endpoint: cli().socket }).projects()).projects).toEqual([]);
});

const refused = {
  status: 1,
  err: expect.stringMatching(/private files.*\n.*\.env\n.*app\/\.dockerignore, or as !NAME/),
};
const git = (...words: string[]) => execFileSync('git', words, { cwd: `${cli().dir}/app` });

test('a private file is refused until .dockerignore decides on it', async () => {
  put({ '.env': 'KEY=sword' });
  expect(await plan()).toMatchObject(refused);
  expect(await apply()).toMatchObject(refused);
  expect(builds()).toEqual([]);

  for (const line of ['.env', '!.env']) {
    put({ '.dockerignore': `${line}\n` });
    expect(await plan()).toMatchObject({ status: 4 });
  }
});

test('an image that is built already is not refused', async () => {
  put({ '.env': 'KEY=sword' });
  git('init', '-q');
  git('add', '.env');
  expect(await apply()).toMatchObject({ status: 0 });
  git('rm', '--cached', '.env');
  expect(await plan()).toMatchObject({ status: 0 });
  put({ 'main.rb': 'two' });
  expect(await plan()).toMatchObject(refused);
});

test("a Compose service's private file is refused, unless the cluster has that image", async () => {
  // Compose builds each time, and relies on the builder's cache to get the same image.
  writeFileSync(`${cli().dir}/podman`, podman.replace('wc -l <"$HOME/builds"', 'cat main.rb'));
  put({ 'compose.yaml': 'name: app\nservices: { web: { build: . } }', '.env': 'KEY=sword' });
  const planCompose = () => run('plan', '--adopt', 'app/compose.yaml');
  expect(await planCompose()).toMatchObject(refused);
  expect(builds()).toEqual([]);

  git('init', '-q');
  git('add', '.env');
  expect(await run('apply', '--yes', '--no-block', 'app/compose.yaml')).toMatchObject({
    status: 0,
  });
  // This cluster has no leader that would store the project's target.
  const { files } = (await cli().cluster.units.cluster()).snapshot();
  const target = [...files.values()].find((text) => text.includes('Keeps the services')) ?? '';
  await run('submit', cli().unitFile('app-compose.target', target));
  git('rm', '--cached', '.env');
  expect(await planCompose()).toMatchObject({ status: 0 });
  put({ 'main.rb': 'two' });
  expect(await planCompose()).toMatchObject(refused);
});

test('a file that becomes readable changes the image, and a new layer does not', async () => {
  chmodSync(`${cli().dir}/app/main.rb`, 0o600);
  await apply();
  put({ 'staging/muster.yaml': 'environment: staging\n' });
  expect(await plan()).toMatchObject({ status: 0 });

  chmodSync(`${cli().dir}/app/main.rb`, 0o644);
  expect(await plan()).toMatchObject({ status: 4 });
});

test("an environment is refused if the image's files name a service of production", async () => {
  put({ 'main.rb': 'connect("app-worker.muster")' });
  expect(await apply('--env', 'staging')).toMatchObject({
    status: 1,
    err: expect.stringContaining('app/main.rb:1: app-worker.muster belongs to production'),
  });
  expect(builds()).toEqual([]);
});

test('an interrupted apply leaves no exported image', async () => {
  writeFileSync(`${cli().dir}/interrupt`, '');
  expect((await apply()).out).not.toContain('is stored');
  expect(builds()).toHaveLength(1);
  expect(readdirSync(cli().dir).filter((name) => name.startsWith('muster-images-'))).toEqual([]);
});

test('with two architectures, each container has to name its platform', async () => {
  cli().cluster.addMachine('8'.repeat(32), '10.0.0.4', { podman: '5.4.2', architecture: 'x86-64' });
  expect((await apply()).err).toContain('PodmanArgs=--platform=');

  put({
    'units/app-web@.container': `${container}PodmanArgs=--platform=linux/arm64\n`,
    'units/app-worker.container': `${container}PodmanArgs=--arch amd64\n`,
  });
  expect(await apply()).toMatchObject({ status: 0 });
  expect(builds().join()).toMatch(/linux\/arm64.*linux\/amd64/);
});

test('start refuses a Dockerfile, and lint names a missing one', async () => {
  const file = 'app/units/app-worker.container';
  expect((await run('start', '--no-block', file)).err).toContain('use "musterctl apply"');

  rmSync(`${cli().dir}/app/Dockerfile`);
  expect(await run('lint', 'app/units')).toMatchObject({
    status: 1,
    out: expect.stringContaining('app-web@.container:2: .. has neither a Dockerfile'),
  });
});
