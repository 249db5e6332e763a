import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { imageCommand } from './image-command.ts';

/** Runs images.sh with a podman that does nothing. @returns the lines that podman would build */
function linesFor(args: string[], variables: Record<string, string>): string[] {
  const dockerfile = 'ARG MUSTER_ARG_MODE__a=1\nARG MUSTER_ARG_RELEASE__b=1';
  const declared = { declaredArgs: ['MODE', 'RELEASE'], secrets: [] };
  const image = { name: 'a'.repeat(12), dockerfile, target: null, args, authFile: null };
  const [, ...command] = imageCommand({ ...image, ...declared }, Object.keys(variables));

  const dir = mkdtempSync(join(tmpdir(), 'images-'));
  try {
    for (const name of ['podman', 'crun'])
      writeFileSync(join(dir, name), '#!/bin/sh\n', { mode: 0o755 });
    const folders = { HOME: dir, TMPDIR: dir, BUILD_CACHE: dir };
    const env = { ...variables, ...folders, PATH: `${dir}:${process.env['PATH']}` };
    execFileSync('bash', ['-c', ...command], { cwd: dir, env });
    return readFileSync(join(dir, 'Dockerfile'), 'utf8').split('\n');
  } finally {
    rmSync(dir, { recursive: true });
  }
}

test('the value of an argument or a variable changes only the line that stands for it', () => {
  const before = linesFor(['MODE=a b'], { RELEASE: '1' });
  const areSame = (lines: string[]) => lines.map((line, i) => line === before[i]);
  expect(areSame(linesFor(['MODE=a c'], { RELEASE: '1' }))).toEqual([false, true]);
  expect(areSame(linesFor(['MODE=a b'], { RELEASE: '2' }))).toEqual([true, false]);
});
