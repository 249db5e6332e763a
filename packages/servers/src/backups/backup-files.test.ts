import { existsSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { chunksOf } from '../../../files/src/testing/test-store.ts';
import {
  backupDirectory,
  deleteOrArchiveBackups,
  listBackups,
  saveBackup,
} from './backup-files.ts';

let state = '';
beforeEach(() => void (state = mkdtempSync(join(tmpdir(), 'muster-backups-'))));
afterEach(() => rmSync(state, { recursive: true }));

const save = (time: string) => saveBackup(state, chunksOf(Buffer.from('x')), Date.parse(time));
const names = (): string[] => readdirSync(backupDirectory(state)).sort();

async function saveDays(): Promise<void> {
  for (let day = 10; day < 20; day += 1) {
    for (const hour of [10, 11, 12, 13]) await save(`2026-03-${day}T${hour}:05Z`);
  }
}

test('the last six stay, and the last one of each of seven days', async () => {
  await saveDays();
  expect(names()).toEqual([
    '000016-2026-03-13T13.05Z.backup',
    '000020-2026-03-14T13.05Z.backup',
    '000024-2026-03-15T13.05Z.backup',
    '000028-2026-03-16T13.05Z.backup',
    '000032-2026-03-17T13.05Z.backup',
    '000035-2026-03-18T12.05Z.backup',
    '000036-2026-03-18T13.05Z.backup',
    '000037-2026-03-19T10.05Z.backup',
    '000038-2026-03-19T11.05Z.backup',
    '000039-2026-03-19T12.05Z.backup',
    '000040-2026-03-19T13.05Z.backup',
  ]);
  expect(statSync(join(backupDirectory(state), names()[0] ?? '')).mode & 0o777).toBe(0o600);
});

test('the backup from before an upgrade stays until the next upgrade has one', async () => {
  const saveBeforeUpgrade = (time: string) =>
    saveBackup(state, chunksOf(Buffer.from('x')), Date.parse(time), { isBeforeUpgrade: true });
  const first = await saveBeforeUpgrade('2026-01-01T10:05Z');
  await saveDays();
  expect(names()[0]).toBe(first);
  await saveBeforeUpgrade('2026-03-20T10:05Z');
  expect(names()).not.toContain(first);
});

test('a burst of changes does not push out the backups from before it', async () => {
  await saveDays();
  await save('2026-03-19T14:02Z');
  await save('2026-03-19T14:25Z');
  const before = names();
  for (let minute = 30; minute < 60; minute += 1) await save(`2026-03-19T14:${minute}Z`);
  expect(names()).toEqual(expect.arrayContaining(before));
  expect(names()).toHaveLength(before.length + 8);
});

test.each(['1970', '2099'])(
  'a clock that says %s displaces no more than a new day',
  async (year) => {
    await saveDays();
    const before = names();
    const name = await save(`${year}-01-01T00:00Z`);
    expect(before.filter((each) => !names().includes(each))).toEqual([before[0], before[5]]);
    expect((await listBackups(state))[0]?.name).toBe(name);
    const next = await save('2026-03-19T15:05Z');
    expect((await listBackups(state))[0]?.name).toBe(next);
  },
);

test('a backup that fails leaves nothing and removes nothing', async () => {
  await saveDays();
  const before = names();
  async function* failing(): AsyncGenerator<Uint8Array> {
    yield Buffer.from('x');
    throw new Error('gone');
  }
  await expect(saveBackup(state, failing(), Date.now())).rejects.toThrow('gone');
  expect(names()).toEqual(before);
});

test('files of the operator stay, also after leave', async () => {
  await save('2026-03-01T00:00Z');
  writeFileSync(join(backupDirectory(state), 'mine.backup'), '');
  await saveDays();
  expect(await deleteOrArchiveBackups(state, { mayBeLast: false })).toBeNull();
  expect(names()).toEqual(['mine.backup']);
});

test('leave removes the backups, unless they may be the last copy of the cluster', async () => {
  await save('2026-03-01T00:00Z');
  await deleteOrArchiveBackups(state, { mayBeLast: false });
  expect(existsSync(backupDirectory(state))).toBe(false);
  expect(await deleteOrArchiveBackups(state, { mayBeLast: true })).toBeNull();

  const name = await save('2026-03-01T00:00Z');
  const aside = await deleteOrArchiveBackups(state, { mayBeLast: true });
  await saveDays();
  await deleteOrArchiveBackups(state, { mayBeLast: false });
  expect(readdirSync(aside ?? '')).toEqual([name]);
});
