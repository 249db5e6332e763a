import { bundleLineFor } from '@muster/core/files/bundle-lines';
import { makeManifest } from '@muster/core/files/manifest';
import { fileSourceName, readFileSources } from '@muster/core/files/sources';
import type { BundleProvider, BundleMountHost } from '@muster/core/interfaces/bundle-store';
import { parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { checkFileMounts } from './check-file-mounts.ts';
import { resolveUnitBundlePaths } from './placed-unit.ts';

const manifest = makeManifest([
  { type: 'folder', path: '' },
  { type: 'file', path: 'a.env', size: 1, sha256: 'a'.repeat(64), isExecutable: false },
  { type: 'folder', path: 'd' },
  { type: 'link', path: 'etc', target: '/etc' },
  { type: 'link', path: 'here', target: '.' },
  { type: 'link', path: 'up', target: 'here/..' },
]);

/** The bundle of the first source is at /s/0, and so on. */
const bundles: BundleProvider = {
  architecture: 'x86-64',
  pathOf: (digest) => `/s/${digest[0]}`,
  provide: async () => manifest,
  touchChanged: () => Promise.resolve(),
  onChange: () => () => undefined,
};

const host: BundleMountHost = {
  isUserManager: false,
  specifiers: { '%S': '/var/lib' },
  ownDirectories: ['/data/muster'],
  hostsFile: '/run/hosts',
  provideHostsFile: () => undefined,
  look: async () => 'creatable',
  identityOf: async () => null,
  isNoexec: () => false,
  writtenText: () => null,
  markAdapted: (text) => text,
};

function place(text: string, changes: Partial<BundleMountHost> = {}, unit = 'web@shop.service') {
  const file = parseUnitFile(text);
  const lines = readFileSources(file).sources.map((source, i) =>
    bundleLineFor({ ...source, digest: String(i).repeat(64) }),
  );
  const stored = serializeUnitFile({ options: [...file.options, ...lines] });
  return resolveUnitBundlePaths(unit, stored, { bundles, unitHost: { ...host, ...changes } });
}

const shop = '\n[X-Fleet]\nFiles=dist:/opt/shop';
const firstSection = ({ text }: { text: string }): string[] =>
  text.split('\n\n')[0]?.split('\n').slice(1) ?? [];
const bound = 'BindReadOnlyPaths=/s/0:/opt/shop';

test.each([
  ['EnvironmentFile=-/opt/shop/%i.env', 'EnvironmentFile=-/s/0/shop.env'],
  ['EnvironmentFile=/opt/%i//x/../a%%.env', 'EnvironmentFile=/s/0/a%%.env'],
  ['EnvironmentFile=/opt/shop/../../etc/a', 'EnvironmentFile=/opt/shop/../../etc/a'],
  ['EnvironmentFile=/opt/shopping', 'EnvironmentFile=/opt/shopping'],
  ['EnvironmentFile=../a.env', 'EnvironmentFile=/s/1'],
  ['LoadCredential=a:/opt/shop/a', 'LoadCredential=a:/s/0/a'],
  ['BindReadOnlyPaths=', 'BindReadOnlyPaths='],
])('in a service, %s becomes %s', (line, placed) => {
  expect(firstSection(place(`[Service]\n${line}${shop}`))).toEqual([placed, bound]);
});

test.each([
  ['Volume=./conf:/x:Z,ro', 'Volume=/s/1:/x:z,ro'],
  ['Volume=/srv:/x:Z', 'Volume=/srv:/x:Z'],
  ['Mount=relabel=private,src=/opt/shop/a,dst=/a,ro', 'Mount=relabel=shared,src=/s/0/a,dst=/a,ro'],
  ['EnvironmentFile=a.env /etc/b /opt/shop/c', 'EnvironmentFile=/s/1 /etc/b /s/0/c'],
])('in a container, %s becomes %s', (line, placed) => {
  const lines = firstSection(place(`[Container]\n${line}${shop}`));
  expect(lines).toEqual([placed, 'Volume=/s/0:/opt/shop:ro,z']);
});

test('an image is named after its bundle, and two in one bundle differ', () => {
  const own = place('[Container]\nImage=oci:./image');
  const name = `localhost/muster-files:${'0'.repeat(64)}`;
  expect(own.image).toEqual({ source: 'oci:/s/0', name });
  expect(firstSection(own)).toEqual([`Image=${name}`, 'PodmanArgs=--pull=never']);
  const [a, b] = ['a', '%i'].map(
    (tag) => place(`[Container]\nImage=oci-archive:/opt/shop/x:${tag}${shop}`).image,
  );
  expect([a?.source, b?.source]).toEqual(['oci-archive:/s/0/x:a', 'oci-archive:/s/0/x:shop']);
  expect(new Set([name, a?.name, b?.name]).size).toBe(3);
});

test('a root is read-only and has the names, and its own destination is not mounted in it', () => {
  expect(firstSection(place(`[Service]\nRootImage=/opt/shop/a.raw${shop}`))).toEqual([
    'RootImage=/s/0/a.raw',
    'ReadOnlyPaths=+/ -+/root -+/home',
    'BindReadOnlyPaths=/run/hosts:/etc/hosts',
    'ReadOnlyPaths=/',
    'RootImageOptions=ro',
  ]);
  expect(place('[Service]\nRootDirectory=./r\nBindPaths=/etc').text).not.toContain('/run/hosts');
});

test("a user's systemd, noexec and the architecture decide what is added", () => {
  const text = `[Service]\nPrivateUsers=no${shop}\nFiles=b:/opt/shop:arch=x86-64\nFiles=c:/opt/shop:arch=arm64`;
  expect(firstSection(place(text, { isUserManager: true, isNoexec: () => true }))).toEqual([
    'PrivateUsers=no',
    'BindReadOnlyPaths=/s/1:/opt/shop',
    'PrivateUsers=yes',
    'ExecPaths=+/opt/shop',
  ]);
  expect(() => place(`[X-Fleet]\nFiles=c:/a:arch=arm64`)).toThrow('no Files= for x86-64');
});

test.each(['a\\x0aUser\\x3droot', 'a\\x20b', 'a:b', 'a\\x2cb', '..-shop-a'])(
  'the instance %s cannot change the meaning of a path',
  (instance) => {
    const unit = `web@${instance}.service`;
    for (const line of ['EnvironmentFile=-/opt/shop/%I', '[X-Fleet]\nFiles=a:/srv/%I'])
      expect(() => place(`[Service]\n${line}${shop}`, {}, unit)).toThrow('choose another name');
    expect(place(`[Service]\nEnvironmentFile=/etc/%I${shop}`, {}, unit).text).toContain(bound);
  },
);

const check = (lines: string, changes: Partial<BundleMountHost> = {}): Promise<void> => {
  const placed = place(`[Service]\n${lines}${shop}`);
  const all = readFileSources(placed.file).sources.map(
    (each) => [fileSourceName(each), manifest] as const,
  );
  return checkFileMounts(placed, new Map(all), { ...host, ...changes });
};

test.each([
  ['EnvironmentFile=/opt/shop/b.env', 'names b.env, which is not among the files of /opt/shop'],
  ['EnvironmentFile=-/opt/shop/etc/shadow', 'follows a link out of /opt/shop'],
  ['LoadCredential=a:/opt/shop/up/manifest', 'follows a link out of /opt/shop'],
  ['EnvironmentFile=./folder', 'needs a file, but names a folder'],
  ['TemporaryFileSystem=/opt/%i/tmp', '/opt/shop lacks the mount point tmp'],
  ['ReadWritePaths=/opt/%i', 'would make /opt/shop writable'],
  ['[X-Fleet]\nFiles=a:/data', 'would hide /data/muster'],
])('the machine refuses %j', async (lines, why) => {
  await expect(check(lines)).rejects.toThrow(why);
});

test.each([
  ['BindPaths=/srv/x:/opt/shop/a.env', 'folder', 'file', 'create the folder a.env in that source'],
  [
    'BindReadOnlyPaths=-/srv/x:/opt/shop/here/d',
    'file',
    'folder',
    'create the file d in that source',
  ],
  [
    '[Container]\nVolume=/srv/x:/opt/shop/d',
    'file',
    'folder',
    'mounts a file, but its mount point',
  ],
  ['[Container]\nMount=src=/srv/x,dst=/opt/shop/d', 'file', 'folder', 'in /opt/shop is a folder'],
] as const)('the machine refuses %j for a %s of the host', async (lines, wrong, right, why) => {
  const checkWith = (kind: 'file' | 'folder' | 'creatable'): Promise<void> =>
    check(lines, { look: async (path) => (path === '/srv/x' ? kind : 'creatable') });
  await expect(checkWith(wrong)).rejects.toThrow(why);
  await checkWith(right);
  await checkWith('creatable');
});

test('the machine accepts optional files, patterns and links that stay inside', async () => {
  const lines = ['-/opt/shop/b', '/opt/shop/*.env', '/opt/shop/here/a.env'];
  await expect(
    check(lines.map((each) => `EnvironmentFile=${each}`).join('\n')),
  ).resolves.toBeUndefined();
});
