import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { filesWith, packages, productSources, sources } from './sources.ts';

const musterd = productSources.filter(({ packageName }) => !['cli', 'web'].includes(packageName));

// With Node 20 it leaks memory, and loses a source from AbortSignal.timeout at a garbage collection.
test('musterd uses linkSignals, not AbortSignal.any', () => {
  expect(filesWith(/AbortSignal\.any\(/, musterd)).toEqual([]);
});

test('musterd starts programs with runProgram and startProgram', () => {
  expect(filesWith(/^import (?!type)[^;]*'node:child_process'/m, musterd)).toEqual([
    // systemd-notify is the one program that needs NOTIFY_SOCKET.
    'daemon/service-manager/sd-notify.ts',
    'systemd/programs/run-program.ts',
    // A terminal is interactive, and has neither a timeout nor collected output.
    'systemd/runs/run-streams.ts',
  ]);
});

test.each([...new Set(sources.map(({ packageName }) => packageName))])(
  'the package %s states its job, in the same words as the architecture page',
  (name) => {
    const read = (path: string): string => readFileSync(join(packages, path), 'utf8');
    const { description } = JSON.parse(read(`${name}/package.json`)) as { description: string };
    const rows = read('../docs/internals/architecture.md').replaceAll('`', '').replace(/ +/g, ' ');
    expect(rows).toContain(`| ${name} | ${description} |`);
  },
);
