// needs: apt
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { AptRepository } from '@muster/lab/fixtures/apt-repository';
import {
  aptIn,
  box,
  freeze,
  install,
  installed,
  pin,
  put,
  sh,
  useAptSandbox,
} from './testing/apt-sandbox.ts';

jest.setTimeout(180_000);
useAptSandbox();

const inRoot = (path: string): string => join(box.base, 'root', path);
const read = (path: string): string => readFileSync(inRoot(path), 'utf8');
const list = (suite: string): string => `deb [trusted=yes] ${box.url} ${suite} main\n`;
const pool = (codename: string): AptRepository =>
  new AptRepository(join(box.repository.directory, codename));
const refusal = async (): Promise<string | undefined> => (await freeze())?.upgrade?.refusal;

/** Offers the packages of a pool as a suite in the layout of Debian's archive. */
function offer(codename: string, { suite = codename, origin = 'Debian' } = {}): void {
  const path = join(pool(codename).directory, 'stable/Packages');
  const text = existsSync(path) ? readFileSync(path, 'utf8') : '';
  const packages = text.replaceAll('Filename: ', `Filename: ${codename}/`);
  const sum = `${createHash('sha256').update(packages).digest('hex')} ${packages.length}`;
  const indexes = ['amd64', 'arm64'].map((each) => `main/binary-${each}/Packages`);
  for (const index of indexes) put(`repository/dists/${suite}/${index}`, packages);
  put(
    `repository/dists/${suite}/Release`,
    `Origin: ${origin}\nSuite: ${suite}\nCodename: ${codename}\nComponents: main\n` +
      `Date: ${new Date().toUTCString()}\nSHA256:\n${indexes.map((index) => ` ${sum} ${index}\n`).join('')}`,
  );
}

async function publish(
  codename: string,
  version: string,
  controls: Record<string, string>,
): Promise<void> {
  const osRelease = { '/usr/lib/os-release': `ID=debian\nVERSION_CODENAME=${codename}\n` };
  for (const [name, control] of Object.entries(controls))
    await pool(codename).publish(name, version, {
      control,
      files: name === 'base-files' ? osRelease : {},
    });
  offer(codename);
}

/** The undo program has its own tests. This stands in for it. */
async function keepAndInstall(): Promise<() => Promise<string>> {
  await sh(`cp -a ${inRoot('')} ${box.base}/kept`);
  expect(await install()).toMatchObject({ state: 'installed' });
  return () => sh(`cd ${box.base}; rm -r root copy/installed; mv kept root`);
}

beforeEach(async () => {
  await publish('bookworm', '12', { 'base-files': '', app: '', libold: '' });
  await sh(`dpkg -i ${pool('bookworm').directory}/stable/*.deb
    ln -sf ../usr/lib/os-release ${inRoot('etc/os-release')}`);
  await publish('trixie', '13', {
    'base-files': '',
    app: 'Depends: libnew',
    libnew: 'Provides: libold (= 13)\nReplaces: libold\nConflicts: libold\nInstalled-Size: 1024',
  });
  put('root/etc/apt/sources.list', list('bookworm'));
  put('root/.muster-undo/run', '');
  box.choices = { release: 'trixie', upgrade: {} };
});

test("an upgrade changes Debian's own sources when it installs, and names the others", async () => {
  for (const release of ['bookworm', 'trixie']) {
    for (const suite of ['updates', 'security']) offer(`${release}-${suite}`);
    offer(`${release}-backports`, { origin: 'Debian Backports' });
  }
  offer('bookworm', { suite: 'oldstable' });
  offer('bookworm-vendor', { origin: 'Vendor' });
  put('mirrors', `${box.url}\n`);
  const local = `file:${box.repository.directory}`;
  const oneLine = (main: string, release: string): string =>
    `# bookworm\n\n${list(main)}${list('bookworm-vendor')}deb [ trusted=yes ] ${local} ${release}-backports main\n`;
  const paragraphs = (release: string): string =>
    `# Suites: bookworm\n\nEnabled: no\nTypes: deb\nURIs: ${box.url}\nSuites: bookworm-updates\nComponents: main\n\n\n` +
    `Types: deb\nURIs: mirror+file:${box.base}/mirrors\n# A comment.\nsuites:${release}-updates\n ${release}-security\nComponents: main\nTrusted: yes\n`;
  put('root/etc/apt/sources.list', oneLine('oldstable', 'bookworm'));
  put('root/etc/apt/sources.list.d/debian.sources', paragraphs('bookworm'));
  box.stickyPrograms = ['db.service=/usr/share/app/version', 'other.service=/opt/own'];
  const upgrade = {
    from: 'bookworm',
    to: 'trixie',
    removals: ['libold'],
    vendorSources: [`${box.url} bookworm-vendor`],
    neededBytes: 513 << 20,
    stickyUnits: ['db.service'],
  };
  const frozen = await freeze();
  expect(frozen?.upgrade).toEqual(upgrade);
  expect(frozen).toMatchObject({ state: 'ready', keptBack: [] });
  expect(read('etc/apt/sources.list')).toBe(oneLine('oldstable', 'bookworm'));

  expect(await install()).toMatchObject({ state: 'installed', upgrade });
  expect(await installed()).toBe('app=13 base-files=13 libnew=13');
  expect(read('etc/apt/sources.list')).toBe(oneLine('trixie', 'trixie'));
  expect(read('etc/apt/sources.list.d/debian.sources')).toBe(paragraphs('trixie'));
  expect(await freeze()).toEqual({
    frozenAt: box.frozenAt,
    state: 'ready',
    plan: [],
    keptBack: [],
  });
});

test('a release= without a new command changes no sources, and upgrades no part', async () => {
  box.choices = { release: 'trixie' };
  expect(await freeze()).toEqual({
    frozenAt: box.frozenAt,
    state: 'ready',
    plan: [],
    keptBack: [],
  });
  put('root/etc/apt/sources.list', list('trixie'));
  expect((await freeze())?.error).toMatch(/only a part .* release=trixie/);
});

test('sources that were changed by hand work, and name the old release after an undo', async () => {
  put('root/etc/apt/sources.list', list('trixie'));
  await publish('bookworm', '12.1', { app: '' });
  expect(await freeze()).toMatchObject({ state: 'ready', upgrade: { removals: ['libold'] } });
  const undo = await keepAndInstall();
  await undo();
  box.choices = {};
  expect(await freeze()).toMatchObject({ plan: [{ name: 'app', to: '12.1' }] });
  expect(read('etc/apt/sources.list')).toBe(list('bookworm'));
});

test('a release is refused if it is unknown, earlier, or not the next', async () => {
  await publish('bullseye', '11', { 'base-files': '' });
  await publish('forky', '14', { 'base-files': '' });
  const reasons = {
    trixy: /name of the release.*trixy.*404/,
    bullseye: /a later release/,
    forky: /cannot skip/,
  };
  for (const [release, reason] of Object.entries(reasons)) {
    box.choices = { release, upgrade: { isForced: true } };
    expect(await refusal()).toMatch(reason);
  }
  expect(await aptIn('boot').report(box.frozenAt, [])).toMatchObject({ state: 'unavailable' });
  expect(read('etc/apt/sources.list')).toBe(list('bookworm'));
});

test('the removal of a package that is wanted or in use is refused', async () => {
  await publish('bookworm', '12', { database: '', manual: '', 'postgresql-15': '', unused: '' });
  await sh(
    `dpkg -i ${pool('bookworm').directory}/stable/*.deb; apt-mark auto database postgresql-15 unused`,
  );
  await publish('trixie', '13', {
    'base-files': 'Essential: yes\nBreaks: database, manual, postgresql-15, unused',
  });
  box.stickyPrograms = ['db.service=/usr/share/database/version'];
  expect(await refusal()).toMatch(/would remove .*: database manual postgresql-15$/);
  await sh('dpkg -r database postgresql-15; apt-mark auto manual');
  expect(await freeze()).toMatchObject({
    state: 'ready',
    upgrade: { removals: ['libold', 'manual', 'unused'] },
  });
});

test('a package that Debian 13 has split off is added if the machine has its origin', async () => {
  await publish('bookworm', '12', { tzdata: '' });
  await sh(`dpkg -i ${pool('bookworm').directory}/stable/tzdata.deb`);
  await publish('trixie', '13', { tzdata: '', 'tzdata-legacy': '', 'docker-cli': '' });
  await freeze();
  await install();
  expect(await installed()).toBe('app=13 base-files=13 libnew=13 tzdata=13 tzdata-legacy=13');
});

test('a machine with procps gets the default settings of the kernel', async () => {
  await publish('bookworm', '12', { procps: '' });
  await sh(`dpkg -i ${pool('bookworm').directory}/stable/procps.deb`);
  await publish('trixie', '13', { 'linux-sysctl-defaults': '' });
  expect((await freeze())?.plan.map(({ name }) => name)).toContain('linux-sysctl-defaults');
});

test("Debian's cloud image for arm64 is refused if it boots with UEFI, even with --force", async () => {
  await publish('bookworm', '12', { 'grub-efi-arm64-bin': '' });
  await sh(`dpkg -i ${pool('bookworm').directory}/stable/grub-efi-arm64-bin.deb`);
  put('root/sys/firmware/efi/fw_platform_size', '64');
  box.choices = { release: 'trixie', upgrade: { isForced: true } };
  expect(await freeze()).toMatchObject({ state: 'ready', upgrade: { to: 'trixie' } });
  put('root/etc/cloud-release', 'ID=genericcloud');
  expect(await refusal()).toMatch(/may not boot.*apt install grub-cloud-arm64$/);
});

test('an upgrade that muster 0.6.0 has frozen keeps its plan', async () => {
  put('root/etc/crypttab', 'data /dev/sdb none\n');
  await publish('trixie', '13', { 'systemd-cryptsetup': '' });
  await freeze();
  await sh(`rm ${box.base}/copy/release/additions`);
  await install();
  expect(await installed()).toBe('app=13 base-files=13 libnew=13 systemd-cryptsetup=13');
});

test.each([
  ['sources.list.d/twice.list', () => list('bookworm')],
  ['sources.list.d/dead.list', () => `deb [trusted=yes] ${box.url}/dead bookworm main\n`],
  ['apt.conf.d/99release', () => 'APT::Default-Release "bookworm";\n'],
  ['apt.conf.d/99pattern', () => 'APT { Default-Release "/^bookworm(|-security)$/"; };\n'],
])('a refusal names %s', async (file, text) => {
  put(`root/etc/apt/${file}`, text());
  expect(await refusal()).toContain(`: ${inRoot(`etc/apt/${file}`)}`);
});

test('a partial upgrade is refused', async () => {
  await sh('apt-mark hold app');
  expect(await refusal()).toMatch(/leave packages behind.*: app$/);
  await sh('apt-mark unhold app');
  pin('app', 'version 12', 1001);
  expect(await refusal()).toMatch(/leave packages behind.*: app$/);
  pin('none', 'version 12', 1001);
  await sh(`rm ${pool('trixie').directory}/stable/libnew.deb`);
  expect(await refusal()).toMatch(/libnew.*404/);
});

test('an upgrade needs room, and an undo unless it is forced', async () => {
  box.choices = { release: 'trixie', upgrade: {}, undoRefusal: 'it is a test' };
  expect(await refusal()).toMatch(/because it is a test.*--force/);
  box.choices = { ...box.choices, upgrade: { isForced: true } };
  put('bin/stat', '#!/bin/sh\necho "512 * 1048576"');
  expect(await refusal()).toContain('needs 513 MB in /usr, which has 512 MB free');
  await sh(`rm -r ${box.base}/bin/stat ${inRoot('.muster-undo')}`);
  await freeze();
  expect(await install()).toMatchObject({ state: 'installed' });
});

test.each([
  ['sources have changed', 'echo >>etc/apt/sources.list'],
  ['held packages have changed', 'apt-mark hold app'],
  ['old files could not be kept', 'rm -r .muster-undo'],
])('the installation changes nothing if the %s', async (reason, command) => {
  await freeze();
  await sh(`cd ${inRoot('')}; ${command}`);
  expect(await install()).toMatchObject({
    state: 'failed',
    error: expect.stringContaining(reason),
  });
  expect(read('etc/apt/sources.list')).toContain('bookworm');
  expect(await installed()).toBe('app=12 base-files=12 libold=12');
});

test('the next freeze completes an upgrade that has stopped halfway without an undo', async () => {
  const preinst = `#!/bin/sh\n[ -e ${box.base}/mended ]`;
  await pool('trixie').publish('app', '13', {
    control: 'Pre-Depends: base-files (>= 13)\nConflicts: libold',
    files: { '/DEBIAN/preinst': preinst },
  });
  offer('trixie');
  await sh('apt-mark auto libold');
  await freeze();
  expect(await install()).toMatchObject({ state: 'failed' });
  expect(read('etc/os-release')).toContain('trixie');
  put('mended', '');
  box.choices = { undoRefusal: 'dpkg is unfinished' };
  expect(await freeze()).toMatchObject({ state: 'ready', upgrade: { from: 'bookworm' } });
  await install();
  expect(await aptIn('next').report(box.frozenAt, [])).toMatchObject({ state: 'booted' });
  expect(await installed()).toBe('app=13 base-files=13');
});

test('sysctl.conf, a /tmp on disk and the names of interfaces outlast the upgrade', async () => {
  put('root/etc/sysctl.conf', '# A comment.\nnet.ipv4.ip_forward=1\n');
  await sh(`mkdir -p ${inRoot('sys/class/net')}; cd ${inRoot('sys/class/net')}
    ln -s ../../devices/pci/ens3 ../../devices/pci/lan ../../devices/virtual/net/wg0 .`);
  put(
    'bin/udevadm',
    `#!/bin/sh\nname=\${3##*/}; [ $name = lan ] && file=10-own || file=99-default
    printf '%s\\n' ID_NET_NAME=$name ID_NET_LINK_FILE=/$file.link ID_NET_NAME_MAC=enx01 ID_NET_DRIVER=igb`,
  );
  await freeze();
  await install();
  expect(read('etc/sysctl.d/99-sysctl.muster.conf')).toContain('ip_forward=1');
  expect(readlinkSync(inRoot('etc/systemd/system/tmp.mount'))).toBe('/dev/null');
  expect(await sh(`ls ${inRoot('etc/systemd/network')}`)).toBe('98-muster-ens3.link');
  expect(read('etc/systemd/network/98-muster-ens3.link')).toMatch(/=enx01\n.*\nName=ens3\n/s);
});
