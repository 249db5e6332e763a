import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { overwriteJsonInPlace } from './disk-full.ts';

const directory = mkdtempSync(join(tmpdir(), 'muster-no-room-'));
const path = join(directory, 'record.json');

beforeEach(() => writeFileSync(path, '{"n":100}'));
afterEach(() => jest.restoreAllMocks());
afterAll(() => rmSync(directory, { recursive: true }));

/** Returns a list that gets the content of the file each time that it is sent to the disk. */
async function syncedTexts(): Promise<readonly string[]> {
  const texts: string[] = [];
  const file = await open(path);
  await file.close();
  const handles: FileHandle = Object.getPrototypeOf(file);
  // oxlint-disable-next-line jest/no-restricted-jest-methods -- this test needs another result of one method
  jest.spyOn(handles, 'sync').mockImplementation(async () => {
    texts.push(readFileSync(path, 'utf8'));
  });
  return texts;
}

test.each([
  ['shorter', '{"n":1}', ['{"n":1}  ']],
  ['longer', '{"n":10000}', ['{"n":100}  ', '{"n":10000}']],
])('a %s text does not change the size and the record in one step', async (_, json, steps) => {
  const texts = await syncedTexts();
  expect(await overwriteJsonInPlace(path, json)).toBe(true);
  expect(texts).toEqual(steps);
});

test('a text that needs more blocks leaves the file as it is', async () => {
  expect(await overwriteJsonInPlace(path, JSON.stringify('x'.repeat(1 << 20)))).toBe(false);
  expect(readFileSync(path, 'utf8')).toBe('{"n":100}');
});
