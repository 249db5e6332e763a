// needs: git sshd
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { recordVersion } from '@muster/core/model/releases';
import { until } from '../../../../registry/src/testing/fixture.ts';
import { CliCluster, m1 } from '../../../cli/src/testing/cli-cluster.ts';
import type { Ended } from '../../../cli/src/testing/cli-cluster.ts';

let cli: CliCluster;
let env: Record<string, string>;

const at = (file: string): string => path.join(cli.dir, file);
const service = (seconds: number): string => `[Service]\nExecStart=/bin/sleep ${seconds}\n`;

function git(...args: string[]): string {
  const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.org'];
  return execFileSync('git', [...identity, ...args], {
    cwd: at('repo'),
    env: { PATH: process.env['PATH'] },
    encoding: 'utf8',
    stdio: 'pipe',
  }).trim();
}

/** A content that begins with `-> ` makes a link. */
function commit(files: Record<string, string>): void {
  for (const [name, content] of Object.entries(files)) {
    const file = at(`repo/${name}`);
    mkdirSync(path.dirname(file), { recursive: true });
    if (content.startsWith('-> ')) symlinkSync(content.slice(3), file);
    else writeFileSync(file, content);
  }
  git('add', '-A');
  git('commit', '-m', 'a change');
}

const sync = (...args: string[]): Promise<Ended> =>
  cli.run('musterctl', ['sync', '--path', 'units', ...args], env);
const revision = (): unknown =>
  JSON.parse(cli.cluster.store.value('/muster/project/shop') ?? '{}').revision;
const failure = (text: string): object => ({ status: 1, err: expect.stringContaining(text) });

beforeEach(async () => {
  cli = await CliCluster.open();
  env = { MUSTER_ENDPOINT: cli.socket, CACHE_DIRECTORY: cli.dir, HOME: cli.dir };
  mkdirSync(at('repo'));
  git('init', '-b', 'main');
  commit({ 'units/muster.yaml': 'project: shop\n', 'units/a.service': service(1) });
});
afterEach(() => cli.close());

test('a commit is read like its checkout, with layers, drop-ins and links', async () => {
  commit({
    'common/limits.conf': '[Service]\nNice=5\n',
    'units/web@.service': service(2),
    'units/web@blue.service': '-> web@.service',
    'units/web@.service.d': '-> ../common',
    'prod/a.service': '-> /dev/null',
  });
  expect(await sync('--path', 'prod/', 'repo')).toMatchObject({ status: 0, err: '' });
  const { out } = await cli.musterctl('plan', '-o', 'json', 'repo/units', 'repo/prod');
  expect(JSON.parse(out)).toMatchObject({ base: 1, hasChanges: false });
});

test('an environment is synced beside production, although both share the cache', async () => {
  await sync('repo');
  const first = await sync('--prune', '--env', 'staging', 'repo');
  expect(first.out).toContain('Revision 1 of staging-shop is being rolled out');
  expect((await sync('--env', 'staging', 'repo')).out).toContain('Nothing new for staging-shop');
  commit({
    'units/a.service': `${service(1)}[X-Fleet]\nFiles=run:/srv/run\n`,
    'units/run': 'a.muster',
  });
  expect(await sync('--env', 'staging', 'repo')).toMatchObject(failure('units/run:1: a.muster'));
  expect(revision()).toBe(1);
});

test('during the hold after a restore it says why it waits, and then applies [nightly]', async () => {
  await cli.cluster.restore();
  const waiting = 'waiting: the cluster was restored';
  expect(await sync('--timeout', '3', 'repo')).toMatchObject(failure(waiting));
  expect(revision()).toBeUndefined();
  const args = [cli.program('musterctl'), 'sync', '--path', 'units', 'repo'];
  const child = spawn(process.execPath, args, { cwd: cli.dir, env: { ...process.env, ...env } });
  await once(child.stderr, 'data');
  await cli.cluster.restore({ hold: 'over' });
  expect(await once(child, 'exit')).toEqual([0, null]);
  expect(revision()).toBe(1);
});

test('without news nothing is fetched or written', async () => {
  await sync('repo');
  const { writes } = cli.cluster.store;
  commit({ README: 'text' });
  expect((await sync('repo')).out).toContain('Nothing new for shop');
  env['GIT_TRACE'] = at('trace');
  expect((await sync('repo')).out).toContain('Nothing new for shop');
  expect(readFileSync(at('trace'), 'utf8')).not.toContain('pack-objects');
  expect(cli.cluster.store.writes).toBe(writes);
});

test('an undone commit stays undone, also if it was first applied by hand [nightly]', async () => {
  await sync('repo');
  commit({ 'units/a.service': service(2) });
  await cli.musterctl('apply', '--yes', '--no-block', 'repo/units');
  await sync('repo');
  await cli.musterctl('rollout', 'undo', '--no-block', 'shop', '1');
  await sync('repo');
  expect(revision()).toBe(3);
  git('reset', '--hard', 'HEAD~');
  commit({ 'units/a.service': service(3) });
  await sync('repo');
  expect(revision()).toBe(4);
});

describe('a commit with a handler of OnFailure=', () => {
  const files = {
    'units/a.service': `[Unit]\nOnFailure=page.service\n${service(1)}`,
    'units/page.service': service(2),
  };

  test('is applied again when muster.yaml launches the handler', async () => {
    commit(files);
    await sync('repo');
    commit({ 'units/muster.yaml': 'project: shop\nunits: { page: launched }' });
    expect((await sync('repo')).out).toContain('Revision 2 of shop is being rolled out');
  });

  test('stays undone if 0.6.0 has synced it', async () => {
    await sync('repo');
    // With this line, musterctl sends what 0.6.0 sent without it.
    commit({ ...files, 'units/muster.yaml': 'project: shop\nunits: { page: launched }' });
    await sync('repo');
    await cli.musterctl('rollout', 'undo', '--no-block', 'shop', '1');
    commit({ 'units/muster.yaml': 'project: shop\n' });
    for (const cache of ['cold', 'warm'])
      expect([cache, (await sync('--reset', 'repo')).out]).toEqual([
        cache,
        expect.stringContaining('the rollback stays'),
      ]);
    expect(revision()).toBe(3);
  });
});

// This cluster has no leader, so no unit is created. drift.sim.test.ts has changes of units.
test('an apply by hand is named, and --reset undoes it once [nightly]', async () => {
  await sync('repo');
  writeFileSync(at('repo/units/a.service'), service(2));
  await cli.musterctl('apply', '--yes', '--no-block', 'repo/units');
  expect((await sync('repo')).out.split('\n')).toEqual([
    `Nothing new for shop in ${git('rev-parse', '--short=7', 'HEAD')}, but the cluster differs from it:`,
    '  a.service: different in revision 2',
    '`sync --reset` reverts what was changed by hand.',
    '',
  ]);
  const uncached = await cli.musterctl('sync', '-o', 'json', '--path', 'units', 'repo');
  expect(JSON.parse(uncached.out)).toMatchObject({
    result: 'unchanged',
    drift: { cause: 'by-hand', units: [{ unit: 'a.service' }] },
  });
  expect((await sync('--reset', 'repo')).out).toContain('Revision 3 of shop is being rolled out');
  expect((await sync('--reset', 'repo')).out).toMatch(/^Nothing new for shop in \w+\.\n$/);
  expect(revision()).toBe(3);
});

test('each run without news says why the rollout is stuck', async () => {
  cli.cluster.behaviour = () => 'is-unplaced';
  commit({ 'units/a.service': `${service(1)}[X-Fleet]\nMachineMetadata=gpu=yes\n` });
  await sync('repo');
  // This cluster has no leader that would write the revision's unit.
  const { projectRevisions, files } = (await cli.cluster.units.cluster()).snapshot();
  const hash = projectRevisions.get('shop')?.get(1)?.units.get('a.service')?.hash ?? '';
  const owner = { origin: { by: 'ci' }, project: { name: 'shop', revision: 1 } };
  const set = { ...owner, hash, file: files.get(hash) ?? '', restarts: 0 };
  await cli.cluster.units.write([
    { name: 'a.service', expect: 0, set: { ...set, desiredState: 'launched' } },
  ]);
  const leader = { machine: m1, apiUrl: null, recordVersion };
  cli.cluster.store.put('/muster/leader', JSON.stringify(leader));
  expect(await sync('repo')).toMatchObject({
    status: 0,
    err: expect.stringMatching(/^warning: shop is stuck at revision 1: a\.service: .*gpu.*\n$/),
  });
  expect(JSON.parse((await sync('-o', 'json', 'repo')).out)).toMatchObject({
    result: 'unchanged',
    rollout: { state: 'stuck', stuckAt: { code: 'blocked' } },
  });
});

test('--reset leaves an undo alone', async () => {
  await sync('repo');
  commit({ 'units/a.service': service(2) });
  await sync('repo');
  await cli.musterctl('rollout', 'undo', '--no-block', 'shop', '1');
  expect((await sync('--reset', '--prune', 'repo')).out).toContain('the rollback stays');
  expect(revision()).toBe(3);
});

test('--reset does not bring an undone commit back after a correction by hand [nightly]', async () => {
  const applyByHand = async (seconds: number): Promise<void> => {
    writeFileSync(at('repo/units/a.service'), service(seconds));
    await cli.musterctl('apply', '--yes', '--no-block', 'repo/units');
  };
  await sync('repo');
  commit({ 'units/a.service': service(2) });
  await sync('repo');
  await cli.musterctl('rollout', 'undo', '--no-block', 'shop', '1');
  await applyByHand(3);
  expect((await sync('--reset', 'repo')).out).toContain('the rollback stays');
  expect(revision()).toBe(4);
  // The undo does not count for a later commit.
  commit({ 'units/a.service': service(4) });
  await sync('repo');
  await applyByHand(5);
  expect((await sync('--reset', 'repo')).out).toContain('Revision 7 of shop');
});

test('a tag or a commit is followed instead of a branch', async () => {
  const first = git('rev-parse', 'HEAD');
  commit({ 'units/a.service': service(2) });
  git('tag', '-a', '-m', 'a release', 'v1');
  const tagged = git('rev-parse', 'HEAD');
  commit({ 'units/a.service': service(3) });
  const result = async (...args: string[]): Promise<unknown> =>
    JSON.parse((await sync('-o', 'json', ...args, 'repo')).out);
  expect(await result('--commit', first)).toMatchObject({ result: 'begun', commit: first });
  expect(await result('--tag', 'v1')).toMatchObject({ result: 'begun', commit: tagged });
  env['GIT_TRACE'] = at('trace');
  expect(await result('--tag', 'v1')).toMatchObject({ result: 'unchanged', commit: tagged });
  expect(readFileSync(at('trace'), 'utf8')).not.toContain('pack-objects');
  git('tag', '--force', 'v1');
  expect(await result('--tag', 'v1')).toMatchObject({ commit: git('rev-parse', 'HEAD') });
  expect(await sync('--branch', 'v1', 'repo')).toMatchObject(failure('--tag follows it'));
  expect((await sync('--commit', first.slice(0, 7), 'repo')).err).toContain('the full id');
});

test('the repository may have another hash function than the default of git', async () => {
  env['GIT_DEFAULT_HASH'] = 'sha256';
  expect(await sync('repo')).toMatchObject({ status: 0, err: '' });
  delete env['GIT_DEFAULT_HASH'];
  rmSync(at('repo/.git'), { recursive: true });
  git('init', '-b', 'main', '--object-format=sha256');
  commit({ 'units/a.service': service(2) });
  expect(await sync('repo')).toMatchObject({ status: 0, err: '' });
  expect(revision()).toBe(2);
});

test.each([
  ['units/b.service:2', '[Service]\nwrong\n'],
  ['Git LFS', 'version https://git-lfs.github.com/spec/v1\noid sha256:00\n'],
  ['out of the repository', '-> ../../outside.service'],
  ['out of the repository', '-> ABSOLUTE'],
  ['too many levels', '-> b.service'],
])('a commit is refused with "%s"', async (text, content) => {
  writeFileSync(at('outside.service'), service(9));
  commit({ 'units/b.service': content.replace('ABSOLUTE', at('outside.service')) });
  expect(await sync('repo')).toMatchObject(failure(text));
  expect(revision()).toBeUndefined();
});

test('hooks, filters and submodules are not run, and a submodule in the path is named', async () => {
  const marker = `touch ${at('ran')}`;
  mkdirSync(at('hooks'));
  for (const hook of ['reference-transaction', 'post-checkout'])
    writeFileSync(at(`hooks/${hook}`), `#!/bin/sh\n${marker}\n`, { mode: 0o755 });
  writeFileSync(
    at('.gitconfig'),
    `[filter "x"]\nsmudge=${marker}\n[core]\nhooksPath=${at('hooks')}\n[submodule]\nrecurse=true\n[protocol]\nallow=always\n`,
  );
  commit({
    '.gitattributes': '* filter=x\n',
    '.gitmodules': `[submodule "sub"]\npath=sub\nurl=ext::${marker}\n`,
  });
  git('update-index', '--add', '--cacheinfo', `160000,${git('rev-parse', 'HEAD')},sub`);
  git('commit', '-m', 'a submodule');
  expect(await sync('--path', 'sub/more', 'repo')).toMatchObject(failure('sub is a submodule'));
  expect((await sync('repo')).status).toBe(0);
  expect((await sync('--', `--upload-pack=${marker}`)).status).toBe(1);
  expect(existsSync(at('ran'))).toBe(false);
});

test('--signed takes only commits with an accepted signature', async () => {
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', at('key')]);
  writeFileSync(at('.gitconfig'), `[gpg "ssh"]\nallowedSignersFile=${at('signers')}\n`);
  writeFileSync(at('signers'), '');
  expect(await sync('--signed', 'repo')).toMatchObject(failure('has no signature'));
  git('-c', 'gpg.format=ssh', 'commit', '--amend', '--no-edit', `-S${at('key')}`);
  expect(await sync('--signed', 'repo')).toMatchObject(failure('has no signature'));
  writeFileSync(at('signers'), `* ${readFileSync(at('key.pub'), 'utf8')}`);
  expect((await sync('--signed', 'repo')).status).toBe(0);
});

/** Replaces ssh by a script, whose second argument is the command for the server. */
function serveWith(script: string): void {
  writeFileSync(at('ssh'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  env = { ...env, GIT_SSH: at('ssh'), GIT_SSH_VARIANT: 'simple' };
}

test('of two runs at once, the slower one with the older commit is refused', async () => {
  // The first connection only lists the branch.
  serveWith(
    'sh -c "$2"; mkdir listed && exit; touch fetched; until [ -e go ]; do sleep 0.05; done',
  );
  const slow = sync('server:repo');
  await until('the first fetch', () => existsSync(at('fetched')));
  commit({ 'units/a.service': service(2) });
  await sync('repo');
  writeFileSync(at('go'), '');
  expect(await slow).toMatchObject(
    failure(`revision 1 from ${git('rev-parse', '--short=7', 'HEAD')}`),
  );
  expect(revision()).toBe(1);
});

test('failures of git are one line with the cause, and without passwords', async () => {
  expect(await sync('--branch', 'none', 'repo')).toMatchObject(failure('refs/heads/none'));
  serveWith('echo "Permission denied (publickey)." >&2; exit 255');
  expect((await sync('server:repo')).err).toMatch(
    /^error: cannot fetch server:repo: Permission denied \(publickey\)\. .*Deploy keys.*\n$/,
  );
  serveWith('sleep 600');
  expect(await sync('--timeout', '1', 'server:repo')).toMatchObject(failure('took too long'));
  env['GIT_ALLOW_PROTOCOL'] = 'file';
  expect(await sync('https://user:secret@git.example/shop')).toMatchObject(
    failure('cannot fetch https://***@git.example/shop:'),
  );
  env['PATH'] = cli.dir;
  expect(await sync('repo')).toMatchObject(failure('git cannot be run'));
});

test.each([
  ['remote: ERROR: No such project.', 'remote: \nremote: ====\nREASON\nremote: ====\nremote: '],
  ['remote: This key is blocked.', 'remote: \nremote: ====\nREASON\nremote: ====\nremote: '],
  ['fatal: detected dubious ownership', 'REASON\nTo add an exception, call:\n\n\tgit config'],
])('the reason "%s" is found among other lines', async (reason, lines) => {
  serveWith(`echo '${lines.replace('REASON', reason)}' >&2; exit 1`);
  expect((await sync('server:repo')).err).toBe(`error: cannot fetch server:repo: ${reason}\n`);
});

test('a pattern follows the highest version, and leaves out release candidates', async () => {
  expect(await sync('--tag', 'v*', 'repo')).toMatchObject(failure('* stands for a version'));
  for (const [i, tag] of ['v1.10.0', 'v1.9.1', 'v2.0.0-rc1'].entries()) {
    commit({ 'units/a.service': service(2 + i) });
    git('tag', '-a', '-m', 'a release', tag);
  }
  expect(JSON.parse((await sync('-o', 'json', '--tag', 'v*', 'repo')).out)).toMatchObject({
    result: 'begun',
    commit: git('rev-parse', 'v1.10.0^{}'),
  });
});

test.each([
  [[], { isAtomic: true, isAtomicByDefault: true }],
  [['--atomic'], { isAtomic: true }],
  [['--no-atomic'], {}],
])('with %j, the leader is told %j', async (flags, marks) => {
  expect((await sync(...flags, 'repo')).status).toBe(0);
  const snapshot = (await cli.cluster.units.cluster()).snapshot();
  const { isAtomic, isAtomicByDefault } = snapshot.projectRevisions.get('shop')?.get(1) ?? {};
  expect({ isAtomic, isAtomicByDefault }).toEqual(marks);
});

test('a changed variable is deployed at once, but brings no undone commit back', async () => {
  const compose = (tag: number) => ({
    'compose.yaml': `name: shop\nservices:\n  web:\n    image: registry.test/web:${tag}\n    environment: { MODE: "\${MODE}" }\n`,
  });
  const syncWith = (MODE: string, more = {}) =>
    cli.run('musterctl', ['sync', 'repo'], { ...env, MODE, ...more });
  commit(compose(1));
  await syncWith('a');
  expect((await syncWith('b')).out).toContain('Revision 2 of shop');

  commit(compose(2));
  await syncWith('b');
  await cli.musterctl('rollout', 'undo', '--no-block', 'shop', '2');
  expect((await syncWith('c')).out).toContain('the rollback stays');
  expect((await syncWith('c', { GIT_TRACE: at('trace') })).out).toContain('the rollback stays');
  expect(readFileSync(at('trace'), 'utf8')).not.toContain('pack-objects');
  expect(revision()).toBe(4);
});

describe('files that git ignores', () => {
  const applyWorkingTree = () => cli.musterctl('apply', '--yes', '--no-block', 'repo/units');

  beforeEach(async () => {
    await cli.bundleReplicas.pick(m1);
    commit({
      'units/a.service': `${service(1)}[X-Fleet]\nFiles=../app:/srv/app\n`,
      '.gitignore': 'node_modules/\r\n',
      'app/public/.gitignore': '/*.js\n',
      'app/public/built.js': 'built',
      'app/node_modules/pg/index.js': 'installed',
      'app/old.js': 'source',
    });
  });

  test('are not taken away after an apply, unless .musterignore names them', async () => {
    await sync('repo');
    await applyWorkingTree();
    git('rm', 'app/old.js');
    commit({});
    const refusal =
      '2 files that an apply has shipped and git ignores, such as app/node_modules/pg';
    expect(await sync('repo')).toMatchObject(failure(refusal));
    expect(revision()).toBe(2);
    commit({ 'app/.musterignore': 'node_modules\nbuilt.js\n' });
    expect((await sync('repo')).out).toContain('Revision 3 of shop');
  });

  test('are taken away with --force, and by a commit if an earlier commit had them', async () => {
    await applyWorkingTree();
    git('add', '--force', 'app/public/built.js');
    commit({});
    expect(await sync('repo')).toMatchObject(failure('lacks 1 file'));
    expect((await sync('--force', 'repo')).out).toContain('Revision 2 of shop');
    git('rm', 'app/public/built.js');
    commit({});
    expect((await sync('repo')).out).toContain('Revision 3 of shop');
  });
});
