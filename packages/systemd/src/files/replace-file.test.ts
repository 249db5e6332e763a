import { mkdtempSync, readFileSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { replaceFile, replaceFileUsingSpare } from './replace-file.ts';

let directory: string;
let path: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'muster-replace-'));
  path = join(directory, 'lease');
});
afterEach(() => rmSync(directory, { recursive: true }));

test('the error names the file that cannot be written, not the temporary one', () => {
  const absent = join(directory, 'absent/a.json');
  const temporary = join(directory, 'absent/.tmp');
  expect(() => replaceFile(absent, 'a', { temporary, mode: 0o600 })).toThrow(
    `cannot write ${absent}: no such file or directory`,
  );
});

test('a rewritten file and its spare take turns, and the spare exists from the first call on', () => {
  replaceFileUsingSpare(path, 'first ');
  const inodes = new Set(readdirSync(directory).map((name) => statSync(join(directory, name)).ino));
  expect(inodes.size).toBe(2);
  for (const content of ['second', 'third ', 'fourth']) {
    const before = statSync(path).ino;
    replaceFileUsingSpare(path, content);
    expect(readFileSync(path, 'utf8')).toBe(content);
    expect(statSync(path).ino).not.toBe(before);
    expect(inodes).toContain(statSync(path).ino);
    expect(readdirSync(directory).toSorted()).toEqual(['lease', 'lease.spare']);
  }
});
