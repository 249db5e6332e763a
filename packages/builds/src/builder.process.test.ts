import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import builderScript from './builder.sh' with { type: 'text' };

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'muster-builder-'));
  for (const name of ['cache', 'sources']) mkdirSync(join(root, name));
});
afterEach(() => rmSync(root, { recursive: true }));

// A subshell has the EXIT trap of its parent for a moment after its start, and that trap removes the
// output. No test can hit this moment, so the watcher's `sleep` gives it a trap that lasts.
test('the watcher of the disk ends without running an EXIT trap', () => {
  const sleep = `sleep() {
    trap 'echo trap >&3' EXIT
    touch "$work/watching"
    while true; do command sleep 0.01; done
  }`;
  const command = 'until test -e watching; do sleep 0.01; done\0';
  const { output } = spawnSync(
    'bash',
    ['-c', `${sleep}\n${builderScript}`, 'builder', 'cache', 'sources', '0'],
    {
      cwd: root,
      input: `build ${command.length}\n${command}`,
      // The call returns only when the watcher has closed the last of these pipes.
      stdio: ['pipe', 'pipe', 'pipe', 'pipe'],
      encoding: 'utf8',
      timeout: 20_000,
    },
  );
  const [, reply, errors, ofTrap] = output;
  expect({ reply, errors, ofTrap }).toEqual({ reply: 'done\n', errors: '', ofTrap: '' });
});
