import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { addOnceGuardLines, readRunMark, writeRunMark } from './run-marks.ts';

const job = 'shop-job.service';
const text = '[Service]\nType=oneshot\n[X-Fleet]\nOnce=yes\n[X-Muster]\nConfined=shop 1\n';
let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'muster-stages-'));
  writeRunMark(directory, job, { run: 7, stage: 'permitted' });
});
afterEach(() => rmSync(directory, { recursive: true }));

/** Runs an added command in the folder that systemd would mount. Returns its status and the stage. */
function step(option: string): string {
  const gated = addOnceGuardLines(job, text, directory);
  const [, folder = '', inside = ''] = /^BindPaths=-"(.*)":(.*)$/m.exec(gated) ?? [];
  const [, command = ''] = new RegExp(`^Exec${option}=-?(.+)$`, 'm').exec(gated) ?? [];
  const { status } = spawnSync(command.replace(inside, folder), { shell: true });
  return `${status} ${readRunMark(directory, job)?.stage}`;
}

test('a confined job begins once, and a late withdrawal does not hide its success', () => {
  expect([step('StartPre'), step('StartPre')]).toEqual(['0 begun', '1 begun']);
  writeRunMark(directory, job, { run: 7, stage: 'withdrawn' });
  expect([step('StartPost'), step('StopPost')]).toEqual(['0 succeeded', '0 succeeded']);
});

test('a failure stays until the next run', () => {
  expect(['StartPre', 'StopPost', 'StartPre'].map(step)).toEqual([
    '0 begun',
    '0 failed',
    '1 failed',
  ]);
  writeRunMark(directory, job, { run: 8, stage: 'permitted' });
  expect([step('StopPost'), step('StartPre')]).toEqual(['0 permitted', '0 begun']);
});

test('only a confined job gets files to write into, and they are on the disk', () => {
  const run = join(directory, 'run');
  const places = { unitDirectory: directory, stateDirectory: join(directory, 'disk') };
  const writable = (top: string): string =>
    spawnSync('find', [top, '-type', 'f', '-perm', '-002'], { encoding: 'utf8' }).stdout;
  writeFileSync(join(directory, 'plain.service'), '[Service]\n');
  writeFileSync(join(directory, job), text);
  for (const name of [job, 'plain.service'])
    writeRunMark(run, name, { run: 7, stage: 'permitted' }, places);
  expect(writable(run)).toBe('');
  expect(writable(places.stateDirectory)).toContain('begun');
  // A reboot empties /run, and then the job is destroyed.
  rmSync(run, { recursive: true });
  writeRunMark(run, job, null, places);
  expect(readdirSync(join(places.stateDirectory, 'once'))).toEqual([]);
});

test('a withdrawn run does not begin', () => {
  writeRunMark(directory, job, { run: 7, stage: 'withdrawn' });
  expect([step('StartPre'), step('StopPost')]).toEqual(['1 withdrawn', '0 withdrawn']);
});
