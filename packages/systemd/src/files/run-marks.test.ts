import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readRunMark, writeRunMark } from './run-marks.ts';
import { addMusterLines, stripMusterLines } from './unit-files.ts';

const job = 'job.service';
let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'muster-marks-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

test.each([
  ['permitted', 'withdrawn', 'withdrawn'],
  ['begun', 'withdrawn', 'begun'],
  ['failed', 'permitted', 'failed'],
  ['withdrawn', 'permitted', 'withdrawn'],
  ['permitted', 'skipped', 'skipped'],
] as const)('a run that is %s and is marked %s is %s', (before, stage, after) => {
  writeRunMark(directory, job, { run: 7, stage: before });
  writeRunMark(directory, job, { run: 7, stage });
  expect(readRunMark(directory, job)).toEqual({ run: 7, stage: after });
});

test('another run replaces the mark, and a removal leaves nothing', () => {
  writeRunMark(directory, job, { run: 7, stage: 'succeeded' });
  writeRunMark(directory, job, { run: 9, stage: 'begun' });
  expect(readRunMark(directory, job)).toEqual({ run: 9, stage: 'begun' });
  writeRunMark(directory, job, null);
  expect(readdirSync(join(directory, 'once'))).toEqual([]);
});

test('the original text is found again below all that muster adds', () => {
  const text =
    '[Unit]\nRefuseManualStop=yes\n[Service]\nType=oneshot\n[X-Fleet]\nOnce=yes\nOnPartition=stop\n';
  const composed = addMusterLines(job, text, directory);
  expect(composed).toContain('AssertPathExists=');
  expect(stripMusterLines(composed)).toBe(text);
});
