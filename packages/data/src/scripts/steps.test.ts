import { spawnSync } from 'node:child_process';
import { dataScriptDirectory } from '@muster/core/data/backup-job';
import { podmanVolumePath } from '@muster/core/quadlet/mounts';
import { backupScript } from './backup-script.ts';
import { diskImageScript, diskImageSteps } from './disk-image-script.ts';
import { dataMoveScript, dataMoveSteps } from './move-script.ts';
import { dataRestoreScript, dataRestoreSteps } from './restore-script.ts';

const run = (script: string, ...args: string[]) =>
  spawnSync('bash', ['-c', script, 'muster', ...args], { encoding: 'utf8' });

describe.each([
  { name: 'move', script: dataMoveScript, steps: dataMoveSteps, before: ['id'] },
  { name: 'restore', script: dataRestoreScript, steps: dataRestoreSteps, before: ['id'] },
  { name: 'disk image', script: diskImageScript, steps: diskImageSteps, before: [] },
])('the $name script', ({ script, steps, before }) => {
  test('has exactly the steps of its type', () => {
    const cases = script.slice(script.indexOf('\ncase $STEP in\n'));
    expect(cases.match(/(?<=^ {2})[\w-]+(?=\))/gm)).toEqual(steps);
  });

  test('fails for an unknown step', () => {
    expect(run(script, ...before, 'assert-unchagned')).toMatchObject({
      status: 1,
      stderr: 'unknown step: assert-unchagned\n',
    });
  });

  test('leaves most of the length that a command may have to its arguments', () => {
    expect(Buffer.byteLength(script)).toBeLessThan(32_000);
  });
});

test('the backup script fails for an unknown method', () => {
  expect(run(backupScript, 'cluster', 'db.service', 'stoped')).toMatchObject({
    status: 1,
    stderr: 'unknown method: stoped\n',
  });
});

test('the scripts have the same paths as core', () => {
  expect(backupScript).toContain(`"${dataScriptDirectory}/$UNIT.dump"`);
  expect(backupScript).toContain(podmanVolumePath('*'));
});
