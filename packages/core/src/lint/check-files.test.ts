import { parseRequirements } from '../options/requirements.ts';
import { unitFactsOf } from '../unit-facts/unit-facts.ts';
import { parseUnitFile } from '../unit-file/parser.ts';
import { checkUnitFile } from './check-unit-file.ts';

const fleet = '[X-Fleet]\nSticky=no\nFiles=dist:/opt/shop\n';
const service = (lines: string, more = ''): string =>
  `[Service]\nExecStart=/opt/shop/web\n${lines}\n${fleet}${more}`;
const container = (lines: string): string => `[Container]\nImage=r.test/web:1\n${lines}\n${fleet}`;
const check = (text: string, name = 'web@.service') => checkUnitFile(parseUnitFile(text), name);

test.each([
  service(''),
  service('', `[X-Files]\nTree=sha256:${'a'.repeat(64)}:/opt/shop`),
  service('EnvironmentFile=-web.env\nLoadCredential=key:./key\nEnvironmentFile=/opt/shop/%i.env'),
  service('ReadWritePaths=/opt /opt/shopping\nProtectHome=yes'),
  service('BindPaths=/srv/%i:/opt/shop/data\nReadWritePaths=/opt/shop/data/x'),
  service('', 'Files=a:/opt/shop/a\nFiles=b:/opt/shop:arch=arm64\nFiles=c:/etc/shop-%i.yaml'),
  service('RootDirectory=./root\nRuntimeDirectory=%N\nReadWritePaths=/srv'),
  service('RootDirectory=./root\nTemporaryFileSystem=/var/lib\nStateDirectory=web-%i'),
  container('Volume=./conf:/etc/x:ro,Z\nEnvironmentFile=a.env ./b.env'),
  container('Mount=type=bind,source=/opt/shop/a,target=/a,ro=true\nImage=oci:./image'),
])('%j is fine', (text) => {
  expect(check(text)).toMatchObject({ problems: [], warnings: [] });
});

test.each([
  [service('', 'Files=dist'), 'Files=dist is not SOURCE:DESTINATION'],
  [service('ReadWritePaths=-/opt/shop/x'), 'ReadWritePaths=-/opt/shop/x would make /opt/shop'],
  [service('ReadWritePaths=/a /opt//shop/'), 'would make /opt/shop writable'],
  [service('RootDirectory=./root\nReadWritePaths=+/srv'), 'would make ./root writable'],
  [service('BindPaths=/opt/shop/x:/x'), 'where /opt/shop is empty'],
  [service('', 'Files=a:/etc'), 'Files=a:/etc would hide /etc/hosts'],
  [service('', 'Files=a:%S'), 'would hide /var/lib/muster'],
  [service('', 'Files=a:/var/lib/muster/files/x'), "lies in muster's /var/lib/muster"],
  [service('', 'Files=a:/etc/a\nFiles=b:%E/a'), 'are both mounted at /etc/a'],
  [service('ConfigurationDirectory=a', 'Files=a:/etc/a'), 'are both mounted at /etc/a'],
  [service('', 'Files=a:/opt/shop/%i'), 'Files=a:/opt/shop/%i needs a mount point'],
  [service('RootDirectory=./root\nStateDirectory=%N'), 'cannot depend on a specifier'],
  [service('RootDirectory=./root\nStateDirectory=a:b'), 'would make a link'],
  [service('RootDirectory=./root\nMountAPIVFS=no'), 'remove MountAPIVFS=no'],
  [container('Volume=./data:/data'), 'Volume=./data:/data has to be read-only'],
  [container('Volume=/opt/shop/a:/a:z'), 'has to be read-only'],
  [container('Mount=type=bind,src=./a,dst=/a,ro=false'), 'has to be read-only'],
  [container('Volume=.x:/x:ro'), 'is a relative path'],
  [container('Volume=./a:/a:ro,U'), 'remove U'],
  [container('Volume=data:/opt/shop'), 'are both mounted at /opt/shop'],
])('%j is refused, but stays placeable if it is stored already', (text, why) => {
  expect(check(text).problems).toEqual([expect.stringContaining(why)]);
  expect(parseRequirements(parseUnitFile(text), 'web@1.service').problems).toEqual([]);
});

test.each([
  ['a.timer', '[Timer]\nOnCalendar=daily\n'],
  ['a-pod.service', '[Pod]\nPodName=a\n'],
])('%s takes no Files=', (name, text) => {
  expect(check(text + fleet, name).problems).toEqual([
    'Files=dist:/opt/shop works only in services and containers',
  ]);
});

test.each([
  [service('ExecStartPre=+/bin/mount /srv'), 'ExecStart= will not see'],
  [service('ProtectHome=yes', 'Files=a:/home/a'), 'Files=a:/home/a is hidden by ProtectHome=yes'],
  [service('RootDirectory=./root\nExecStart=+/a'), 'can write into ./root'],
  [service('RootDirectory=./root\nExecStartPre=-+/a'), 'ExecStartPre=-+/a can write into ./root'],
  [service('RootDirectory=./root\nExecStart=+/a --key=b'), 'ExecStart=+/a ... can write into'],
])('%j gets a warning, but not for each instance', (text, why) => {
  expect(check(text)).toMatchObject({ problems: [], warnings: [expect.stringContaining(why)] });
  expect(check(text, 'web@1.service').warnings).toEqual([]);
});

test('a relative LoadCredential= names no credential of the cluster', () => {
  const text = service('LoadCredential=a:./key\nLoadCredential=b:../run/credstore/b');
  expect(unitFactsOf('web.service', text).credentials).toEqual([]);
});
