// needs: apt
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { InstallScope, PackageReport, PackageUpdates } from '@muster/core';
import { AptRepository, fileServer } from '@muster/lab/fixtures/apt-repository';
import { runProgram } from '@muster/systemd';
import { Apt } from '@muster/updates';

/*
 * The real apt and dpkg manage a directory here. The lab tests cover the transient units.
 * TEST_APT_BIN names a directory with apt-get, apt-cache and apt-config of another version.
 */

jest.setTimeout(180_000);

let base: string;
let server: ChildProcess;
let repository: AptRepository;
let env: Record<string, string>;
let frozenAt = 0;
let choices: Pick<PackageUpdates, 'skipped' | 'release'>;

const aptIn = (bootId: string): Apt =>
  new Apt({ bootId, env, directory: join(base, 'copy'), logs: join(base, 'logs', bootId) });

async function sh(command: string): Promise<string> {
  const { status, stdout, errorText } = await runProgram(['sh', '-ec', command], {
    env,
    timeoutMs: 60_000,
  });
  if (status !== 0) throw new Error(`${command}: ${errorText}`);
  return stdout.trim();
}

const installed = (): Promise<string> =>
  sh(
    "dpkg-query -W -f '${db:Status-Status} ${Package}=${Version}\\n' | sed -n 's/^installed //p' | xargs",
  );

async function have(...names: string[]): Promise<void> {
  for (const name of names) await repository.publish(name, '1');
  await sh(
    `cd ${repository.directory}/stable; dpkg -i ${names.map((name) => `${name}.deb`).join(' ')}`,
  );
}

async function freeze(
  scope: InstallScope = 'all',
  watched: string[] = [],
): Promise<PackageReport | null> {
  frozenAt += 1;
  await aptIn('boot').freeze(frozenAt, scope, choices);
  return aptIn('boot').report(frozenAt, watched);
}

async function install(boot = 'boot'): Promise<PackageReport | null> {
  await aptIn(boot).install(frozenAt);
  return aptIn(boot).report(frozenAt, []);
}

async function planned(scope: InstallScope): Promise<string> {
  const report = await freeze(scope);
  return (
    report?.error ?? report?.plan.map(({ name, to }) => `${name}=${to}`).join(' ') ?? 'no report'
  );
}

function pin(packages: string, what: string, priority: number): void {
  writeFileSync(
    join(base, 'root/etc/apt/preferences'),
    `Package: ${packages}\nPin: ${what}\nPin-Priority: ${priority}\n`,
  );
}

const security = { suite: 'stable-security' } as const;

beforeEach(async () => {
  choices = {};
  base = mkdtempSync(join(tmpdir(), 'muster-apt-'));
  const root = join(base, 'root');
  const folders =
    'etc/apt/apt.conf.d etc/apt/preferences.d var/lib/dpkg var/lib/apt var/cache/apt var/log/apt ../bin';
  for (const folder of folders.split(' ')) mkdirSync(join(root, folder), { recursive: true });
  repository = new AptRepository(join(base, 'repository'));
  server = spawn(process.execPath, [
    '-e',
    fileServer,
    '--',
    repository.directory,
    '127.0.0.1',
    '0',
  ]);
  const [port] = await once(server.stdout ?? server, 'data');
  const files = {
    'root/var/lib/dpkg/status': '',
    'root/etc/os-release': 'ID=debian\nVERSION_CODENAME=trixie\n',
    'root/etc/apt/sources.list': repository.sources(`http://127.0.0.1:${Number(port)}`),
    'apt.conf': `Dir "${root}"; Dir::State::Status "${root}/var/lib/dpkg/status"; APT::Sandbox::User "root";
      DPkg::Options { "--root=${root}"; "--log=${root}/log"; }; DPkg::Inhibit-Shutdown "false";`,
    'bin/systemctl': '#!/bin/sh\necho inactive; echo inactive',
    'bin/systemd-run': '#!/bin/sh\nwhile [ "$1" != -- ]; do shift; done; shift; "$@" || true',
    'bin/sync': '#!/bin/sh',
  };
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(base, name), text, { mode: 0o755 });
  env = {
    PATH: `${base}/bin:${process.env['TEST_APT_BIN'] ?? '/usr/bin'}:/usr/sbin:/usr/bin:/sbin:/bin`,
    APT_CONFIG: join(base, 'apt.conf'),
    DPKG_ROOT: root,
    DPKG_ADMINDIR: join(root, 'var/lib/dpkg'),
    DPKG_FORCE: 'not-root,script-chrootless,downgrade',
  };
  if ((await installed()) !== '') throw new Error('dpkg sees the packages of this computer');
});

afterEach(async () => {
  server.kill();
  await once(server, 'close');
  rmSync(base, { recursive: true });
});

test('the frozen versions are installed, although the archive has replaced them', async () => {
  await have('app', 'held', 'later-held', 'rival', 'remover');
  await repository.publish('library', '1');
  await repository.publish('app', '2', { control: 'Depends: library' });
  await repository.publish('remover', '2', { control: 'Conflicts: rival' });
  for (const name of ['held', 'later-held']) await repository.publish(name, '2');
  await sh('apt-mark hold held');
  expect(await aptIn('boot').report(frozenAt + 1, [])).toBeNull();
  expect(await freeze('all', ['app'])).toEqual({
    frozenAt,
    state: 'ready',
    plan: [
      { name: 'app', from: '1', to: '2' },
      { name: 'later-held', from: '1', to: '2' },
      { name: 'library', to: '1' },
    ],
    keptBack: ['held', 'remover'],
    versions: { app: '1' },
  });

  await repository.publish('app', '3');
  await sh('apt-mark hold later-held');
  expect(await install()).toMatchObject({ state: 'installed' });
  expect(await installed()).toBe('app=2 held=1 later-held=1 library=1 remover=1 rival=1');
  expect(await sh('apt-mark showauto')).toBe('library');
  expect(await aptIn('next').report(frozenAt, [])).toMatchObject({ state: 'booted' });
});

test('install=security takes a security update that a later version hides, and nothing else', async () => {
  await have('app', 'other');
  await repository.publish('app', '2', { suite: 'stable-security' });
  for (const name of ['app', 'other']) await repository.publish(name, '3');
  const first = await freeze('security');
  expect(first).toMatchObject({ plan: [{ name: 'app', to: '2', isSecurity: true }], keptBack: [] });
  expect(first?.securitySince).toBeGreaterThan(0);
  expect((await freeze('security'))?.securitySince).toBe(first?.securitySince);
  expect(await install()).not.toHaveProperty('securitySince');
  expect(await installed()).toBe('app=2 other=1');
});

test('a failing postinst is reported, and a new freeze with the fixed version repairs it', async () => {
  await have('app');
  await repository.publish('app', '2', {
    files: { '/DEBIAN/postinst': '#!/bin/sh\necho no disk; exit 1' },
  });
  await freeze();
  const error = expect.stringMatching(/package app .* post-installation script.*no disk/);
  expect(await install()).toMatchObject({ state: 'failed', error });
  expect(await freeze()).toMatchObject({ state: 'ready', plan: [{ name: 'app', to: '2' }] });
  await repository.publish('app', '3');
  await freeze();
  expect(await install()).toMatchObject({ state: 'installed' });
  expect(await installed()).toBe('app=3');
});

test.each(['preinst', 'postinst'])(
  'a new freeze repairs a dpkg that died in a %s',
  async (script) => {
    await have('app', 'other');
    const dying = `#!/bin/sh\n[ -e ${base}/died ] || { touch ${base}/died; kill -9 $PPID; }`;
    await repository.publish('app', '2', { files: { [`/DEBIAN/${script}`]: dying } });
    await repository.publish('other', '2');
    await freeze();
    await install();
    const error = 'a reboot has interrupted it';
    expect(await aptIn('next').report(frozenAt, [])).toMatchObject({ state: 'failed', error });
    expect(await freeze()).toMatchObject({ state: 'ready' });
    expect(await install('next')).toMatchObject({ state: 'installed' });
    expect(await installed()).toBe('app=2 other=2');
  },
);

test('a changed configuration file stays, and kernels that nothing needs go', async () => {
  const version = (text: string) => ({
    files: { '/etc/app.conf': text, '/DEBIAN/conffiles': '/etc/app.conf\n' },
  });
  await have('linux-image-1.0.0-1', 'linux-image-1.0.0-2', 'linux-image-1.0.0-3', 'unused');
  await repository.publish('app', '1', version('one'));
  await sh(
    `dpkg -i ${repository.directory}/stable/app.deb; apt-mark auto unused linux-image-1.0.0-1`,
  );
  writeFileSync(join(base, 'root/etc/app.conf'), 'mine');
  await repository.publish('app', '2', version('two'));
  await freeze();
  expect(await install()).toMatchObject({ state: 'installed' });
  expect(await installed()).toBe('app=2 linux-image-1.0.0-2=1 linux-image-1.0.0-3=1 unused=1');
  expect(readFileSync(join(base, 'root/etc/app.conf'), 'utf8')).toBe('mine');
});

test('the freeze fails if no source can be read, since the time of the first failure', async () => {
  await have('app');
  rmSync(repository.directory, { recursive: true });
  const first = await freeze();
  expect(first).toMatchObject({ state: 'unavailable', error: expect.stringMatching(/^E: /) });
  expect(first?.failingSince).toBeGreaterThan(0);
  expect((await freeze())?.failingSince).toBe(first?.failingSince);
  await new AptRepository(repository.directory).publish('app', '1');
  expect(await freeze()).toEqual({ frozenAt, state: 'ready', plan: [], keptBack: [] });
});

test('the packages of a local mirror are frozen too', async () => {
  const sources = repository.sources(`file:${repository.directory}`);
  writeFileSync(join(base, 'root/etc/apt/sources.list'), sources);
  await have('app');
  await repository.publish('app', '2');
  await freeze();
  await repository.publish('app', '3');
  expect(await install()).toMatchObject({ state: 'installed' });
  expect(await installed()).toBe('app=2');
});

test('a dead source is left out and reported, and no other source replaces its packages', async () => {
  await have('app', 'vendor');
  pin('vendor', 'release a=stable', 900);
  await repository.publish('vendor', '2');
  await sh('apt-get update');
  for (const name of ['app', 'vendor']) await repository.publish(name, '3', security);
  rmSync(join(repository.directory, 'stable'), { recursive: true });
  expect(await planned('security')).toBe('app=3');
  expect(await freeze()).toMatchObject({
    plan: [{ name: 'app' }],
    keptBack: ['vendor'],
    sourceError: expect.stringMatching(/stable\/ Packages: 404/),
    failingSince: expect.any(Number),
  });
  await install();
  expect(await installed()).toBe('app=3 vendor=1');
});

test('a source of low priority does not stand in for one that was never read', async () => {
  await have('app');
  await repository.publish('app', '2', security);
  pin('*', 'release a=stable-security', 100);
  rmSync(join(repository.directory, 'stable'), { recursive: true });
  expect(await freeze()).toMatchObject({ state: 'ready', plan: [], keptBack: ['app'] });
});

test("a new label is accepted at once, and a new origin once the system's apt has it", async () => {
  await have('app');
  await freeze();
  repository.releaseLines.set('stable', 'Origin: Test\nLabel: New\nSuite: stable');
  await repository.publish('app', '2');
  expect(await planned('all')).toBe('app=2');
  await install();
  repository.releaseLines.set('stable', 'Origin: New\nLabel: New\nSuite: stable');
  await repository.publish('app', '3');
  expect(await freeze()).toMatchObject({
    plan: [],
    sourceError: expect.stringContaining('Origin'),
  });
  await sh('apt-get update --allow-releaseinfo-change');
  expect(await freeze()).toEqual({
    frozenAt,
    state: 'ready',
    plan: [{ name: 'app', from: '2', to: '3' }],
    keptBack: [],
  });
});

test('install=security takes point releases, respects pins, and ignores the next release', async () => {
  const name = (suite: 'stable' | 'stable-security', codename: string) =>
    repository.releaseLines.set(suite, `Origin: Debian\nSuite: ${suite}\nCodename: ${codename}`);
  name('stable', 'trixie');
  name('stable-security', 'trixie-security');
  await have('app', 'point');
  await repository.publish('app', '1.0', security);
  await repository.publish('point', '2');
  expect(await planned('security')).toBe('app=1.0 point=2');
  pin('*', 'release n=trixie', 990);
  expect(await planned('security')).toBe('app=1.0 point=2');
  pin('*', 'release n=trixie-security', 50);
  expect(await planned('security')).toBe('point=2');
  pin('app', 'version 1', 600);
  expect(await planned('security')).toBe('point=2');
  name('stable-security', 'forky-security');
  await repository.index();
  await sh('apt-get update');
  expect(await planned('security')).toContain('needs a source for this release');
});

test('a security update gets its dependencies from any suite, and withheld ones are listed', async () => {
  await have('app', 'held', 'old', 'remover');
  await repository.publish('app', '2', { ...security, control: 'Depends: new (= 2), old (>= 3)' });
  await repository.publish('app', '3', { control: 'Depends: new (= 3)' });
  await repository.publish('remover', '2', { ...security, control: 'Conflicts: held' });
  await repository.publish('old', '1', security);
  for (const name of ['new', 'held']) await repository.publish(name, '2', security);
  for (const name of ['new', 'old']) await repository.publish(name, '3');
  await sh('apt-mark hold held');
  expect(await freeze('security')).toMatchObject({ keptBack: ['held', 'remover'] });
  expect(await install()).toHaveProperty('securitySince');
  expect(await installed()).toBe('app=2 held=1 new=2 old=3 remover=1');
});

test('a phased update waits, and is not listed as left out', async () => {
  await have('app');
  await repository.publish('app', '2', { control: 'Phased-Update-Percentage: 10' });
  expect(await freeze()).toMatchObject({ state: 'ready', plan: [], keptBack: [] });
});

test.each(['all', 'security'] as const)(
  'with install=%s, a skipped version and what needs it wait for a later one',
  async (scope) => {
    await have('app', 'libssl', 'other');
    await repository.publish('libssl', '1:2+b1', { ...security, control: 'Source: ssl (2)' });
    await repository.publish('app', '2', { ...security, control: 'Depends: libssl (>= 2)' });
    await repository.publish('other', '2', security);
    choices = { skipped: [{ source: 'ssl', version: '1:2+b1' }] };
    expect(await freeze(scope)).toMatchObject({ keptBack: ['app', 'libssl'] });
    expect(await install()).toHaveProperty('securitySince');
    expect(await installed()).toBe('app=1 libssl=1 other=2');
    await repository.publish('libssl', '1:2+b10', { ...security, control: 'Source: ssl (2)' });
    expect((await freeze(scope))?.plan).toMatchObject([
      { name: 'app' },
      { name: 'libssl', source: 'ssl' },
    ]);
  },
);

test('the next release needs a confirmation, even if base-files is held', async () => {
  const publish = (version: string, codename: string) =>
    repository.publish('base-files', version, {
      files: { '/usr/lib/os-release': `VERSION_CODENAME=${codename}\n` },
    });
  await have('base-files');
  await publish('13.1', 'trixie');
  expect(await planned('all')).toBe('base-files=13.1');
  await publish('14', 'forky');
  await sh('apt-mark hold base-files');
  expect(await planned('all')).toContain('release=forky');
  await sh('apt-mark unhold base-files');
  choices = { release: 'forky' };
  expect(await planned('all')).toBe('base-files=14');
});

test("the next release's security suite is left out until that release is confirmed", async () => {
  repository.releaseLines.set(
    'stable-security',
    'Origin: Debian\nSuite: stable-security\nCodename: forky-security',
  );
  await have('app');
  await repository.publish('app', '2');
  await repository.publish('app', '3', security);
  expect(await freeze()).toMatchObject({
    plan: [{ to: '2' }],
    sourceError: expect.stringContaining('forky-security'),
  });
  choices = { release: 'forky' };
  expect(await planned('all')).toBe('app=3');
});

test('GRUB is left out while it is set up for a disk that does not exist', async () => {
  await have('app', 'grub-common', 'grub-pc');
  await repository.publish('app', '2');
  for (const name of ['grub-common', 'grub-pc'])
    await repository.publish(name, '2', { control: 'Source: grub2' });
  await sh(
    `cd ${base}; mkdir -p root/boot/grub/i386-pc; touch root/boot/grub/i386-pc/core.img sda`,
  );
  writeFileSync(
    join(base, 'bin/debconf-show'),
    `#!/bin/sh\necho '* grub-pc/install_devices: ${base}/sda, ${base}/sdb'`,
    { mode: 0o755 },
  );
  expect(await freeze()).toMatchObject({
    plan: [{ name: 'app' }],
    keptBack: ['grub-common', 'grub-pc'],
    grubNeedsDisk: true,
  });
  writeFileSync(join(base, 'sdb'), '');
  expect(await planned('all')).toBe('app=2 grub-common=2 grub-pc=2');
});

test('the files of 0.4.0 can be installed, and later changes by hand are reported', async () => {
  const names = ['down', 'gone', 'up'];
  await have(...names);
  for (const name of names) await repository.publish(name, '2');
  await freeze();
  await sh(`cd ${base}/copy; rm preferences source-packages available allowed excluded`);
  expect(await install()).toMatchObject({ state: 'installed' });
  await have('down');
  await repository.publish('up', '3');
  await sh(`dpkg -r gone; dpkg -i ${repository.directory}/stable/up.deb`);
  expect(await aptIn('next').report(frozenAt, names)).toMatchObject({
    versions: { down: '1', up: '3' },
    reverted: ['down', 'gone'],
  });
});
