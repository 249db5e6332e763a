// needs: apt
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { AptRepository } from '@muster/lab/fixtures/apt-repository';
import {
  aptIn,
  box,
  freeze,
  have,
  install,
  installed,
  pin,
  planned,
  put,
  sh,
  useAptSandbox,
} from './testing/apt-sandbox.ts';

jest.setTimeout(180_000);
useAptSandbox();

const security = { suite: 'stable-security' } as const;

test('the frozen versions are installed, although the archive has replaced them', async () => {
  await have('app', 'held', 'later-held', 'rival', 'remover');
  await box.repository.publish('library', '1');
  await box.repository.publish('app', '2', { control: 'Depends: library' });
  await box.repository.publish('remover', '2', { control: 'Conflicts: rival' });
  for (const name of ['held', 'later-held']) await box.repository.publish(name, '2');
  await sh('apt-mark hold held');
  expect(await aptIn('boot').report(box.frozenAt + 1, [])).toBeNull();
  expect(await freeze('all', ['app'])).toEqual({
    frozenAt: box.frozenAt,
    state: 'ready',
    plan: [
      { name: 'app', from: '1', to: '2' },
      { name: 'later-held', from: '1', to: '2' },
      { name: 'library', to: '1' },
    ],
    keptBack: ['held', 'remover'],
    versions: { app: '1' },
  });

  await box.repository.publish('app', '3');
  await sh('apt-mark hold later-held');
  expect(await install()).toMatchObject({ state: 'installed' });
  expect(await installed()).toBe('app=2 held=1 later-held=1 library=1 remover=1 rival=1');
  expect(await sh('apt-mark showauto')).toBe('library');
  expect(await aptIn('next').report(box.frozenAt, [])).toMatchObject({ state: 'booted' });
});

test('install=security takes a security update that a later version hides, and nothing else', async () => {
  await have('app', 'other');
  await box.repository.publish('app', '2', { suite: 'stable-security' });
  for (const name of ['app', 'other']) await box.repository.publish(name, '3');
  const first = await freeze('security');
  expect(first).toMatchObject({ plan: [{ name: 'app', to: '2', isSecurity: true }], keptBack: [] });
  expect(first?.securitySince).toBeGreaterThan(0);
  expect((await freeze('security'))?.securitySince).toBe(first?.securitySince);
  expect(await install()).not.toHaveProperty('securitySince');
  expect(await installed()).toBe('app=2 other=1');
});

test('a failing postinst is reported, and a new freeze with the fixed version repairs it', async () => {
  await have('app');
  await box.repository.publish('app', '2', {
    files: { '/DEBIAN/postinst': '#!/bin/sh\necho no disk; exit 1' },
  });
  await freeze();
  const error = expect.stringMatching(/package app .* post-installation script.*no disk/);
  expect(await install()).toMatchObject({ state: 'failed', error });
  expect(await freeze()).toMatchObject({ state: 'ready', plan: [{ name: 'app', to: '2' }] });
  await box.repository.publish('app', '3');
  await freeze();
  expect(await install()).toMatchObject({ state: 'installed' });
  expect(await installed()).toBe('app=3');
});

test.each(['preinst', 'postinst'])(
  'a new freeze repairs a dpkg that died in a %s',
  async (script) => {
    await have('app', 'other');
    const dying = `#!/bin/sh\n[ -e ${box.base}/died ] || { touch ${box.base}/died; kill -9 $PPID; }`;
    await box.repository.publish('app', '2', { files: { [`/DEBIAN/${script}`]: dying } });
    await box.repository.publish('other', '2');
    await freeze();
    await install();
    const error = 'a reboot has interrupted it';
    expect(await aptIn('next').report(box.frozenAt, [])).toMatchObject({ state: 'failed', error });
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
  await box.repository.publish('app', '1', version('one'));
  await sh(
    `dpkg -i ${box.repository.directory}/stable/app.deb; apt-mark auto unused linux-image-1.0.0-1`,
  );
  writeFileSync(join(box.base, 'root/etc/app.conf'), 'mine');
  await box.repository.publish('app', '2', version('two'));
  await freeze();
  expect(await install()).toMatchObject({ state: 'installed' });
  expect(await installed()).toBe('app=2 linux-image-1.0.0-2=1 linux-image-1.0.0-3=1 unused=1');
  expect(readFileSync(join(box.base, 'root/etc/app.conf'), 'utf8')).toBe('mine');
});

test('the freeze fails if no source can be read, since the time of the first failure', async () => {
  await have('app');
  rmSync(box.repository.directory, { recursive: true });
  const first = await freeze();
  expect(first).toMatchObject({ state: 'unavailable', error: expect.stringMatching(/^E: /) });
  expect(first).not.toHaveProperty('isDiskFull');
  expect(first?.failingSince).toBeGreaterThan(0);
  expect((await freeze())?.failingSince).toBe(first?.failingSince);
  await new AptRepository(box.repository.directory).publish('app', '1');
  expect(await freeze()).toEqual({
    frozenAt: box.frozenAt,
    state: 'ready',
    plan: [],
    keptBack: [],
  });
});

test('the packages of a local mirror are frozen too', async () => {
  const sources = box.repository.sources(`file:${box.repository.directory}`);
  writeFileSync(join(box.base, 'root/etc/apt/sources.list'), sources);
  await have('app');
  await box.repository.publish('app', '2');
  await freeze();
  await box.repository.publish('app', '3');
  expect(await install()).toMatchObject({ state: 'installed' });
  expect(await installed()).toBe('app=2');
});

test('a dead source is left out and reported, and no other source replaces its packages', async () => {
  await have('app', 'vendor');
  pin('vendor', 'release a=stable', 900);
  await box.repository.publish('vendor', '2');
  await sh('apt-get update');
  for (const name of ['app', 'vendor']) await box.repository.publish(name, '3', security);
  rmSync(join(box.repository.directory, 'stable'), { recursive: true });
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
  await box.repository.publish('app', '2', security);
  pin('*', 'release a=stable-security', 100);
  rmSync(join(box.repository.directory, 'stable'), { recursive: true });
  expect(await freeze()).toMatchObject({ state: 'ready', plan: [], keptBack: ['app'] });
});

test("a new label is accepted at once, and a new origin once the system's apt has it", async () => {
  await have('app');
  await freeze();
  box.repository.osReleaseLines.set('stable', 'Origin: Test\nLabel: New\nSuite: stable');
  await box.repository.publish('app', '2');
  expect(await planned('all')).toBe('app=2');
  await install();
  box.repository.osReleaseLines.set('stable', 'Origin: New\nLabel: New\nSuite: stable');
  await box.repository.publish('app', '3');
  expect(await freeze()).toMatchObject({
    plan: [],
    sourceError: expect.stringContaining('Origin'),
  });
  await sh('apt-get update --allow-releaseinfo-change');
  expect(await freeze()).toEqual({
    frozenAt: box.frozenAt,
    state: 'ready',
    plan: [{ name: 'app', from: '2', to: '3' }],
    keptBack: [],
  });
});

test('install=security takes point releases, respects pins, and ignores the next release', async () => {
  const name = (suite: 'stable' | 'stable-security', codename: string) =>
    box.repository.osReleaseLines.set(
      suite,
      `Origin: Debian\nSuite: ${suite}\nCodename: ${codename}`,
    );
  name('stable', 'trixie');
  name('stable-security', 'trixie-security');
  await have('app', 'point');
  await box.repository.publish('app', '1.0', security);
  await box.repository.publish('point', '2');
  expect(await planned('security')).toBe('app=1.0 point=2');
  pin('*', 'release n=trixie', 990);
  expect(await planned('security')).toBe('app=1.0 point=2');
  pin('*', 'release n=trixie-security', 50);
  expect(await planned('security')).toBe('point=2');
  pin('app', 'version 1', 600);
  expect(await planned('security')).toBe('point=2');
  name('stable-security', 'forky-security');
  await box.repository.index();
  await sh('apt-get update');
  expect(await planned('security')).toContain('needs a source for this release');
});

test('a security update gets its dependencies from any suite, and withheld ones are listed', async () => {
  await have('app', 'held', 'old', 'remover');
  await box.repository.publish('app', '2', {
    ...security,
    control: 'Depends: new (= 2), old (>= 3)',
  });
  await box.repository.publish('app', '3', { control: 'Depends: new (= 3)' });
  await box.repository.publish('remover', '2', { ...security, control: 'Conflicts: held' });
  await box.repository.publish('old', '1', security);
  for (const name of ['new', 'held']) await box.repository.publish(name, '2', security);
  for (const name of ['new', 'old']) await box.repository.publish(name, '3');
  await sh('apt-mark hold held');
  expect(await freeze('security')).toMatchObject({ keptBack: ['held', 'remover'] });
  expect(await install()).toHaveProperty('securitySince');
  expect(await installed()).toBe('app=2 held=1 new=2 old=3 remover=1');
});

test('a phased update waits, and is not listed as left out', async () => {
  await have('app');
  await box.repository.publish('app', '2', { control: 'Phased-Update-Percentage: 10' });
  expect(await freeze()).toMatchObject({ state: 'ready', plan: [], keptBack: [] });
});

test.each(['all', 'security'] as const)(
  'with install=%s, a skipped version and what needs it wait for a later one',
  async (scope) => {
    await have('app', 'libssl', 'other');
    await box.repository.publish('libssl', '1:2+b1', { ...security, control: 'Source: ssl (2)' });
    await box.repository.publish('app', '2', { ...security, control: 'Depends: libssl (>= 2)' });
    await box.repository.publish('other', '2', security);
    box.choices = { skipped: [{ source: 'ssl', version: '1:2+b1' }] };
    expect(await freeze(scope)).toMatchObject({ keptBack: ['app', 'libssl'] });
    expect(await install()).toHaveProperty('securitySince');
    expect(await installed()).toBe('app=1 libssl=1 other=2');
    await box.repository.publish('libssl', '1:2+b10', { ...security, control: 'Source: ssl (2)' });
    expect((await freeze(scope))?.plan).toMatchObject([
      { name: 'app' },
      { name: 'libssl', source: 'ssl' },
    ]);
  },
);

test('the next release needs a confirmation, even if base-files is held', async () => {
  const publish = (version: string, codename: string) =>
    box.repository.publish('base-files', version, {
      files: { '/usr/lib/os-release': `VERSION_CODENAME=${codename}\n` },
    });
  await have('base-files');
  await publish('13.1', 'trixie');
  expect(await planned('all')).toBe('base-files=13.1');
  await publish('14', 'forky');
  await sh('apt-mark hold base-files');
  expect(await planned('all')).toContain('release=forky');
  await sh('apt-mark unhold base-files');
  box.choices = { release: 'forky' };
  expect(await planned('all')).toBe('base-files=14');
});

test("the next release's security suite is left out until that release is confirmed", async () => {
  box.repository.osReleaseLines.set(
    'stable-security',
    'Origin: Debian\nSuite: stable-security\nCodename: forky-security',
  );
  await have('app');
  await box.repository.publish('app', '2');
  await box.repository.publish('app', '3', security);
  expect(await freeze()).toMatchObject({
    plan: [{ to: '2' }],
    sourceError: expect.stringContaining('forky-security'),
  });
  box.choices = { release: 'forky' };
  expect(await planned('all')).toBe('app=3');
});

test('GRUB is left out while it is set up for a disk that does not exist', async () => {
  await have('app', 'grub-common', 'grub-pc');
  await box.repository.publish('app', '2');
  for (const name of ['grub-common', 'grub-pc'])
    await box.repository.publish(name, '2', { control: 'Source: grub2' });
  await sh(
    `cd ${box.base}; mkdir -p root/boot/grub/i386-pc; touch root/boot/grub/i386-pc/core.img sda`,
  );
  writeFileSync(
    join(box.base, 'bin/debconf-show'),
    `#!/bin/sh\necho '* grub-pc/install_devices: ${box.base}/sda, ${box.base}/sdb'`,
    { mode: 0o755 },
  );
  expect(await freeze()).toMatchObject({
    plan: [{ name: 'app' }],
    keptBack: ['grub-common', 'grub-pc'],
    grubNeedsDisk: true,
  });
  writeFileSync(join(box.base, 'sdb'), '');
  expect(await planned('all')).toBe('app=2 grub-common=2 grub-pc=2');
});

test('the files of 0.4.0 can be installed, and later changes by hand are reported', async () => {
  const names = ['down', 'gone', 'up'];
  await have(...names);
  for (const name of names) await box.repository.publish(name, '2');
  await freeze();
  await sh(`cd ${box.base}/copy; rm preferences source-packages available allowed excluded`);
  expect(await install()).toMatchObject({ state: 'installed' });
  await have('down');
  await box.repository.publish('up', '3');
  await sh(`dpkg -r gone; dpkg -i ${box.repository.directory}/stable/up.deb`);
  expect(await aptIn('next').report(box.frozenAt, names)).toMatchObject({
    versions: { down: '1', up: '3' },
    reverted: ['down', 'gone'],
  });
});

test('an update that would need a removal holds back only itself', async () => {
  await have('libold', 'other', 'recommender', 'sibling');
  await box.repository.publish('user', '1', { control: 'Source: s\nDepends: libold' });
  await box.repository.publish('sibling', '1', { control: 'Source: s' });
  await sh(`cd ${box.repository.directory}/stable; dpkg -i user.deb sibling.deb`);
  const controls = {
    libnew: 'Provides: libold\nReplaces: libold\nConflicts: libold',
    user: 'Source: s\nDepends: libnew',
    sibling: 'Source: s',
    recommender: 'Recommends: libnew',
    other: 'Depends: added',
    added: '',
  };
  for (const [name, control] of Object.entries(controls))
    await box.repository.publish(name, '2', { control });
  expect(await freeze()).toMatchObject({ state: 'ready', keptBack: ['recommender', 'user'] });
  expect(await install()).toMatchObject({ state: 'installed' });
  expect(await installed()).toBe('added=2 libold=1 other=2 recommender=1 sibling=2 user=1');
});

test('a kernel without room in /boot is left out, and one that will be removed counts as free', async () => {
  await have(
    'app',
    'linux-image-amd64',
    'linux-image-1.0.0-1',
    'linux-image-1.0.0-2',
    'linux-image-1.0.0-3',
  );
  await box.repository.publish('linux-image-1.0.0-4', '1', { control: 'Installed-Size: 2048' });
  await box.repository.publish('linux-image-amd64', '2', {
    control: 'Depends: linux-image-1.0.0-4',
  });
  put('root/boot/vmlinuz-1.0.0-3', '');
  put('bin/stat', '#!/bin/sh\necho "10 * 1048576"');
  await sh(`cd ${box.base}/root/boot; truncate -s 8M vmlinuz-1.0.0-3 initrd.img-1.0.0-3`);
  await box.repository.publish('app', '2', security);
  const bootShortage = 'the new kernel needs 16 MB in /boot, which has 10 MB free';
  expect(await freeze()).toMatchObject({
    plan: [{ name: 'app' }],
    keptBack: ['linux-image-amd64'],
    bootShortage,
  });
  await install();
  expect(await aptIn('next').report(box.frozenAt, [])).toMatchObject({
    state: 'booted',
    bootShortage,
  });
  await sh('apt-mark auto linux-image-1.0.0-1');
  expect(await freeze()).not.toHaveProperty('bootShortage');
  expect(await sh(`cat ${box.base}/copy/needed-bytes`)).toBe(String(2 << 20));
});

test('packages that rebuild the initrd are left out while /boot has no room for a second one', async () => {
  const files = { '/DEBIAN/triggers': 'activate-noawait update-initramfs\n' };
  await box.repository.publish('udev', '1', { files });
  await sh(`dpkg -i ${box.repository.directory}/stable/udev.deb`);
  await have('app');
  for (const name of ['app', 'udev']) await box.repository.publish(name, '2', security);
  put('root/boot/vmlinuz-1', '');
  await sh(`cd ${box.base}/root/boot; truncate -s 8M vmlinuz-1 initrd.img-1`);
  put('bin/stat', '#!/bin/sh\necho "7 * 1048576"');
  expect(await freeze('security')).toMatchObject({
    plan: [{ name: 'app' }],
    keptBack: ['udev'],
    bootShortage: 'a new initrd needs 8 MB in /boot, which has 7 MB free',
  });
  put('bin/stat', '#!/bin/sh\necho "8 * 1048576"');
  expect(await planned('security')).toBe('app=2 udev=2');
});

test('a download without room is reported as that, until a freeze has succeeded', async () => {
  await have('app');
  await box.repository.publish('app', '2');
  await sh(`cd ${box.repository.directory}/stable
    sed -i 's/^Size: .*/Size: 900000000000000/' Packages; rm Release`);
  expect(await freeze()).toMatchObject({ state: 'unavailable', isDiskFull: true });
  await box.repository.index();
  expect(await freeze()).not.toHaveProperty('isDiskFull');
});

test("Ubuntu's boot loader is left out while its EFI partition does not exist", async () => {
  const names = ['app', 'grub-efi-amd64-signed', 'shim-signed'];
  await have(...names);
  for (const name of names) await box.repository.publish(name, '2');
  put('root/usr/lib/grub/grub-multi-install', '');
  put('bin/debconf-show', `#!/bin/sh\necho '* grub-efi/install_devices: ${box.base}/sda15'`);
  expect(await freeze()).toMatchObject({
    plan: [{ name: 'app' }],
    keptBack: names.slice(1),
    grubNeedsDisk: true,
  });
  put('sda15', '');
  expect(await freeze()).toMatchObject({ keptBack: [] });
});
