// lab: 85 s
// needs: git root:trixie
import { execFile, execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { Cluster } from '@muster/lab/cluster';
import { putFiles, untilPrinted } from '@muster/lab/fixtures/podman-cluster';
import { longLease } from '@muster/lab/lab';
import { writeFiles } from '@muster/project-files/testing/write-files';

// The tests share one project, and build on each other.

jest.setTimeout(240_000);

let cluster: Cluster;

/** The output differs each time, as that of most real builds does. */
const buildScript = `set -e
test -e "$BUILD_CACHE/library" || { echo installing; echo library >"$BUILD_CACHE/library"; }
mkdir dist
cp -l "$BUILD_CACHE/library" dist
echo "$(cat main.txt) $PUBLIC_NAME" >dist/page
date +%N >dist/stamp
`;
const unit = (lines = ''): string =>
  `[Service]\nExecStart=/bin/sleep infinity\nEnvironmentFile=-/run/credstore/shop-env\n${lines}\n[X-Fleet]\nMinReadySec=0\nFiles=../dist:/srv/shop\n`;
const settings = (command: string): string =>
  `project: shop\nbuild:\n  command: ${command}\n  files: [build.sh:/srv/build.sh]\n  variables: [PUBLIC_*]\n`;

const sh = (command: string): Promise<string> =>
  cluster.lab.sh(1, `cd /root/shop || exit; ${command}`);
const ctl = (args: string): Promise<string> => sh(`musterctl ${args} 2>&1; echo "status $?"`);
const apply = (flags = ''): Promise<string> => ctl(`apply --yes ${flags} units`);
const put = (files: Record<string, string>): Promise<void> =>
  putFiles(
    cluster.lab,
    1,
    Object.fromEntries(Object.entries(files).map(([name, text]) => [`/root/shop/${name}`, text])),
  );
const shipped = '/proc/$(systemctl show -P MainPID shop)/root/srv/shop';
const page = (): Promise<string> => sh(`cat ${shipped}/page`);

beforeAll(async () => {
  cluster = await Cluster.up(1, { system: 'trixie', ...longLease });
  await put({
    'units/muster.yaml': settings('sh /srv/build.sh'),
    'units/build.sh': buildScript,
    'units/shop.service': unit(),
    '.gitignore': 'node_modules\n',
    'main.txt': 'one',
  });
  await ctl('env set shop PUBLIC_NAME=Shop PASSWORD=hidden-value');
});
afterAll(() => cluster?.lab.down());

test('apply builds what plan has announced, and only once', async () => {
  expect(await ctl('lint units')).toMatch(/status 0$/);
  const plan = await ctl('plan --exit-code units');
  expect(plan).toMatch(/\/srv\/shop: will be built[^]*status 4$/);
  expect(await sh('ls /var/cache/private/muster-build 2>/dev/null || true')).toBe('');

  const id = /^Plan (\w+):/m.exec(plan)?.[1];
  expect(await ctl(`apply --plan ${id} units`)).toMatch(/installing[^]*status 0$/);
  expect(await page()).toBe('one Shop');
  expect(await ctl('list-unit-files')).not.toContain('build_');

  await sh(
    'cp -R . ../copy && mkdir ../copy/node_modules && echo mac >../copy/node_modules/a.node',
  );
  expect(await ctl('apply --yes ../copy/units')).toMatch(/^Project shop.*\nNothing to do/);
});

test('a changed source or variable is built with the cache, and a changed unit or an undo is not', async () => {
  await put({ 'main.txt': 'two' });
  await ctl('env set shop PUBLIC_NAME=Store');
  expect(await apply()).not.toContain('installing');
  expect(await page()).toBe('two Store');

  await ctl('env set shop PASSWORD=other-hidden-value');
  await put({ 'units/shop.service': unit('TemporaryFileSystem=/srv/shop/tmp') });
  expect(await apply()).toMatch(/^Project shop, revision 3[^]*status 0$/);

  expect(await ctl('rollout undo shop 1')).toMatch(/^Project shop, revision 4[^]*status 0$/);
  expect(await page()).toBe('one Shop');
});

test('--rebuild starts with an empty cache, and its output is the one that stays', async () => {
  expect(await apply('--rebuild')).toMatch(/installing[^]*status 0$/);
  expect(await ctl('plan --exit-code units')).toMatch(/Nothing to do.\nstatus 0$/);
});

test("the build sees neither muster's socket and keys, nor other files and variables", async () => {
  await sh('mkdir -p /var/cache/private/muster-build/other /var/cache/sync');
  const paths = [
    '/run/muster/muster.sock',
    '/run/credstore/shop-env',
    '/var/lib/muster/files',
    '/var/cache/private/muster-build/other',
    '/var/cache/sync',
    '/root/shop',
    await sh(`echo ${shipped}`),
  ].join(' ');
  await sh(`ls -d ${paths}`);
  await ctl('env set shop PUBLIC_TOKEN="hidden-value of the build"');
  await put({
    'units/muster.yaml': settings('sh look.sh'),
    'look.sh': `echo "user $(id -u)"; for path in ${paths}; do test -e $path && echo "sees $path"; done
      cat /proc/*/environ 2>/dev/null | tr '\\0' '\\n' | grep -E 'PUBLIC_|PASSWORD'; exit 3`,
  });
  const revision = await ctl('rollout history shop -o json');

  const output = await apply();
  expect(output).toMatch(/user [1-9]\d*\n[^]*PUBLIC_NAME=Store[^]*failed with status 3\nstatus 1$/);
  expect(output).toContain('PUBLIC_TOKEN=***\n');
  expect(output).not.toMatch(/sees |hidden-value/);
  expect((await ctl('rollout history shop -o json')).match(/"number": \d+/g)).toEqual(
    revision.match(/"number": \d+/g),
  );
});

test('a link in the output is not followed', async () => {
  await sh('install -d -m 700 /opt/closed && echo root-only >/opt/closed/key');
  await put({ 'units/muster.yaml': settings('ln -s /opt/closed dist') });
  expect(await apply()).toMatch(/dist is a link out of the build.*\nstatus 1$/);

  await put({ 'units/muster.yaml': settings('mkdir dist; ln -s /opt/closed/key dist/page') });
  expect(await apply()).toMatch(/status 0$/);
  expect(await sh(`readlink ${shipped}/page`)).toBe('/opt/closed/key');
  expect(await sh('grep -rl root-only /var/lib/muster/files || true')).toBe('');
});

test('a missing compiler is named with the command that installs it', async () => {
  await put({ 'units/muster.yaml': settings('gcc -o dist main.c; true') });
  expect(await apply()).toMatch(/musterctl setup \S+ --install gcc,[^]*status 1$/);
});

test('an undo during a build is not overwritten', async () => {
  const go = '/var/cache/private/muster-build/shop/cache/go';
  const command = `echo begun; until test -e ${go}; do sleep 0.1; done; cp main.txt dist`;
  await put({ 'units/muster.yaml': settings(command), 'units/shop.service': unit() });
  const output = await sh(`musterctl apply --yes units >/tmp/first 2>&1 &
    until grep -qs begun /tmp/first || ! kill -0 $!; do sleep 0.1; done
    musterctl rollout undo shop 1 >/dev/null; touch ${go}; wait; cat /tmp/first`);
  expect(output).toContain('project shop has changed since the plan');
  expect(await page()).toBe('one Shop');
});

test('sync builds a commit once, and does not repeat a failed build at once', async () => {
  const top = mkdtempSync(`${tmpdir()}/muster-builds-`);
  const commit = (main: string): void => {
    writeFiles(`${top}/repo`, {
      'units/muster.yaml': 'project: site\nbuild: mkdir dist; sh main.sh && date +%N >>dist/page\n',
      'units/site.service': unit(),
      'main.sh': main,
    });
    const git = 'git -c user.name=test -c user.email=test@example.org';
    execFileSync('sh', ['-c', `git init -q && git add -A && ${git} commit -qm change`], {
      cwd: `${top}/repo`,
    });
  };
  const run = (...args: string[]): Promise<string> =>
    new Promise((resolve) => {
      const words = ['dist/musterctl.cjs', '--endpoint', `unix:${cluster.at(1).socket}`, ...args];
      const env = { ...process.env, CACHE_DIRECTORY: top };
      execFile(process.execPath, words, { env }, (error, out, err) =>
        resolve(`${err}${out}status ${error?.code ?? 0}`),
      );
    });
  const sync = () => run('sync', '--path', 'units', `${top}/repo`);

  try {
    commit('echo one >dist/page');
    expect(await sync()).toMatch(/Building site[^]*Revision 1 of site is being rolled out/);
    expect(await sync()).toMatch(/^Nothing new for site in \w+\.\nstatus 0$/);
    expect(await run('apply', '--yes', `${top}/repo/units`)).toMatch(/Nothing to do.\nstatus 0$/);

    commit('exit 3');
    expect(await sync()).toMatch(/Building site[^]*status 1$/);
    const again = await sync();
    expect(again).toMatch(/the build has failed with status .* is built again in .*\nstatus 1$/);
    expect(again).not.toContain('Building site');
    // The sources stay the same, as they do when a commit only raises `memory:`.
    writeFiles(`${top}/repo`, { 'units/README': 'text' });
    commit('exit 3');
    expect(await sync()).toContain('Building site');

    commit('echo two >dist/page');
    expect(await sync()).toMatch(/Revision 2 of site is being rolled out/);
    await run('apply', '--yes', '--rebuild', `${top}/repo/units`);
    await run('rollout', 'undo', 'site', '1');
    execFileSync('sh', ['-c', 'rm sync-*.json'], { cwd: top });
    expect(await sync()).toMatch(/^Nothing new for site in \w+: the rollback stays.\nstatus 0$/);
  } finally {
    await run('destroy', '--yes', '--project', 'site');
    rmSync(top, { recursive: true });
  }
});

test('after an upgrade to the next release, neither the output nor the cache is used', async () => {
  await put({ 'units/muster.yaml': settings('sh /srv/build.sh') });
  expect(await apply()).toMatch(/status 0$/);
  // musterd reads the release once in each boot, and keeps it in this file.
  await sh(`sed -i --follow-symlinks 's/^VERSION_ID=.*/VERSION_ID=99/' /etc/os-release
    rm /run/muster/system.json; systemctl restart musterd`);
  const release = `musterctl list-machines -o json | grep -c '"release": *"99"'`;
  await untilPrinted(cluster.lab, 1, release, '1');

  expect(await apply()).toMatch(/installing[^]*status 0$/);
  expect(await ctl('plan --exit-code units')).toMatch(/Nothing to do.\nstatus 0$/);
});

const runs = "systemctl list-units --no-legend 'muster-run-*' | wc -l";
/** Starts an apply, and sends it a signal when its build has begun. */
const applyAndSignal = (signal: string): Promise<string> =>
  sh(`rm -f /tmp/log; musterctl apply --yes units >/tmp/log 2>&1 &
    until grep -qs begun /tmp/log || ! kill -0 $!; do sleep 0.1; done; kill -${signal} $!; wait; cat /tmp/log`);

test('the next apply attaches to the build of a killed musterctl', async () => {
  const cache = '/var/cache/private/muster-build/shop/cache';
  const wait = `until test -e ${cache}/attached; do sleep 0.1; done`;
  const command = `echo run >>${cache}/runs; echo begun; ${wait}; mkdir dist; cp ${cache}/runs dist/page`;
  await put({ 'units/muster.yaml': settings(command) });
  await applyAndSignal('KILL');

  const output = await sh(`musterctl apply --yes units >/tmp/second 2>&1 &
    until grep -qs begun /tmp/second || ! kill -0 $!; do sleep 0.1; done
    touch ${cache}/attached; wait; cat /tmp/second`);
  expect(output).toMatch(/is running already[^]*begun\nBuilt shop/);
  expect(await page()).toBe('run');
});

test('[nightly] a restart of the server repeats the build that it drives', async () => {
  const mark = '/var/cache/private/muster-build/shop/cache/restarted';
  const command = `test -e ${mark} || { touch ${mark}; echo begun; sleep infinity; }; mkdir dist; echo again >dist/page`;
  await put({ 'units/muster.yaml': settings(command) });
  const output = await sh(`musterctl apply --yes units >/tmp/third 2>&1 &
    until grep -qs begun /tmp/third || ! kill -0 $!; do sleep 0.1; done
    systemctl kill --kill-whom=main --signal=KILL musterd; wait; cat /tmp/third`);
  expect(output).toMatch(/is lost[^]*so it starts again[^]*Built shop/);
  expect(await page()).toBe('again');
});

test('SIGTERM cancels a build, and destroy cancels one whose musterctl is gone', async () => {
  await put({ 'units/muster.yaml': settings('echo begun; sleep infinity') });
  expect(await applyAndSignal('TERM')).not.toContain('may go on');
  await untilPrinted(cluster.lab, 1, runs, '0');

  await applyAndSignal('KILL');
  expect(await ctl('list-unit-files')).not.toContain('build_');
  expect(await sh(runs)).not.toBe('0');
  expect(await ctl('destroy --yes --project shop')).toMatch(/status 0$/);
  await untilPrinted(cluster.lab, 1, runs, '0');
  expect(await sh('ls -A /var/cache/private/muster-build/shop 2>/dev/null || true')).toBe('');
  expect(await ctl('list-unit-files')).not.toContain('.service');
});

test("[nightly] the machine removes the folder of a destroyed project's cache", async () => {
  const left = 'find /var/cache/private/muster-build /var/cache/muster-build -name shop';
  await untilPrinted(cluster.lab, 1, left, '');
});

test('a failed first build names the withheld variables, and leaves no working copy', async () => {
  await put({ 'units/muster.yaml': settings('exit 1').replace('shop', 'draft') });
  await ctl('env set draft API_URL=https://api.test');
  expect(await apply()).toMatch(/the build does not get API_URL\.[^]*status 1$/);

  expect(await sh('ls -A /var/cache/private/muster-build/draft')).toBe('cache\nhome\nos-release');
  expect(await ctl('destroy --yes --project draft')).toMatch(/no project draft.*\nstatus 1$/);
});

test('an apply that builds prints a generated deploy key', async () => {
  await put({
    'units/muster.yaml': settings('sh /srv/build.sh'),
    'units/shop.service': `${unit('LoadCredential=shop-key')}GenerateSecret=shop-key {sshkey}\n`,
    'main.txt': 'not built yet',
  });
  expect(await apply()).toMatch(/Built shop[^]*\nssh-ed25519 [^]*status 0$/);
});
