import { readFileSync } from 'node:fs';
import { readFileWithLimit } from '@muster/project-files/disk/read-file';
import { readTlsFiles } from '../connection/endpoint-option.ts';
import { readUnitFile } from '../../../cli/src/units/read-unit-file.ts';

test('a file is read up to exactly its limit', () => {
  const whole = readFileSync(import.meta.filename);
  expect(readFileWithLimit(import.meta.filename, whole.length)).toEqual(whole);
  expect(() => readFileWithLimit(import.meta.filename, whole.length - 1)).toThrow('larger than');
});

test('a file without an end is refused', () => {
  const sentence = 'cannot read /dev/zero: larger than 16M';
  expect(() => readTlsFiles({ caFile: '/dev/zero' })).toThrow(sentence);
  expect(() => readUnitFile('/dev/zero')).toThrow(sentence);
});
