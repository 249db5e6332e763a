import { checkUnitFile } from '../lint/check-unit-file.ts';
import { unitFactsOf } from '../unit-facts/unit-facts.ts';
import { parseUnitFile } from '../unit-file/parser.ts';
import { diskImageOf } from './disk-max.ts';

const textOf = (lines: string): string =>
  `[Service]\nExecStart=/bin/db\nStateDirectory=db-%i\n[X-Fleet]\nSticky=yes\n${lines}\n`;
const check = (lines: string) => checkUnitFile(parseUnitFile(textOf(lines)), 'db@.service');

test.each(['daily', '03:00', 'Sun 04:00 Europe/Berlin', '*-*-01', '*:0/15', 'no'])(
  'Backup=%s is accepted',
  (calendar) => {
    const lines = `Backup=${calendar}\nBackupStop=yes\nDiskMax=1.5G`;
    expect(check(lines)).toMatchObject({ problems: [], warnings: [] });
  },
);

test.each([
  ['Backup=yes', 'no calendar event'],
  ['Backup=daily 03:00', 'no calendar event'],
  ['Backup=24h', 'no calendar event'],
  ['Backup=daily\nSticky=no', 'needs a stateful service'],
  ['Backup=daily\nBackupStop=maybe', 'neither yes nor no'],
  ['Backup=daily\nBackupCommand=dump', 'give both'],
  ['Backup=daily\nBackupStop=yes\nBackupCommand=a\nRestoreCommand=b', 'choose one'],
  ['Backup=daily\nBackupExclude=.cache/ a/../..', 'no path inside'],
  ['Backup=daily\nBackupExclude=*.log', 'no path inside'],
  ['DiskMax=20', 'from 32M'],
  ['DiskMax=10%', 'from 32M'],
  ['DiskMax=1G\n[Service]\nStateDirectory=more', 'exactly one StateDirectory='],
  ['DiskMax=1G\n[Service]\nStateDirectory=\nStateDirectory=muster', 'exactly one StateDirectory='],
])('%j is refused', (lines, text) => {
  expect(check(lines).problems).toEqual([expect.stringContaining(text)]);
});

test.each([
  ['Backup=daily', 'paused'],
  ['Backup=daily\nBackupStop=no', 'live'],
])('%j has the method %s, and no warning', (lines, method) => {
  expect(unitFactsOf('db.service', textOf(lines)).backup?.method).toBe(method);
  expect(check(lines).warnings).toEqual([]);
});

test('DiskMax= reserves its size, and names the real directory', () => {
  const text = textOf('DiskMax=1G\n[Service]\nDynamicUser=yes');
  const bytes = 1024 ** 3;
  expect(unitFactsOf('db@2.service', text).needs).toMatchObject([
    { kind: 'disk', amount: { count: bytes } },
  ]);
  expect(diskImageOf(parseUnitFile(text), 'db@2.service')).toEqual({
    path: '/var/lib/private/db-2',
    bytes,
  });
});
