import { spawnSync } from 'node:child_process';
import aptScript from './apt.sh' with { type: 'text' };

test('an unknown step fails before it touches the directories', () => {
  const args = ['instal', '1', 'all', '/dev/null/copy', '/dev/null/logs'];
  const result = spawnSync('/bin/sh', ['-c', aptScript, 'apt', ...args], { encoding: 'utf8' });
  expect(result).toMatchObject({ status: 1, stderr: 'E: unknown step: instal\n' });
});
